import type { EtcdRaftConfigMetadata } from '@heddle/api/model'
import { OrderError, type OrderingConfig, parseDuration } from '@heddle/consensus-kit'
import { certificateKey, metadataOf } from './consenters.ts'
import { assertOneChange } from './membership-change.ts'

/** Timeouts and limits that the channel's consensus metadata sets for all consenters. */
export interface ChannelOptions {
  /** Milliseconds. */
  readonly electionTimeout: number
  readonly heartbeat: number
  readonly maxInflightBlocks: number
  /** Bytes of blocks between two snapshots. */
  readonly snapshotInterval: number
}

/** Fabric's default, used when the metadata has 0. */
const DEFAULT_SNAPSHOT_INTERVAL_BYTES = 16 * 1024 * 1024
const MIN_TICK_MS = 1
const MAX_ELECTION_TIMEOUT_MS = 3_600_000
const MAX_CONSENTERS = 64

/**
 * Validates a channel's consensus metadata and the transition from the previous metadata.
 *
 * Source of the rules: VerifyConfigMetadata, MetadataHasDuplication and ComputeMembershipChanges of Hyperledger Fabric.
 *
 * @throws OrderError ORDER_CONFIG_REFUSED
 */
export function checkMetadata(previous: OrderingConfig | undefined, next: OrderingConfig): void {
  const metadata = metadataOf(next)
  channelOptions(metadata)
  checkConsenters(metadata)
  if (previous === undefined || previous.consensusType !== next.consensusType) return
  const [before, after] = [keysOf(metadataOf(previous)), keysOf(metadata)]
  assertOneChange(after.filter((key) => !before.includes(key)).length, before.filter((key) => !after.includes(key)).length)
}

/** @throws OrderError ORDER_CONFIG_REFUSED */
export function channelOptions({ options }: EtcdRaftConfigMetadata): ChannelOptions {
  if (options === undefined) throw invalidMetadata('the metadata has no options')
  const { tickInterval, electionTick, heartbeatTick, maxInflightBlocks, snapshotIntervalSize } = options
  const tick = parseDuration(tickInterval)
  if (tick === undefined || tick < MIN_TICK_MS)
    throw invalidMetadata(`the tick interval '${tickInterval}' must be a duration of at least 1ms`)
  if (electionTick === 0 || heartbeatTick === 0 || maxInflightBlocks === 0)
    throw invalidMetadata('the election tick, heartbeat tick and maximum in-flight blocks must be above 0')
  if (electionTick <= heartbeatTick)
    throw invalidMetadata(`the election tick (${electionTick}) must be above the heartbeat tick (${heartbeatTick})`)
  if (tick * electionTick > MAX_ELECTION_TIMEOUT_MS) throw invalidMetadata('the election timeout must not exceed one hour')
  return {
    electionTimeout: tick * electionTick,
    heartbeat: tick * heartbeatTick,
    maxInflightBlocks,
    snapshotInterval: snapshotIntervalSize === 0 ? DEFAULT_SNAPSHOT_INTERVAL_BYTES : snapshotIntervalSize,
  }
}

function checkConsenters({ consenters }: EtcdRaftConfigMetadata): void {
  if (consenters.length === 0) throw invalidMetadata('there are no consenters')
  if (consenters.length > MAX_CONSENTERS)
    throw invalidMetadata(`there are ${consenters.length} consenters; the maximum is ${MAX_CONSENTERS}`)
  const seen = new Set<string>()
  for (const { host, port, clientTlsCert, serverTlsCert } of consenters) {
    const name = `${host}:${port}`
    if (host === '') throw invalidMetadata('a consenter has no host')
    if (clientTlsCert.length === 0 || serverTlsCert.length === 0) throw invalidMetadata(`consenter ${name} has no certificate`)
    const keys = new Set([certificateKey(clientTlsCert), certificateKey(serverTlsCert)])
    for (const key of keys) {
      if (seen.has(key)) throw invalidMetadata(`consenter ${name} has the same certificate or key as another consenter`)
      seen.add(key)
    }
  }
}

const keysOf = ({ consenters }: EtcdRaftConfigMetadata): string[] =>
  consenters.map(({ clientTlsCert }) => certificateKey(clientTlsCert))

function invalidMetadata(problem: string): OrderError {
  return new OrderError('ORDER_CONFIG_REFUSED', `etcdraft metadata: ${problem}`, { reason: 'RAFT_BAD_METADATA' })
}
