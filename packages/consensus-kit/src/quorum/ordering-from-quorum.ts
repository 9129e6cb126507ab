import { findConsenter } from '@heddle/api/internal/channel/consenters'
import type { ChannelHost, Consenter } from '@heddle/api/ordering-service'
import { resolveBatching } from '../batching/batch-pacer.ts'
import { CONSENSUS_FOLDER } from '../epoch-folder.ts'
import { violation } from '../violation.ts'
import type { AtHeight } from './agreement/types.ts'
import { checkConfig } from './config-rules.ts'
import { MAX_STEP_BYTES } from './limits.ts'
import { type BftOptions, resolveTimeouts } from './options.ts'
import { QuorumOrdering } from './ordering/quorum-ordering.ts'
import { DetachedConsenter, type DetachedSeat } from './protocol/detached-consenter.ts'
import type { QuorumHost, QuorumProtocol } from './protocol/ports.ts'
import { ProtocolAgreement, type ProtocolAgreementDeps } from './protocol/protocol-agreement.ts'
import { DECISION, PROPOSAL, STEP_NAME, type VotingMessage, type VotingRecord, voteFormat } from './protocol/vote-format.ts'
import type { QuorumDriver } from './replica/replica.ts'
import { Codec } from './replica/wire.ts'

/** Options of `orderingFromQuorum`. The timeouts are only checked here: a channel gets its own from `bftMetadata`. */
export interface OrderingFromQuorumOptions<Step extends string = string, State = unknown> extends BftOptions {
  /**
   * The kinds of vote that the protocol has besides its proposal, such as `['prevote', 'precommit']`. A name has at most 32 letters, digits,
   * `_` and `-`, and is neither `proposal` nor `decision`.
   */
  readonly steps: readonly Step[]
  /** Creates the protocol for one height. It must not call the host before `start`. */
  join(host: QuorumHost<Step, State>): QuorumProtocol<Step>
}

/** Options of `orderingFromQuorum` for a protocol that must keep its own formats for messages and records. */
export interface OrderingFromQuorumDriverOptions<Message, VoteRecord> extends BftOptions {
  readonly driver: QuorumDriver<Message, VoteRecord>
}

/** The consenter of a protocol with `steps` and `join`. A plugin that wraps it must keep these members, or it cannot be fuzzed. */
export interface QuorumConsenter extends Consenter {
  readonly steps: readonly string[]
  /** Creates the protocol and its host for one height, without a node around them. Only the fuzzer calls it. */
  detach(seat: DetachedSeat): DetachedConsenter
}

/**
 * Creates the consenter of a Byzantine-fault-tolerant ordering plugin from a protocol that agrees on one block at a time. The protocol
 * owns its rounds, its voting rule and its locks. The host pools and forwards envelopes, detects censorship, builds and validates proposals,
 * signs, stores, sends and counts votes, collects block signatures, fetches missing blocks and follows changes of the consenters.
 *
 * @throws BftError BFT_BAD_OPTIONS if the timeouts contradict each other
 * @throws OrderError ORDER_PROTOCOL_VIOLATION if the name of a step is not allowed
 *
 * @example
 * create: () => orderingFromQuorum({ steps: ['prevote', 'precommit'], join: (host) => new MyProtocol(host) })
 */
export function orderingFromQuorum<const Step extends string, State = unknown>(
  options: OrderingFromQuorumOptions<Step, State>,
): QuorumConsenter
/** Creates the consenter from an agreement with formats of its own, which counts its votes itself. `@heddle/consensus-bft` is one. */
export function orderingFromQuorum<Message extends AtHeight, VoteRecord extends AtHeight>(
  options: OrderingFromQuorumDriverOptions<Message, VoteRecord>,
): Consenter
export function orderingFromQuorum(
  options: OrderingFromQuorumOptions | OrderingFromQuorumDriverOptions<AtHeight, AtHeight>,
): Consenter {
  const timeouts = resolveTimeouts(options)
  const batching = resolveBatching(options)
  const driverOf = 'driver' in options ? () => options.driver : protocolDriver(options)
  return {
    ...(!('driver' in options) && {
      steps: [...options.steps],
      detach: (seat: DetachedSeat) => new DetachedConsenter(options, timeouts, seat),
    }),
    faultModels: ['byzantine'],
    async start() {},
    async stop() {},
    join: (host) => new QuorumOrdering(host, driverOf(host), batching),
    validateMetadata: checkConfig,
    isConsenter: (config, identity) => findConsenter(config, identity) !== undefined,
    decodeMessage(genesisHash, bytes) {
      const codec = new Codec<AtHeight, AtHeight>('driver' in options ? options.driver.format : voteFormat)
      const decoded = codec.decodeMessage(genesisHash, bytes)
      return typeof decoded === 'string' ? undefined : decoded.message
    },
  }
}

function protocolDriver(options: OrderingFromQuorumOptions): (host: ChannelHost) => QuorumDriver {
  if (typeof options.join !== 'function') throw violation('well-formed', 'orderingFromQuorum needs `steps` and `join`')
  const steps = [...options.steps]
  const wrong = steps.find((step) => !STEP_NAME.test(step) || step === PROPOSAL || step === DECISION)
  if (wrong !== undefined)
    throw violation(
      'well-formed',
      `'${wrong}' cannot be a step: use up to ${MAX_STEP_BYTES} letters, digits, _ and -, other than ${PROPOSAL} and ${DECISION}`,
    )
  return (channelHost) => {
    const { channel, environment } = channelHost
    const deps: ProtocolAgreementDeps = {
      steps,
      join: (host) => options.join(host),
      halt: (error) => channelHost.halt(error),
      environment: { random: environment.random, logger: environment.logger.child({ subsystem: 'consensus', channel }) },
    }
    const driver: QuorumDriver<VotingMessage, VotingRecord> = {
      format: voteFormat,
      folder: CONSENSUS_FOLDER,
      subsystem: 'consensus',
      status: { steps },
      open: (host) => new ProtocolAgreement(host, deps),
    }
    return driver as unknown as QuorumDriver
  }
}
