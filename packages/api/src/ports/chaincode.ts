import type { Trace } from '../model/trace.ts'
import type { Awaitable, Lifecycle } from './lifecycle.ts'

/** The response of a chaincode. A status below 400 is endorsed; 500 or above indicates a chaincode error. */
export interface ChaincodeResponse {
  readonly status: number
  /** With the message `evaluate only`, a chaincode keeps a successful result out of the ledger: the gateway prepares no transaction for it. */
  readonly message: string
  readonly payload: Uint8Array
  /**
   * The value that the chaincode threw, if it runs in the caller's process. It becomes the `cause` of the caller's
   * error and is never serialized.
   */
  readonly thrown?: unknown
  /** What a failed invocation did. The peer adds it if the network has `debug.traces`. */
  readonly trace?: Trace
}

/** The input of a chaincode invocation, taken from the signed proposal. It is identical on every endorser. */
export interface Invocation {
  readonly channelId: string
  readonly txId: string
  readonly chaincode: string
  readonly args: readonly Uint8Array[]
  readonly isInit: boolean
  /**
   * Whether another chaincode is the caller. The calling chaincode may already have done something that forbids writes.
   * Default: false.
   */
  readonly isCalled?: boolean
  /** A hint that the result is for a query, and will not be endorsed. Default: false. */
  readonly isEvaluated?: boolean
  /** A hint that the peer wants a trace if the invocation fails. Default: false. */
  readonly isTraced?: boolean
  /** The size limit of a value or event, for a runtime that checks writes before it forwards them. Default: 8 MiB. */
  readonly maxValueBytes?: number
  /** The SerializedIdentity of the client, exactly as signed. */
  readonly creator: Uint8Array
  readonly nonce: Uint8Array
  readonly transient: ReadonlyMap<string, Uint8Array>
  /** The timestamp that the client put in the proposal header. */
  readonly timestamp: { readonly seconds: number; readonly nanos: number }
  readonly signedProposal: Uint8Array
  readonly decorations: ReadonlyMap<string, Uint8Array>
}

/** The number of records in a page, and the bookmark of the next page. The last page of a range has an empty bookmark. */
export interface StateQueryMetadata {
  readonly fetchedRecordsCount: number
  readonly bookmark: string
}

/** A batch of query results, in order. */
export interface QueryPage {
  readonly results: readonly { readonly key: string; readonly value: Uint8Array }[]
  /** An opaque handle for `queryNext`, or undefined when the query is exhausted. */
  readonly cursor: string | undefined
  /** Present only for paginated queries. */
  readonly metadata?: StateQueryMetadata | undefined
}

/** A write or deletion of a key by a valid transaction (Fabric: queryresult.KeyModification). */
export interface KeyModification {
  readonly txId: string
  readonly value: Uint8Array
  /** The timestamp that the client put in the transaction header. */
  readonly timestamp: { readonly seconds: number; readonly nanos: number }
  readonly isDelete: boolean
}

/** A batch of modifications of a key, newest first. */
export interface HistoryPage {
  readonly results: readonly KeyModification[]
  /** An opaque handle for `queryNext`, or undefined when there are no more results. */
  readonly cursor: string | undefined
}

/**
 * The ledger as one invocation sees it. Reads and writes are recorded in the transaction's read-write set.
 *
 * Arguments and results are plain data, so they can cross a thread or socket boundary. Methods return synchronously
 * when the state database does. They throw ChaincodeError.
 *
 * `collection` names a private data collection of the chaincode. Without it, a method accesses the public state.
 */
export interface LedgerAccess {
  getState(key: string, collection?: string): Awaitable<Uint8Array | undefined>
  /** Returns the values in the same order as `keys`. */
  getStates(keys: readonly string[], collection?: string): Awaitable<readonly (Uint8Array | undefined)[]>
  putState(key: string, value: Uint8Array, collection?: string): Awaitable<void>
  deleteState(key: string, collection?: string): Awaitable<void>
  getStateMetadata(key: string, collection?: string): Awaitable<ReadonlyMap<string, Uint8Array> | undefined>
  putStateMetadata(key: string, name: string, value: Uint8Array, collection?: string): Awaitable<void>
  getStateByRange(
    start: string,
    end: string,
    page?: { size: number; bookmark: string },
    collection?: string,
  ): Awaitable<QueryPage>
  getQueryResult(query: string, page?: { size: number; bookmark: string }, collection?: string): Awaitable<QueryPage>
  getHistoryForKey(key: string): Awaitable<HistoryPage>
  queryNext(cursor: string): Awaitable<QueryPage | HistoryPage>
  queryClose(cursor: string): Awaitable<void>
  getPrivateDataHash(collection: string, key: string): Awaitable<Uint8Array | undefined>
  /** Deletes a private key, and erases all its earlier values from every peer. */
  purgePrivateData(collection: string, key: string): Awaitable<void>
  invokeChaincode(chaincode: string, args: readonly Uint8Array[], channel: string): Awaitable<ChaincodeResponse>
  setEvent(name: string, payload: Uint8Array): Awaitable<void>
}

