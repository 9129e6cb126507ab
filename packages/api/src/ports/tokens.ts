import type { BlockStore } from './block-store.ts'
import type { ChaincodeRuntime } from './chaincode.ts'
import type { Clock } from './clock.ts'
import type { Consenter } from './consenter.ts'
import type { SignaturePool } from './crypto-provider.ts'
import type { Disk } from './disk.ts'
import type { Dissemination } from './dissemination.ts'
import type { Environment } from './environment.ts'
import type { HistoryStore } from './history.ts'
import type { IdentityProvider, Signer } from './identity.ts'
import type { Logger } from './logger.ts'
import type { Metrics } from './metrics.ts'
import type { ChannelHost, OrderingService } from './ordering-service.ts'
import type { BlockStoreProvider } from './plugin.ts'
import type { PrivateDataStore } from './private-data.ts'
import type { Random } from './random.ts'
import type { StateDB, StateDBProvider } from './state-db.ts'
import type { Transport } from './transport.ts'

/** The key under which a component of type `T` is registered. It is a symbol; the property exists only for the compiler. */
export type Token<T> = symbol & { readonly __component: T }

/** Returns a new token for a component of the application's own. The name appears in error messages. */
export function createToken<T>(name: string): Token<T> {
  return Symbol(name) as Token<T>
}

/** Returns a token of Heddle's own. It is global and versioned, so that two compatible copies of this package agree on it. */
export function coreToken<T>(name: string): Token<T> {
  return Symbol.for(`@heddle/core/1/${name}`) as Token<T>
}

/** The tokens of the ports. compose/tokens.ts adds those of the pipeline services and publishes all of them as `Tokens`. */
export const PortTokens = {
  // Network scope
  /** The source of time and timers. */
  Clock: coreToken<Clock>('Clock'),
  /** The source of randomness. Each node forks its own stream from it. */
  Random: coreToken<Random>('Random'),
  Logger: coreToken<Logger>('Logger'),
  Metrics: coreToken<Metrics>('Metrics'),
  /** Signs and verifies on several cores. */
  SignaturePool: coreToken<SignaturePool>('SignaturePool'),
  /** Validates identities and verifies signatures. The network's serves this process's clients; each node creates its own. */
  IdentityProvider: coreToken<IdentityProvider>('IdentityProvider'),

  // Node scope
  NodeName: coreToken<string>('NodeName'),
  /** The node's data folder. */
  Disk: coreToken<Disk>('Disk'),
  /** The node's connections to other nodes. */
  Transport: coreToken<Transport>('Transport'),
  /** The node's clock, randomness, logger, metrics, disk and transport in one object. */
  Environment: coreToken<Environment>('Environment'),
  /** Signs with the node's own identity. */
  Signer: coreToken<Signer>('Signer'),
  /** Opens the block store of each channel. */
  BlockStoreProvider: coreToken<BlockStoreProvider>('BlockStoreProvider'),
  /** Opens the state database of each channel of a peer. */
  StateDBProvider: coreToken<StateDBProvider>('StateDBProvider'),
  /** Runs the chaincodes of a peer that do not name a runtime of their own. */
  ChaincodeRuntime: coreToken<ChaincodeRuntime>('ChaincodeRuntime'),
  /** The private write sets of a channel's blocks. One for each channel of a peer. */
  PrivateDataStore: coreToken<PrivateDataStore>('PrivateDataStore'),
  /** Brings blocks to a peer. */
  Dissemination: coreToken<Dissemination>('Dissemination'),
  /** The ordering plugin of an orderer, shared by its channels. */
  Consenter: coreToken<Consenter>('Consenter'),

  // Channel scope
  ChannelName: coreToken<string>('ChannelName'),
  BlockStore: coreToken<BlockStore>('BlockStore'),
  /** The world state of a peer's channel. */
  StateDB: coreToken<StateDB>('StateDB'),
  /** The index of which transactions wrote each key. */
  HistoryStore: coreToken<HistoryStore>('HistoryStore'),
  /** What an orderer offers the ordering service of a channel. */
  ChannelHost: coreToken<ChannelHost>('ChannelHost'),
  /** The consensus of one channel on an orderer. */
  OrderingService: coreToken<OrderingService>('OrderingService'),
} as const
