// The entry point `@heddle/testkit`: conformance suites for the ports, and helpers for plugin tests.

export type { BackendHooks } from './backend.ts'
export { type BlockStoreSubject, type BlockStoreSuite, blockStoreConformance } from './block-store-conformance/suite.ts'
export {
  type ChaincodeRuntimeSubject,
  type ChaincodeRuntimeSuite,
  chaincodeRuntimeConformance,
} from './chaincode-runtime-conformance/suite.ts'
export { type ConformanceOptions, conformance } from './conformance/conformance.ts'
export type { Backend, PluginOptions } from './conformance/fixture.ts'
export { listRules } from './conformance/list-rules.ts'
export {
  type SignaturePoolSubject,
  type SignaturePoolSuite,
  signaturePoolConformance,
} from './crypto-conformance/signature-pool.ts'
export { type CryptoSuite, cryptoConformance } from './crypto-conformance/suite.ts'
export { type FaultyDisk, type FaultyDiskOptions, type FaultyOperation, faultyDisk } from './disk/faulty-disk.ts'
export { type WriteBehindOptions, writeBehindDisk } from './disk/write-behind-disk.ts'
export { type DiskSubject, type DiskSuite, diskConformance } from './disk-conformance/suite.ts'
export {
  type DisseminationSubject,
  type DisseminationSuite,
  disseminationConformance,
} from './dissemination-conformance/suite.ts'
export { type EnvironmentSuite, environmentConformance } from './environment-conformance/suite.ts'
export { type HeldConnection, type Sender, TcpProxy } from './faults/tcp-proxy.ts'
export { freePorts } from './free-ports.ts'
export { type FuzzOptions, type FuzzReport, fuzzProtocol } from './fuzzer/fuzz.ts'
export type { Action, Ballot, Schedule, Statement } from './fuzzer/schedule.ts'
export type { Finding } from './fuzzer/search.ts'
export { type HistorySubject, type HistorySuite, historyConformance } from './history-conformance/suite.ts'
export type { IdentitySubject, RefusedIdentity, TestMember, TestOrganization } from './identity-conformance/subject.ts'
export { type IdentitySuite, identityConformance } from './identity-conformance/suite.ts'
export { type MemoryLogFaults, MemoryLogs } from './ordered-log-conformance/memory-log.ts'
export { type OrderedLogSubject, type OrderedLogSuite, orderedLogConformance } from './ordered-log-conformance/suite.ts'
export { keyedHashMsp, keyedHashProvider, keyedHashSigner } from './ordering-conformance/keyed-hash-identity.ts'
export { plainEnvelope, textsOf } from './ordering-conformance/plain-envelope.ts'
export { type OrderingSuite, orderingConformance } from './ordering-conformance/suite.ts'
export { type PrivateDataSubject, type PrivateDataSuite, privateDataConformance } from './private-data-conformance/suite.ts'
export { type StateDbSubject, type StateDbSuite, stateDbConformance } from './state-db-conformance/suite.ts'
export type { Feature, Skip, SuiteOptions, TestApi, TestBody } from './test-api.ts'
export { type TransportSubject, type TransportSuite, transportConformance } from './transport-conformance/suite.ts'
export { turn, until, within } from './wait.ts'
