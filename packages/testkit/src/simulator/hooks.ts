import type { Clients } from './clients.ts'
import type { ConfigClient } from './config-client.ts'
import type { SimContext } from './context.ts'
import type { NodeHooks, SimNode } from './sim-node.ts'

/** The role of a message in its round. A protocol with other steps maps each to the nearest of these. */
export type Phase = 'proposal' | 'vote' | 'commit' | 'seal' | 'round-change'

/** The position of a consensus message in the protocol. */
export interface MessagePosition {
  readonly phase: Phase
  readonly height: number
  /** Undefined for a message that belongs to no round, such as a block signature. */
  readonly round: number | undefined
}

/** A subject's hooks into the world of one seed. */
export interface SubjectHooks extends NodeHooks {
  /** Returns the name of the current leader, if any. Faults that target the leader use it. Default: the node whose `role` is `leader`. */
  leader?(): string | undefined
  /**
   * For a Byzantine plugin, returns the position of a message that was passed to `ChannelHost.send`, or undefined for
   * heartbeats, forwarded envelopes and requests to leave a round. Without this hook, partitions change with time instead
   * of with rounds, and faulty voters withhold random messages.
   */
  describe?(message: Uint8Array): MessagePosition | undefined
  /**
   * Decodes a message for the diagram of a violation: as a line that starts with its kind, or as data with a `type`. By default, the
   * kit's engines and `Consenter.decodeMessage` decode it. Failing that, text is shown as it is, and other bytes by their size and start.
   */
  explain?(message: Uint8Array): string | object | undefined
  /** For a Byzantine plugin, called with each consensus message of an honest node, before the adversary can drop it. */
  sent?(node: SimNode, message: Uint8Array): void
  /** Returns the size and the limit of each buffer that other nodes can fill. It is sampled on honest nodes. */
  buffers?(node: SimNode): Readonly<Record<string, readonly [size: number, limit: number]>>
  /** Called after every event of a node. Checkers report with `world.violate` and count with `world.count`. */
  observe?(node: SimNode): void
  /** Called when an incarnation of a node has started, and when it ends. */
  started?(node: SimNode): void
  ended?(node: SimNode): void
  /** Performs a fault of kind `subject`. It returns false if it had no effect. */
  act?(action: string, number: number): unknown
  /**
   * Restores a node whose disk was lost or damaged, by the plugin's documented procedure. By default, the node starts as after
   * `heddle restore`, or on an empty disk if the plugin's contract covers that.
   */
  restore?(node: SimNode): void
  /** Called when a node's disk was restored from an older backup, so the node has forgotten what it promised since. */
  backupRestored?(node: SimNode): void
  /** Returns whether a node can lose its disk now without losing acknowledged data. Only a minority ever loses its disks. */
  mayLoseDisk?(node: SimNode): boolean
  /** Called when fault injection ends. */
  heal?(): void
  /** Returns whether the subject has settled after healing. */
  settled?(): boolean
  /** Called at the end of the run. */
  finish?(): void
}

/** The simulated system of one seed, as subjects and faults see it. */
export interface World extends SimContext {
  readonly nodes: readonly SimNode[]
  /** The nodes that the adversary does not control. Checkers judge only these. */
  readonly honest: readonly SimNode[]
  readonly clients: Clients
  readonly administrator: ConfigClient
  readonly hooks: SubjectHooks
  node(name: string): SimNode | undefined
}
