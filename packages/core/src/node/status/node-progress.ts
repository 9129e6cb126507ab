// What a peer or orderer tells the other members of a channel about itself. None of it is proved.

import { bool, bytes, string, uint64 } from '../../model/protobuf/field.ts'
import { message } from '../../model/protobuf/message.ts'
import type { Transport } from '../../ports/transport.ts'

/** In release 0.2, only orderers serve it. */
const SERVICE = 'orderer-progress'
/** The length to which another node's description of its problem is cut. */
const MAX_PROBLEM_CHARS = 100

/** How far a node is on a channel. */
export interface NodeProgress {
  readonly height: number
  readonly isLeader: boolean
  /** Its current serialized identity. */
  readonly identity: Uint8Array
  /** Its worst problem, as `reportedProblem` words it. Empty if it has none. */
  readonly problem: string
  /** Whether an orderer only follows the chain. */
  readonly isFollower: boolean
  /** The header hash of its last block. Empty if it does not say. */
  readonly blockHash: Uint8Array
  /** A peer's commit hash after that block. Empty if it does not say. */
  readonly commitHash: Uint8Array
}

const Progress = message('heddle.NodeProgress', {
  height: uint64(1),
  isLeader: bool(2),
  identity: bytes(3),
  problem: string(4),
  isFollower: bool(5),
  blockHash: bytes(6),
  commitHash: bytes(7),
})

/** The words for each problem that a node reports, the worst first. Nodes of other releases rely on them. */
export const REPORTED_PROBLEMS = {
  halted: 'halted',
  block_damaged: 'damaged block',
  backend_unavailable: 'waiting for its database',
  not_consenter: 'must be added again',
  maintenance: 'maintenance mode',
  cannot_order: 'cannot order',
  catching_up: 'catching up',
} as const

/** The parts of a channel's status that can show a problem, on a peer or an orderer. */
export interface ChannelCondition {
  readonly halted: { readonly code: string } | undefined
  readonly damage: string | undefined
  readonly isMaintenance: boolean
  readonly notReadyReason?: string | undefined
  readonly consensus?: Readonly<Record<string, unknown>>
  readonly catchingUp?: object | undefined
}

/** Returns what a node tells other members about its worst problem. Error messages stay private, since they name paths and backends. */
export function reportedProblem(channel: ChannelCondition, isBackendDown: boolean): string {
  if (channel.halted !== undefined) return `${REPORTED_PROBLEMS.halted} (${channel.halted.code})`
  if (channel.damage !== undefined) return REPORTED_PROBLEMS.block_damaged
  if (isBackendDown) return REPORTED_PROBLEMS.backend_unavailable
  if (channel.consensus?.needsReadmission === true) return REPORTED_PROBLEMS.not_consenter
  if (channel.isMaintenance) return REPORTED_PROBLEMS.maintenance
  if (channel.notReadyReason !== undefined) return REPORTED_PROBLEMS.cannot_order
  return channel.catchingUp === undefined ? '' : REPORTED_PROBLEMS.catching_up
}

/** Answers `askProgress` until the returned function is called. */
export function serveProgress(transport: Transport, channel: string, progress: () => Promise<NodeProgress>): () => void {
  transport.onRequest(SERVICE, channel, async () => Progress.encode(await progress()))
  return () => transport.withdraw(SERVICE, channel)
}

/** @throws TransportError; DecodeError */
export async function askProgress(
  transport: Transport,
  route: { readonly to: string; readonly channel: string },
  signal: AbortSignal,
): Promise<NodeProgress> {
  return progressOf(Progress.decode(await transport.request({ ...route, service: SERVICE }, new Uint8Array(0), signal)))
}

/** Completes and bounds what another node has reported. */
export function progressOf(reported: Parameters<typeof Progress.create>[0]): NodeProgress {
  const progress = Progress.create(reported)
  const height = Math.min(Number(progress.height), Number.MAX_SAFE_INTEGER)
  return { ...progress, height, problem: progress.problem.slice(0, MAX_PROBLEM_CHARS) }
}
