/** What can happen to a cluster during a measurement. Each fault lasts until the end. */
export const MEASURED_FAULTS = [
  'crashed-leader',
  'crashed-follower',
  'partition',
  'slow-leader',
  'slow-follower',
  'message-loss',
  'malicious-leader',
] as const

/** One of `MEASURED_FAULTS`. */
export type MeasuredFault = (typeof MEASURED_FAULTS)[number]

/** A cluster under a steady load. Times are in virtual milliseconds. */
export interface Experiment {
  readonly nodes: number
  readonly seed: number
  /** Transactions per second, over all clients. They arrive independently of each other and of the answers. */
  readonly load: number
  /** The size of a transaction in bytes. */
  readonly size: number
  /** How long the clients send. */
  readonly duration: number
  /** The exact number of transactions. Their arrivals are then stretched to fill the duration. Default: as many as arrive in it. */
  readonly transactions?: number
  /** The one-way latency from each region to each. The nodes are placed in the regions in turn. */
  readonly latency: readonly (readonly number[])[]
  /** What each node can send, in megabits per second. */
  readonly bandwidth: number
  /** The mean duration of a disk sync. */
  readonly syncTime: number
  /** A factor on `CPU_COSTS`. With 0, computing takes no time. */
  readonly cpu: number
  /**
   * Where clients send a transaction. With `all`, those of a BFT channel send it to all consenters, as Heddle's and Fabric's gateways do,
   * and those of other channels to the orderer beside them. With `one`, all clients do the latter. With `follower`, they are moreover all
   * beside the same follower, whose uplink must then carry every transaction. Default: `all`.
   */
  readonly routing?: 'all' | 'one' | 'follower'
  /** They strike together, after a fifth of the duration. */
  readonly faults: readonly MeasuredFault[]
}

/** The work of all orderers together. */
export interface Work {
  /** Messages, requests and responses between orderers. */
  readonly messages: number
  /** Their bytes, with the headers of TLS, TCP, IP and Ethernet. */
  readonly bytes: number
  /** Syncs of files and folders. */
  readonly syncs: number
  readonly signatures: number
  /** Verified signatures, including those of clients. */
  readonly verifications: number
}

/** The result of an experiment. Times are in virtual milliseconds, and count from the start of the load. */
export interface Measurement {
  /** Whether the orderers agreed on valid blocks and kept their promises to clients, and peers could not be deceived. */
  readonly safe: boolean
  /** Whether every transaction was committed although the faults lasted. It is null if a violation of safety ended the run. */
  readonly live: boolean | null
  /** Why the cluster was not safe or not live. */
  readonly problem?: string
  /**
   * When each transaction was sent, and how long it took until its block was durable on the orderer beside its client. The latency is null
   * if that never happened.
   */
  readonly transactions: readonly (readonly [sentAt: number, latency: number | null])[]
  /** When the faults struck, if there were any. */
  readonly faultAt?: number
  readonly work: Work
  /** The mean size of a transaction in a block, in bytes: its content, its headers and its signature. */
  readonly envelopeBytes: number
  /** How often a node became the leader after the load had started. It is 0 for a plugin whose status has no `role`. */
  readonly leaderChanges: number
  /** How often the orderer beside a client told it to retry. */
  readonly refusals: number
  /** How often the orderer beside a client accepted a transaction, and then could not tell whether it was ordered. */
  readonly unknownOutcomes: number
}
