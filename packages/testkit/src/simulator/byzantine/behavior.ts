import type { Signer } from '@heddle/api/identity'
import type { ChannelHost, OrderingService } from '@heddle/consensus-kit'
import { quorumWire } from '@heddle/consensus-kit/quorum'
import type { World } from '../hooks.ts'
import type { Rng } from '../rng.ts'
import type { SimNode } from '../sim-node.ts'

/** The parts of a running faulty node, without any tampering. */
export interface FaultyProcess {
  readonly host: ChannelHost
  readonly service: OrderingService
  readonly signer: Signer
}

/** What a behavior can use while a faulty node shows it. */
export interface Attack {
  readonly world: World
  readonly node: SimNode
  readonly rng: Rng
  /** The subject's round timeout, in milliseconds. */
  readonly timeoutMs: number
  /** Undefined while the node is down. */
  readonly process: FaultyProcess | undefined
  /** Whether the node leads, as far as the subject knows. */
  readonly isLeader: boolean
  /** Counts that the behavior had an effect, such as a message that was really dropped or forged. */
  count(): void
  /** Sends a consensus message as the faulty node. It bypasses all tampering. */
  send(to: string, message: Uint8Array): void
  /** Partitions the first rounds of each height for this many milliseconds, unless the network has healed. */
  split(time: number): void
  /** Runs a task now and then at this interval, in milliseconds, whenever the node is up, until the attack ends. */
  every(intervalMs: number, task: (process: FaultyProcess) => void): void
}

/** The changes that an attack makes to a node that otherwise runs the unmodified plugin. */
export interface Tampering {
  /** Replaces the sending of a consensus message. Call `pass` any number of times, now or later. */
  send?(to: string, message: Uint8Array, pass: (message: Uint8Array) => void): void
  /** Sees each incoming consensus message, and returns whether the plugin receives it. */
  receive?(from: string, message: Uint8Array): boolean
  /** Sees each consensus message that an honest node sends, whatever its receiver. */
  overhear?(from: string, message: Uint8Array): void
  /** Replaces each batch that the node's block cutters return. */
  cut?<T>(batch: readonly T[]): readonly T[]
  /** Returns the members of the host that the plugin sees instead of the real ones. */
  host?(host: ChannelHost): Partial<ChannelHost>
  /** Returns the bytes that the node signs when it is asked to sign `message`. */
  sign?(message: Uint8Array): Uint8Array
  /** Replaces the encoded blocks that the node delivers to an orderer or a peer. */
  deliver?(blocks: AsyncIterable<Uint8Array>, signal: AbortSignal): AsyncIterable<Uint8Array>
  /** Called when the attack ends. */
  end?(): void
}

/** One way in which a faulty node deviates from the protocol. */
export interface Behavior {
  /** Whether only a leader can show it. The adversary then cuts off other leaders until the faulty node leads. */
  readonly leads?: boolean
  start(attack: Attack): Tampering
}

/** Behaviors by name. The coverage counter of each is `attacks: NAME`. */
export type Behaviors = Readonly<Record<string, Behavior>>

/** Returns the name of a behavior's coverage counter. */
export function attackCounter(behavior: string): string {
  return `attacks: ${behavior}`
}

/** Returns the names of all nodes but the attacker. */
export function othersOf({ world, node }: Attack): string[] {
  return world.names.filter((name) => name !== node.name)
}

/** Returns whether a message is a proposal, or may be one because the subject cannot describe its messages. */
export function isProposal({ world }: Attack, message: Uint8Array): boolean {
  return world.hooks.describe === undefined || world.hooks.describe(message)?.phase === 'proposal'
}

/** Returns whether a message contains these bytes at least `times` times. */
export function includes(message: Uint8Array, bytes: Uint8Array, times = 1): boolean {
  const at = Buffer.from(message.buffer, message.byteOffset, message.length).indexOf(bytes)
  return at >= 0 && (times === 1 || includes(message.subarray(at + bytes.length), bytes, times - 1))
}

/** Returns whether a proposal has an envelope at least `times` times, as it is or by the id that `orderingFromQuorum` gives it. */
export function proposes(message: Uint8Array, envelope: Uint8Array, times = 1): boolean {
  return includes(message, envelope, times) || includes(message, Buffer.from(quorumWire.idOf(envelope), 'hex'), times)
}