/** A loaded chaincode, ready for invocations. */
export interface ChaincodeInstance {
  /**
   * Runs one invocation. An exception thrown by the chaincode must be returned as a response with status 500.
   *
   * @param signal aborts at the invocation timeout. By then the endorser has stopped waiting and `ledger` rejects
   * further calls. A runtime should stop the chaincode if it can.
   * @throws ChaincodeError only when there is no response (CHAINCODE_CRASHED, CHAINCODE_BAD_RESPONSE, ...)
   */
  invoke(invocation: Invocation, ledger: LedgerAccess, signal: AbortSignal): Awaitable<ChaincodeResponse>
  /**
   * Set this to false if `invoke` ignores its signal; the endorser then saves the cost of creating one that can abort.
   * Default: true.
   */
  readonly usesSignal?: boolean
  /** Why an invocation would fail now, for example because the chaincode's server is down. A peer's status shows it. Default: undefined. */
  readonly notReadyReason?: string | undefined
  close(): Promise<void>
}

/** How to connect to a chaincode server. It corresponds to connection.json in Fabric's chaincode-as-a-service packages. */
export interface ChaincodeConnection {
  /** The server's address, as `host:port`. */
  readonly address: string
  /** The connection timeout, in milliseconds. */
  readonly dialTimeout: number
  /**
   * How long an invocation waits for the server after a connection attempt has failed, in milliseconds. Default:
   * `dialTimeout`.
   */
  readonly absence?: number
  /** TLS material in PEM format; omit it for plaintext. `client` is needed if the server requires a client certificate. */
  readonly tls?: {
    readonly rootCertificate: string
    readonly client?: { readonly key: string; readonly certificate: string }
    /** The name to verify in the server's certificate. Default: the host in `address`. */
    readonly serverName?: string
  }
}

/** Where a peer listens for a manually started chaincode, which connects and registers as in Fabric's dev mode. */
export interface ChaincodeListener {
  /** The listen address, as `host:port`. Chaincodes with the same address share one listener. */
  readonly listen: string
  /**
   * TLS material in PEM format. Clients must present a certificate issued by `clientAuthority`. Plaintext is allowed
   * only on a loopback address.
   */
  readonly tls?: { readonly key: string; readonly certificate: string; readonly clientAuthority: string }
}

/** The language of a chaincode project, named as in the metadata.json of a Fabric package. */
export type ProjectType = 'golang' | 'java' | 'node'

/** The location of a chaincode's code. */
export type ChaincodeSource =
  /**
   * A function that takes the stub, an object or class with `invoke(stub)`, or contract classes. Only runtimes that run
   * chaincode on the calling thread accept it. `base` is the file URL from which its optional packages are resolved.
   */
  | { readonly kind: 'object'; readonly value: unknown; readonly base?: string }
  /** An absolute module URL (or resolved path), and the name of the export to use. Default export name: `default`. */
  | { readonly kind: 'module'; readonly url: string; readonly export?: string }
  /**
   * A chaincode that runs in a separate process. Only runtimes for external chaincode accept it. The chaincode must
   * register with the name under which it is loaded, or with one of `ids`.
   */
  | { readonly kind: 'server'; readonly connection: ChaincodeConnection | ChaincodeListener; readonly ids?: readonly string[] }
  /**
   * The absolute path of a project to build. Its contents may change, but only together with `version`. If its package.json has
   * `heddle.contracts`, the chaincode is the module that this lists under the chaincode's name.
   */
  | { readonly kind: 'project'; readonly type: ProjectType; readonly folder: string; readonly version: string }
  /** The source code in an installed package. `path` comes from its metadata.json: for Go, the import path of the main package. */
  | {
      readonly kind: 'package'
      readonly type: ProjectType
      readonly id: string
      readonly label: string
      readonly path: string
      /** Reads the files of the project, by relative path. No path leads outside the project. */
      files(): Promise<ReadonlyMap<string, Uint8Array>>
    }

/** A project or package that has been built. */
export interface ChaincodeBuild {
  /** The absolute path of the project, with its dependencies restored. */
  readonly folder: string
  /** Call this once, when the files are no longer needed. */
  release(): Promise<void>
}

/** Runs chaincode, for example on the peer's own thread, in a worker thread or in another process. */
export interface ChaincodeRuntime extends Lifecycle {
  readonly name: string
  /**
   * Loads a chaincode and returns a new instance on every call.
   *
   * @throws ChaincodeError CHAINCODE_LOAD_FAILED
   */
  load(name: string, source: ChaincodeSource): Promise<ChaincodeInstance>
  /**
   * Builds a project or package without starting it, so that a sandbox can load the result. Only the runtime named by
   * `processChaincode` needs it.
   *
   * @throws ChaincodeError CHAINCODE_LOAD_FAILED
   */
  build?(name: string, source: ChaincodeSource): Promise<ChaincodeBuild>
}
