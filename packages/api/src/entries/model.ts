// The declarations use Node's types, which TypeScript 6 and later do not load by default.
/// <reference types="node" preserve="true" />

// `@heddle/api/model`: Fabric's raw messages, with their codecs and hashes. Most plugins need only `@heddle/api/ledger`.

export { Block, blockDataHash } from '../model/block.ts'
export { blockHeaderBytes } from '../model/block-header.ts'
export { isCanonicalEnvelope, isWellFormedBlockEntry } from '../model/canonical-envelope.ts'
export { EnvelopeView } from '../model/envelope-view.ts'
export { encodeProposalResponsePayload, encodeTransactionPayload, type ProposalBytes } from '../model/hot-encoder.ts'
export { ApplicationPolicy } from '../model/messages/application-policy.ts'
export {
  ChaincodeAdditionalParams,
  ChaincodeData,
  ChaincodeDeploymentSpec,
  ChaincodeID,
  ChaincodeInput,
  ChaincodeInvocationSpec,
  ChaincodeSpec,
  ChaincodeSpecType,
} from '../model/messages/chaincode.ts'
export { ChaincodeEndorsementInfo, ChaincodeValidationInfo } from '../model/messages/chaincode-definition.ts'
export { ChaincodeEvent } from '../model/messages/chaincode-event.ts'
export {
  ChaincodeMessage,
  ChaincodeMessageType,
  DelState,
  GetHistoryForKey,
  GetQueryResult,
  GetState,
  GetStateByRange,
  GetStateMetadata,
  GetStateMultiple,
  GetStateMultipleResult,
  PurgePrivateState,
  PutState,
  PutStateMetadata,
  QueryMetadata,
  QueryResponse,
  QueryResponseMetadata,
  QueryResultBytes,
  QueryStateClose,
  QueryStateNext,
  StateMetadata,
  StateMetadataResult,
  WriteBatchState,
  WriteRecord,
  WriteRecordType,
} from '../model/messages/chaincode-shim.ts'
export {
  CollectionConfig,
  CollectionConfigPackage,
  CollectionPolicyConfig,
  StaticCollectionConfig,
} from '../model/messages/collection.ts'
export {
  BlockData,
  BlockHeader,
  BlockMessage,
  BlockMetadata,
  BlockMetadataIndex,
  ChannelHeader,
  Envelope,
  Header,
  HeaderType,
  IdentifierHeader,
  LastConfig,
  Metadata,
  MetadataSignature,
  OrdererBlockMetadata,
  Payload,
  SignatureHeader,
  Status,
} from '../model/messages/common.ts'
export {
  Config,
  ConfigEnvelope,
  ConfigGroup,
  ConfigPolicy,
  ConfigSignature,
  ConfigUpdate,
  ConfigUpdateEnvelope,
  ConfigValue,
} from '../model/messages/configtx.ts'
export {
  BlockDataHashingStructure,
  Capabilities,
  Capability,
  Consenter,
  Consortium,
  HashingAlgorithm,
  OrdererAddresses,
  Orderers,
} from '../model/messages/configuration.ts'
export {
  DiscoveredPeer,
  DiscoveredPeers,
  DiscoveryAuthInfo,
  DiscoveryQuery,
  DiscoveryRequest,
  DiscoveryResponse,
  DiscoveryResult,
  SignedDiscoveryRequest,
} from '../model/messages/discovery.ts'
export { EtcdRaftBlockMetadata, EtcdRaftConfigMetadata, EtcdRaftConsenter, EtcdRaftOptions } from '../model/messages/etcdraft.ts'
export {
  FilteredBlock,
  FilteredChaincodeAction,
  FilteredTransaction,
  FilteredTransactionActions,
  PeerDeliverResponse,
} from '../model/messages/filtered-block.ts'
export {
  ChaincodeEventsRequest,
  ChaincodeEventsResponse,
  CommitStatusRequest,
  CommitStatusResponse,
  EndorseRequest,
  EndorseResponse,
  ErrorDetail,
  EvaluateRequest,
  EvaluateResponse,
  PreparedTransaction,
  ProposedTransaction,
  SignedChaincodeEventsRequest,
  SignedCommitStatusRequest,
  SubmitRequest,
  SubmitResponse,
} from '../model/messages/gateway.ts'
export {
  AliveMessage,
  GossipChaincode,
  GossipEnvelope,
  GossipMember,
  GossipMessage,
  GossipProperties,
  GossipTag,
  PeerTime,
  StateInfo,
} from '../model/messages/gossip.ts'
export { SerializedIdentity } from '../model/messages/identities.ts'
export {
  HashedRWSet,
  KVMetadataEntry,
  KVMetadataWrite,
  KVMetadataWriteHash,
  KVRead,
  KVReadHash,
  KVRWSet,
  KVWrite,
  KVWriteHash,
  QueryReads,
  QueryReadsMerkleSummary,
  RangeQueryInfo,
  Version,
} from '../model/messages/kv-rwset.ts'
export { BlockchainInfo, BootstrappingSnapshotInfo } from '../model/messages/ledger.ts'
export {
  ApproveChaincodeDefinitionForMyOrgArgs,
  ApproveChaincodeDefinitionForMyOrgResult,
  ChaincodeSource,
  ChaincodeSourceLocal,
  ChaincodeSourceUnavailable,
  CheckCommitReadinessArgs,
  CheckCommitReadinessResult,
  CheckCommitReadinessResultMismatches,
  CommitChaincodeDefinitionArgs,
  CommitChaincodeDefinitionResult,
  GetInstalledChaincodePackageArgs,
  GetInstalledChaincodePackageResult,
  InstallChaincodeArgs,
  InstallChaincodeResult,
  InstalledChaincode,
  InstalledChaincodeReference,
  InstalledChaincodeReferences,
  QueryApprovedChaincodeDefinitionArgs,
  QueryApprovedChaincodeDefinitionResult,
  QueryApprovedChaincodeDefinitionsArgs,
  QueryApprovedChaincodeDefinitionsResult,
  QueryApprovedChaincodeDefinitionsResultDefinition,
  QueryChaincodeDefinitionArgs,
  QueryChaincodeDefinitionResult,
  QueryChaincodeDefinitionsArgs,
  QueryChaincodeDefinitionsResult,
  QueryChaincodeDefinitionsResultDefinition,
  QueryInstalledChaincodeArgs,
  QueryInstalledChaincodeResult,
  QueryInstalledChaincodeResultChaincode,
  QueryInstalledChaincodeResultReferences,
  QueryInstalledChaincodesArgs,
  QueryInstalledChaincodesResult,
} from '../model/messages/lifecycle.ts'
export { LifecycleStateData, LifecycleStateMetadata } from '../model/messages/lifecycle-db.ts'
export {
  FabricCryptoConfig,
  FabricMSPConfig,
  FabricNodeOUs,
  FabricOUIdentifier,
  KeyInfo,
  MSPConfig,
  SigningIdentityInfo,
} from '../model/messages/msp-config.ts'
export {
  CombinedPrincipal,
  MSPIdentityAnonymity,
  MSPIdentityAnonymityType,
  MSPPrincipal,
  MSPPrincipalClassification,
  MSPRole,
  MSPRoleType,
  OrganizationUnit,
} from '../model/messages/msp-principal.ts'
export {
  BroadcastResponse,
  DeliverResponse,
  SeekBehavior,
  SeekContentType,
  SeekErrorResponse,
  SeekInfo,
  SeekNewest,
  SeekNextCommit,
  SeekOldest,
  SeekPosition,
  SeekSpecified,
} from '../model/messages/orderer.ts'
export {
  BatchSize,
  BatchTimeout,
  ChannelRestrictions,
  ConsensusType,
  ConsensusTypeState,
  KafkaBrokers,
} from '../model/messages/orderer-configuration.ts'
export { ACLs, AnchorPeer, AnchorPeers, APIResource } from '../model/messages/peer-configuration.ts'
export {
  ImplicitMetaPolicy,
  ImplicitMetaPolicyRule,
  Policy,
  PolicyType,
  SignaturePolicy,
  SignaturePolicyEnvelope,
  SignaturePolicyNOutOf,
} from '../model/messages/policies.ts'
export {
  ChaincodeAction,
  ChaincodeHeaderExtension,
  ChaincodeProposalPayload,
  Proposal,
  SignedProposal,
} from '../model/messages/proposal.ts'
export {
  ChaincodeCall,
  ChaincodeInterest,
  Endorsement,
  ProposalResponse,
  ProposalResponsePayload,
  Response,
} from '../model/messages/proposal-response.ts'
export {
  ChaincodeInfo,
  ChaincodeQueryResponse,
  ChannelInfo,
  ChannelQueryResponse,
  JoinBySnapshotStatus,
} from '../model/messages/query.ts'
export { KeyModification, KV } from '../model/messages/query-result.ts'
export {
  CollectionHashedReadWriteSet,
  CollectionPvtReadWriteSet,
  NsPvtReadWriteSet,
  NsReadWriteSet,
  TxPvtReadWriteSet,
  TxReadWriteSet,
  TxReadWriteSetDataModel,
} from '../model/messages/rwset.ts'
export { SmartBftOptions, SmartBftRotation } from '../model/messages/smartbft.ts'
export { QueryPendingSnapshotsResponse, SignedSnapshotRequest, SnapshotRequest } from '../model/messages/snapshot.ts'
export {
  ChaincodeActionPayload,
  ChaincodeEndorsedAction,
  MetaDataKeys,
  ProcessedTransaction,
  Transaction,
  TransactionAction,
} from '../model/messages/transaction.ts'
export { Any, Empty, RpcStatus, Timestamp } from '../model/messages/well-known.ts'
export { proposalHash, withoutTransient } from '../model/proposal-hash.ts'
export { DecodeError, decoded, EncodeError } from '../model/protobuf/errors.ts'
export {
  bool,
  bytes,
  embed,
  embedLazy,
  enumeration,
  int32,
  int64,
  mapOf,
  oneof,
  repeated,
  string,
  uint32,
  uint64,
} from '../model/protobuf/field.ts'
export { type DecodeLimits, defaultDecodeLimits, requestDecodeLimits } from '../model/protobuf/limits.ts'
export { type Field, type FieldKind, type Infer, type Input, type MessageType, message } from '../model/protobuf/message.ts'
export { type Long, plainBytes } from '../model/protobuf/reader.ts'
export { varint, writeVarint } from '../model/protobuf/varint.ts'
export { decodeTxRwSet } from '../model/rwset-view.ts'
export { sha256, sha256Hex } from '../model/sha256.ts'
export { decodeTrace } from '../model/trace.ts'
export { transactionId } from '../model/transaction-id.ts'
