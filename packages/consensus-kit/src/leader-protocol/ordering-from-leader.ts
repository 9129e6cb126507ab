import type { LeaderHost, LeaderProtocol } from '@heddle/api/internal/ports/leader-protocol'
import type { Consenter } from '@heddle/api/ordering-service'
import { realClock } from '@heddle/api/utilities'
import { type BatchingConfig, resolveBatching } from '../batching/batch-pacer.ts'
import type { LeaderDriver, LeaderPipeline, LeaderTiming } from '../leader/driver.ts'
import type { RouterOptions } from '../leader/envelope-router.ts'
import { LeaderOrdering } from '../leader/leader-ordering.ts'
import { LEADER_DEFAULTS } from '../leader/limits.ts'
import { checkMembers, checkMembersRun, isOfMembers } from './member-list.ts'
import { ProtocolDriver } from './protocol-driver.ts'

/** The options that both forms of `orderingFromLeader` have. Members of Consenter replace defaults that do nothing. */
type CommonOptions = BatchingConfig &
  Partial<Omit<RouterOptions, 'batching'>> &
  Partial<Pick<Consenter, 'start' | 'stop' | 'preflight' | 'forget'>>

/**
 * Options of `orderingFromLeader`. The host derives its own timeouts from `heartbeat` (default: 100 ms) and `electionTimeout` (600 ms).
 * With the default `maxInflightBlocks` of 1, it proposes a batch only when the previous one is committed. A leader that commits nothing
 * for `submitTimeout` (10 s) reports that it is not ready.
 *
 * For slow links, the host limits the uncommitted batches to the bytes that a quorum has been seen to receive within two election timeouts,
 * or within one second if that is longer. It starts with 256 KiB, and gives a larger envelope a batch of its own.
 */
export interface OrderingFromLeaderOptions<Message = unknown, State = unknown> extends CommonOptions, Partial<LeaderTiming> {
  /** Creates the protocol for a channel. */
  join(host: LeaderHost<Message, State>): LeaderProtocol<Message>
  /**
   * For a protocol of one node that commits each batch at once. The plugin then needs no `listMembers`, the host stores nothing but
   * the blocks, and `lastIndex` and `lastTerm` are 0 after each start. Default: false.
   */
  readonly isStateless?: boolean
}

/** Options of `orderingFromLeader` for a protocol that must keep its own formats for batches, messages and block metadata. */
export interface OrderingFromDriverOptions
  extends CommonOptions,
    Pick<Consenter, 'validateMetadata' | 'isConsenter' | 'generationOf'> {
  driver(pipeline: LeaderPipeline): LeaderDriver
}

/**
 * Creates the consenter of an ordering plugin from a leader-based protocol. The protocol says which node leads, agrees on opaque
 * batches and reports them in order. The host forwards envelopes to the leader, queues them, rechecks them after a config block, cuts
 * batches, answers clients, fetches missing blocks and handles migrations. It trusts the other orderers, so it tolerates crashes only.
 *
 * @example
 * genesisMetadata: listMembers,
 * create: () => orderingFromLeader({ join: (host) => new MyProtocol(host) })
 */
export function orderingFromLeader<Message = unknown, State = unknown>(
  options: OrderingFromLeaderOptions<Message, State> | OrderingFromDriverOptions,
): Consenter {
  const given: Partial<OrderingFromLeaderOptions> = options as CommonOptions
  if (!('driver' in options) && typeof given.join !== 'function')
    throw new TypeError('orderingFromLeader needs `join` or `driver`')
  const numberOf = (name: keyof typeof LEADER_DEFAULTS): number => given[name] ?? LEADER_DEFAULTS[name]
  const routing = {
    batching: resolveBatching(options),
    submitTimeout: numberOf('submitTimeout'),
    outcomeTimeout: numberOf('outcomeTimeout'),
    maxForwardedBytes: numberOf('maxForwardedBytes'),
  }
  const timing = {
    heartbeat: numberOf('heartbeat'),
    electionTimeout: numberOf('electionTimeout'),
    maxInflightBlocks: numberOf('maxInflightBlocks'),
  }
  const createDriver = (pipeline: LeaderPipeline): LeaderDriver =>
    'driver' in options
      ? options.driver(pipeline)
      : new ProtocolDriver({ pipeline, timing, isStateless: given.isStateless === true, join: (host) => given.join!(host) })
  const { start = async () => {}, stop = async () => {}, forget, preflight } = options
  const { validateMetadata, isConsenter } =
    'driver' in options
      ? options
      : given.isStateless === true
        ? { validateMetadata() {}, isConsenter: () => true }
        : { validateMetadata: checkMembers, isConsenter: isOfMembers }
  const hasMembers = validateMetadata === checkMembers
  return {
    faultModels: ['none', 'crash'],
    ...(given.isStateless === true && { maxNodes: 1 }),
    start,
    stop,
    validateMetadata,
    isConsenter,
    ...(forget && { forget }),
    async preflight(channel, signal) {
      if (hasMembers) checkMembersRun(channel)
      await preflight?.(channel, signal)
    },
    ...('generationOf' in options && { generationOf: options.generationOf }),
    // No leader would be elected under a manual clock. The order of envelopes does not depend on time.
    join: (host) => new LeaderOrdering(host, realClock(host.environment.clock), routing, createDriver),
  }
}
