// The declarations use Node's types, which TypeScript 6 and later do not load by default.
/// <reference types="node" preserve="true" />

// `@heddle/core/plugin`: the ports, the pipeline services, and the building blocks for implementing them.

export { BlockStoreError } from './adapters/block-store/errors.ts'
export { forEachLine } from './adapters/chaincode/worker/console-lines.ts'
export { encodeSignature, toLowS } from './adapters/crypto/der-signature.ts'
export { CryptoError } from './adapters/crypto/errors.ts'
export type { CryptoChoice } from './adapters/crypto/providers.ts'
export { DeliverClient, type DeliverClientOptions, type DeliverSink } from './adapters/dissemination/deliver-client.ts'
export { manualClock, realClock, systemClock } from './adapters/environment/clock.ts'
export {
  ConnectionOptionReader,
  type Secret,
  secretSchema,
  type TlsOptions,
  tlsSchema,
} from './adapters/environment/connection-options.ts'
export { noMetrics } from './adapters/environment/metrics.ts'
export { seededRandom } from './adapters/environment/random.ts'
export { silentLogger } from './adapters/environment/silent-logger.ts'
export { TransportError } from './adapters/environment/transport-errors.ts'
export { IdentityError } from './adapters/identity/errors.ts'
export { type X509IdentityOptions, X509IdentityProvider } from './adapters/identity/x509-identity-provider.ts'
export {
  type OrderingFromDriverOptions,
  type OrderingFromLeaderOptions,
  orderingFromLeader,
} from './adapters/leader-protocol/ordering-from-leader.ts'
export { StateError } from './adapters/state-db/memory/errors.ts'
export { type RowPage, readPages } from './adapters/state-db/remote/read-pages.ts'
export { RemoteStateDB, type StateEntry } from './adapters/state-db/remote/remote-state-db.ts'
export {
  isTlsFailure,
  resolveStateServer,
  type StateServer,
  type StateServerOptions,
  stateServerSchema,
} from './adapters/state-db/remote/server-options.ts'
export { StateOwner } from './adapters/state-db/remote/state-owner.ts'
export { splitStatePath, statePath, statePathEnd } from './adapters/state-db/remote/state-path.ts'
export type { QueryPosition } from './adapters/state-db/rich-query/bookmark.ts'
export type { FieldCondition } from './adapters/state-db/rich-query/conditions.ts'
export { documentOf } from './adapters/state-db/rich-query/document.ts'
export { QueryError } from './adapters/state-db/rich-query/errors.ts'
export type { FieldPath } from './adapters/state-db/rich-query/field-path.ts'
export { findInIndexes, type IndexedSource, type IndexScan } from './adapters/state-db/rich-query/find-in-indexes.ts'
export type { IndexRange, IndexRow } from './adapters/state-db/rich-query/index-plan.ts'
export { type IndexPlan, planQuery } from './adapters/state-db/rich-query/index-plan.ts'
export type { Json, JsonObject } from './adapters/state-db/rich-query/json.ts'
export { openJsonQuery } from './adapters/state-db/rich-query/open-json-query.ts'
export { OrderedIndex } from './adapters/state-db/rich-query/ordered-index.ts'
export type { JsonQuery } from './adapters/state-db/rich-query/parse-query.ts'
export type { Candidates, QuerySource } from './adapters/state-db/rich-query/query-source.ts'
export { valueChecksum } from './adapters/state-db/value-checksum.ts'
export { BlockRefused } from './channel/block/errors.ts'
export { bftQuorum, consenterMapping, findConsenter } from './channel/config/consenters.ts'
export { parseDuration } from './channel/config/duration.ts'
export {
  DEFAULT_RAFT_OPTIONS,
  etcdraftMetadata,
  type RaftConsenter,
  readEtcdraftMetadata,
} from './channel/genesis/consensus-metadata.ts'
export { addBlockSigners, setConsensusMetadata } from './channel/update/edit-config.ts'
export type { GatewayConnection } from './client/connection.ts'
export { backoffDelay, withJitter } from './concurrency/backoff.ts'
export { BoundedMap } from './concurrency/bounded-map.ts'
export { FairPool, type Lease } from './concurrency/fair-pool.ts'
export { anonymous, FairQueue, type Tenant } from './concurrency/fair-queue.ts'
export { type InFlightHandle, InFlightMap, InFlightSet } from './concurrency/in-flight.ts'
export { KeyedMutex } from './concurrency/keyed-mutex.ts'
export { Mutex } from './concurrency/mutex.ts'
export { sleep } from './concurrency/sleep.ts'
export type { Timers } from './concurrency/timers.ts'
export type { StateHolder } from './flow/commit/commit-lock.ts'
export type { CommittableBlock, PeerLedger, PeerLedgerDeps } from './flow/commit/peer-ledger.ts'
export type { ChainTail } from './flow/deliver/chain-tail.ts'
export type { EndorseOptions, Endorser } from './flow/endorse/endorser.ts'
export { type ParsedProposal, parseProposal } from './flow/endorse/proposal.ts'
export { listState, queryState, type StatePage, type StatePageOptions } from './flow/endorse/state-pages.ts'
export {
  type BatchingConfig,
  type BatchingOptions,
  BatchPacer,
  type BatchPacerDeps,
  batchingProperties,
  resolveBatching,
} from './flow/order/batch-pacer.ts'
export { BatchCutter } from './flow/order/block-cutter.ts'
export { claimEpochFolder } from './flow/order/epoch-folder.ts'
export { LogError, OrderError } from './flow/order/errors.ts'
export type { BlockFollower } from './flow/order/leader/block-follower.ts'
export type * from './flow/order/leader/driver.ts'
export { type PipelineMessage, pipelineMessages } from './flow/order/leader/pipeline-messages.ts'
export { MAX_CONFIG_SIZE_FACTOR } from './flow/order/limits.ts'
export type { AppendLimits } from './flow/order/log/log-producer.ts'
export { compareBytes } from './flow/order/log/log-record.ts'
export { type OrderingFromLogOptions, orderingFromLog } from './flow/order/log/ordering-from-log.ts'
export { replayKey } from './flow/order/ordered-envelopes.ts'
export { uniqueNumber } from './flow/order/unique-number.ts'
export type { BlockValidator, PreparedBlock, ValidationContext } from './flow/validate/block-validator.ts'
export { ValidationHalted } from './flow/validate/errors.ts'
export type { Conflict as ReadConflict } from './flow/validate/mvcc.ts'
export type { SignatureSlots, SignatureVerdicts } from './flow/validate/signature-checks.ts'
export type { EndorsedTransaction, TransactionStructure } from './flow/validate/transaction-structure.ts'
export type { UpdateBatch } from './flow/validate/update-batch.ts'
export type { ValidatedBlock } from './flow/validate/validated-block.ts'
export { type ErrorFamily, errorFamily, HeddleError } from './model/errors.ts'
export type { Committer } from './node/peer/committer.ts'
export type { CommitEvent, LedgerReader } from './node/peer/ledger-reader.ts'
export type { LocalUser, PeerHost } from './node/peer/service-plugins/peer-host.ts'
export type * from './node/peer/service-plugins/service.ts'
export type {
  AssessedNode,
  ChainAgreement,
  ChannelFinding,
  ChannelNode,
  ChannelStatus,
  FindingKind,
} from './node/status/channel-status.ts'
export { CertificateAuthority } from './pki/ca/certificate-authority.ts'
export type { CertificateContent, IssuedCertificate } from './pki/ca/certification.ts'
export { CaError } from './pki/ca/errors.ts'
export { type NewKey, newKeyFor, signerOfKey } from './pki/ca/own-key.ts'
export { type PresentedCertificate, presentedCertificate } from './pki/ca/presented-certificate.ts'
export { type CertificationRequest, readSigningRequest } from './pki/ca/signing-request.ts'
export { type BlockStore, type ChainStart, PrunedError, type TransactionLocation } from './ports/block-store.ts'
export type * from './ports/certificate-authority.ts'
export type * from './ports/chaincode.ts'
export { ChaincodeError } from './ports/chaincode-errors.ts'
export type { Clock, Timer } from './ports/clock.ts'
export type * from './ports/crypto-provider.ts'
export type { Disk, DiskFile, OpenOptions } from './ports/disk.ts'
export { DiskError } from './ports/disk-errors.ts'
export type * from './ports/dissemination.ts'
export type { Environment } from './ports/environment.ts'
export type { HistoryStore, HistoryWrite } from './ports/history.ts'
export type * from './ports/identity.ts'
export type * from './ports/leader-protocol.ts'
export type { Awaitable, Lifecycle } from './ports/lifecycle.ts'
export type { Logger, LogLevel } from './ports/logger.ts'
export type { Counter, Gauge, Histogram, Labels, Metrics } from './ports/metrics.ts'
export type * from './ports/ordered-log.ts'
export type * from './ports/ordering-service.ts'
export * from './ports/plugin.ts'
export type * from './ports/private-data.ts'
export type { Random } from './ports/random.ts'
export type { Recovery } from './ports/recovery.ts'
export type * from './ports/state-db.ts'
export { STATE_PAGE_BYTES } from './ports/state-db.ts'
export type { RemoteNode, Route, Transport } from './ports/transport.ts'
export type { LoadedChaincode } from './shim/chaincode.ts'
export { ChaincodeStub } from './shim/chaincode-stub.ts'
export { type LedgerOperation, type LedgerReply, type PlainError, plainError } from './shim/ledger-messages.ts'
export { loadChaincode } from './shim/load-module.ts'
export { ChaincodeHandler, type ChaincodeHandlerDeps } from './shim/protocol/chaincode-handler.ts'
export type { ProtocolLimits } from './shim/protocol/limits.ts'
export type { MessageStream } from './shim/protocol/message-stream.ts'
export { RemoteLedger } from './shim/remote-ledger.ts'
export { thrownResponse, toResponse } from './shim/response.ts'
export type { SignedProposalView } from './shim/signed-proposal.ts'
export { ByteReader, ByteWriter, MalformedError } from './storage/byte-codec.ts'
export { durableMarkPath, type MarkedFile, removeMarkedFile, withDurableMark } from './storage/durable-mark.ts'
export {
  asBuffer,
  classifyTail,
  type Frame,
  type FrameHeader,
  type FrameLayout,
  MAX_FRAME_BODY_BYTES,
  readFrame,
  repairTail,
  scanFrames,
  type TailState,
} from './storage/frame-scanner.ts'
export {
  createSegmentFile,
  displayPath,
  openSegmentFile,
  SEGMENT_HEADER_BYTES,
  type SegmentFile,
  type SegmentFormat,
  type SegmentHeader,
} from './storage/segment-file.ts'
