import { sha256 } from '@heddle/api/model'
import type { OrdererChannelInfo, OrdererCluster } from '@heddle/consensus-kit'
import { uniqueNumber } from '@heddle/consensus-kit'
import { RaftCore } from '../core/raft-core.ts'
import type { Restored, Snapshot } from '../core/types.ts'
import type { StoredLog, WriteAheadLog } from '../log/write-ahead-log.ts'
import { initialConsenterIds, readBlockMetadata } from '../membership/consenters.ts'
import type { ChannelOptions } from '../membership/metadata-rules.ts'
import type { BootstrapMode } from '../options.ts'
import { RaftError } from '../ordering/errors.ts'
import { decodeSnapshotData } from '../ordering/snapshot-data.ts'
import { isProvisional } from '../recovery/exclusion.ts'
import { RECOVERY_TERM } from '../recovery/log-recovery.ts'

export interface OpenReplicaDeps {
  readonly host: OrdererChannelInfo & OrdererCluster
  readonly log: WriteAheadLog
  /** The channel's log as read when the node started. */
  readonly stored: StoredLog | undefined
  /** This node's member id. */
  readonly id: number
  /** The id under which this node last participated since it started, or 0. */
  readonly lastId: number
  readonly options: ChannelOptions
  readonly bootstrap: BootstrapMode
}

/** The position of a restored log. */
export interface LogExtent {
  /** Entries up to this index are already in the chain. */
  readonly appliedIndex: number
  readonly snapshotIndex: number
  /** Payload bytes of the entries between the two indexes, which the next snapshot makes obsolete. */
  readonly bytes: number
}

/**
 * - `lost-log`: the chain shows that this id has participated, but its log is missing.
 * - `older-chain`: the log belongs to a later id than the chain knows; the chain must catch up first.
 * - `log-in-use`: this process has already opened the log; it is read again when the node restarts.
 * - `missing-blocks`: the log starts after blocks that the chain lacks; blocks up to `number` must be pulled first.
 */
export type OpenResult =
  | (LogExtent & { readonly core: RaftCore })
  | { readonly blockedBy: 'lost-log' | 'older-chain' | 'log-in-use' }
  | { readonly blockedBy: 'missing-blocks'; readonly number: number }

/** Opens or creates this node's log for a channel, and creates the core that continues from it. */
export async function openReplica(deps: OpenReplicaDeps): Promise<OpenResult> {
  const { host, log, stored, id, lastId, options, bootstrap } = deps
  const { channel, environment } = host
  const initialIds = initialConsenterIds(host.genesisConfig).ids
  const isInitialMember = initialIds.includes(id)
  const metadata = readBlockMetadata(host.tip)
  let known = stored
  const lastKnown = known?.identity.member ?? lastId
  if (lastKnown > id) return { blockedBy: 'older-chain' }
  if (known === undefined && lastId === id) return { blockedBy: 'log-in-use' }
  if (lastKnown !== 0 && lastKnown < id) {
    // The log belongs to an earlier id of this node that was removed, so it is no longer needed.
    if (log.channels.includes(channel)) await log.remove(channel)
    known = undefined
  }
  if (known === undefined) {
    // One of several may just have started late. If it has taken part before, the others say so when it probes them.
    const mayBeNew = host.recovery.wasEmpty && initialIds.length > 1
    if (isInitialMember && metadata !== undefined && !mayBeNew) return { blockedBy: 'lost-log' }
    const identity = { channel, genesis: host.genesisHash, member: id, incarnation: uniqueNumber(environment) }
    await log.create(identity)
    known = { identity, hardState: undefined, snapshot: undefined, entries: [] }
  }
  const missing = decodeSnapshotData(known.snapshot?.data ?? new Uint8Array(0))
  if (missing !== undefined && missing.number > host.tip.number) return { blockedBy: 'missing-blocks', number: missing.number }
  const snapshot = known.snapshot ?? (isInitialMember ? initialSnapshot(initialIds) : undefined)
  const appliedIndex = Math.max(metadata?.raftIndex ?? 0, known.snapshot?.index ?? 0)
  // Only the log of a majority recovery has a snapshot but no hard state. Until its first election, others may still be probing.
  const isUnused = isProvisional(host, id) && known.entries.length === 0 && known.hardState?.term === RECOVERY_TERM
  const bootstrapSnapshot = known.hardState === undefined || isUnused ? known.snapshot : undefined
  const restored: Restored = {
    ...(known.hardState === undefined ? {} : { hardState: known.hardState, restarted: true }),
    ...(snapshot === undefined ? {} : { snapshot }),
    entries: known.entries,
    applied: appliedIndex,
    // After a handover, clients are waiting for the first leader.
    isUrgent: host.genesisNumber > 0,
    ...(isInitialMember ? { bootstrap: bootstrap === 'trust' ? bootstrap : 'probe' } : {}),
    ...(bootstrapSnapshot === undefined
      ? {}
      : { bootstrap: 'probe', fingerprint: Buffer.from(sha256(bootstrapSnapshot.data)).readUIntBE(0, 6) }),
  }
  const { electionTimeout, heartbeat } = options
  const random = environment.random.fork(`raft ${channel} ${uniqueNumber(environment)}`)
  const core = new RaftCore(
    { id, incarnation: known.identity.incarnation, electionTimeout, heartbeat },
    restored,
    () => random.float(),
    environment.clock.monotonic(),
  )
  const { membership, lastIndex } = core.status
  // With several voters the others may have the missing entries, and they do not vote for a log shorter than their
  // chain.
  if (lastIndex < appliedIndex && membership.voters.length === 1 && membership.voters[0] === id)
    throw new RaftError(
      'RAFT_LOG_BEHIND_CHAIN',
      `the chain of ${channel} contains entries up to ${appliedIndex}, but the Raft log ends at ${lastIndex}`,
      { appliedIndex, lastIndex },
    )
  let bytes = 0
  for (const { index, payload } of known.entries) if (index <= appliedIndex) bytes += payload.length
  return { core, appliedIndex, snapshotIndex: known.snapshot?.index ?? 0, bytes }
}

/** Returns the empty snapshot from which all initial consenters start. */
function initialSnapshot(initialIds: readonly number[]): Snapshot {
  const membership = { voters: initialIds, outgoing: [], learners: [] }
  return { index: 0, term: 0, membership, data: new Uint8Array(0) }
}
