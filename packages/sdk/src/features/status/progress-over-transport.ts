import { HeddleError } from '@heddle/api'
import { VOTE_VERSION } from '@heddle/api/internal/channel/consenters'
import { bool, bytes, decoded, embed, type Infer, message, repeated, SerializedIdentity, string, uint64 } from '@heddle/api/model'
import type { RemoteNode, Transport } from '@heddle/api/transport'
import type { PeerState } from '@heddle/core/internal/node/peer-state'
import type { DirectoryNode } from '../../directory/network-directory.ts'
import { askPeerState } from '../../rpc/endorser-over-transport.ts'
import { MAX_REPORT_BYTES, MAX_REPORTED_NAME_BYTES } from '../../rpc/limits.ts'
import { MAX_REASON_CHARS, MAX_REPORTED_NAMES } from './limits.ts'
import { knownProblem, type NodeProgress } from './node-progress.ts'

/** Peers serve it too. The name is part of the wire format. */
const SERVICE = 'orderer-progress'
const NONE = new Uint8Array(0)

const Recovery = message('heddle.RecoveryStatus', {
  cause: string(1),
  lost: repeated(string(2)),
  waitingFor: repeated(string(3)),
  needsHeight: bool(4),
  claim: embed(5, message('heddle.HeightClaim', { node: string(1), height: uint64(2) })),
  statedHeight: uint64(6),
  needsPrunedBlocks: bool(7),
})
const Details = message('heddle.NodeDetails', {
  time: uint64(1),
  timeWindow: uint64(2),
  reason: string(3),
  round: embed(4, message('heddle.ObservationRound', { unreachable: repeated(string(1)) })),
  missingPrivateData: repeated(string(5)),
  recovery: embed(6, Recovery),
  hasLostState: bool(7),
  hasExternalLog: bool(8),
  pluginCapability: string(9),
  isSharedWithFabric: bool(10),
  scrubbedAt: uint64(11),
  scrubFindings: string(12),
  conflict: embed(13, message('heddle.ChainConflict', { block: uint64(1), nodes: repeated(string(2)) })),
  voteVersion: uint64(14),
  requireTwoPrivateCopies: bool(15),
})
const Progress = message('heddle.NodeProgress', {
  height: uint64(1),
  isLeader: bool(2),
  identity: bytes(3),
  problem: string(4),
  isFollower: bool(5),
  blockHash: bytes(6),
  commitHash: bytes(7),
  details: embed(8, Details),
})

/** Answers other nodes' requests for this one's progress, until the returned function is called. */
export function serveProgress(
  transport: Pick<Transport, 'onRequest' | 'withdraw'>,
  source: { readonly channel: string; progress(callerMspId: string): Promise<NodeProgress> },
): () => void {
  transport.onRequest(SERVICE, source.channel, async (from) => {
    const { details, ...progress } = await source.progress(mspIdOf(from))
    return Progress.encode({ ...progress, details: details && shortened(details) })
  })
  return () => transport.withdraw(SERVICE, source.channel)
}

/** Makes the details fit into an answer. Otherwise a member that lists many nodes could make an honest node look silent. */
function shortened({
  reason = '',
  scrubFindings = '',
  unreachable,
  missingPrivateData = [],
  recovery,
  conflict,
  ...rest
}: NonNullable<NodeProgress['details']>) {
  const short = (name: string): string => (Buffer.byteLength(name) > MAX_REPORTED_NAME_BYTES ? 'an overlong name' : name)
  const list = (names: readonly string[]): string[] => names.slice(0, MAX_REPORTED_NAMES).map(short)
  return {
    ...rest,
    voteVersion: VOTE_VERSION,
    reason: reason.slice(0, MAX_REASON_CHARS),
    scrubFindings: scrubFindings.slice(0, MAX_REASON_CHARS),
    round: unreachable && { unreachable: list(unreachable) },
    missingPrivateData: list(missingPrivateData),
    conflict: conflict && { block: conflict.block, nodes: list(conflict.nodes) },
    recovery: recovery && {
      ...recovery,
      lost: list(recovery.lost),
      waitingFor: list(recovery.waitingFor),
      claim: recovery.claim && { ...recovery.claim, node: short(recovery.claim.node) },
    },
  }
}

/** Returns the organization under which a caller has authenticated. */
export function mspIdOf({ identity }: RemoteNode): string {
  return decoded(() => SerializedIdentity.decode(identity).mspid) ?? ''
}

/** Returns a function that asks a node for its progress on a channel. If there is no usable answer, it calls `onFailure` and returns undefined. */
export function progressAsker(transport: Transport, channel: string) {
  return async (
    { name: to }: Pick<DirectoryNode, 'name'>,
    signal: AbortSignal,
    onFailure?: (error: HeddleError) => void,
  ): Promise<NodeProgress | undefined> => {
    try {
      const progress = Progress.decode(
        await transport.request({ to, service: SERVICE, channel, maxResponseBytes: MAX_REPORT_BYTES }, NONE, signal),
      )
      const { height, problem, details } = progress
      return { ...progress, height: safe(height), problem: knownProblem(problem), details: details && detailsOf(details) }
    } catch (error) {
      if (!(error instanceof HeddleError)) throw error
      onFailure?.(error)
      return undefined
    }
  }
}

/** Returns a function that asks a peer which chaincodes it runs, as discovery does. Its result is undefined if the peer does not say. */
export function chaincodeAsker(transport: Transport, channel: string) {
  return (to: string, signal: AbortSignal): Promise<PeerState['chaincodes'] | undefined> =>
    askPeerState(transport, { to, channel }, signal).then(
      (state) => state?.chaincodes,
      (error: unknown) => (error instanceof HeddleError ? undefined : Promise.reject(error)),
    )
}

function detailsOf({
  time,
  timeWindow,
  scrubbedAt,
  round,
  recovery,
  conflict,
  voteVersion: _,
  ...rest
}: Infer<typeof Details>): NodeProgress['details'] {
  return {
    ...rest,
    time: safe(time),
    scrubbedAt: safe(scrubbedAt),
    timeWindow: safe(timeWindow),
    unreachable: round?.unreachable,
    conflict: conflict && { block: safe(conflict.block), nodes: conflict.nodes },
    recovery: recovery && {
      ...recovery,
      cause: (['requested', 'restored', 'copied'] as const).find((cause) => cause === recovery.cause) ?? 'empty',
      statedHeight: safe(recovery.statedHeight) || undefined,
      claim: recovery.claim && { node: recovery.claim.node, height: safe(recovery.claim.height) },
    },
  }
}

function safe(value: number | bigint): number {
  return Math.min(Number(value), Number.MAX_SAFE_INTEGER)
}
