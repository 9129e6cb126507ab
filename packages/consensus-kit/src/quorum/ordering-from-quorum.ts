import { findConsenter } from '@heddle/api/internal/channel/consenters'
import type { Consenter } from '@heddle/api/ordering-service'
import { resolveBatching } from '../batching/batch-pacer.ts'
import { CONSENSUS_FOLDER } from '../epoch-folder.ts'
import { violation } from '../violation.ts'
import { checkConfig } from './config-rules.ts'
import { DECISION, PROPOSAL, STEP_NAME } from './format/fields.ts'
import { quorumWire } from './format/quorum-wire.ts'
import type { FormerRecord } from './format/records.ts'
import { MAX_STEP_BYTES } from './limits.ts'
import { type BftOptions, resolveTimeouts } from './options.ts'
import { QuorumOrdering, type QuorumPlugin } from './ordering/quorum-ordering.ts'
import { DetachedConsenter, type DetachedSeat } from './protocol/detached-consenter.ts'
import type { QuorumHost, QuorumProtocol } from './protocol/ports.ts'

/** Options of `orderingFromQuorum`. The timeouts are only checked here: a channel gets its own from `bftMetadata`. */
export interface OrderingFromQuorumOptions<Step extends string = string, State = unknown> extends BftOptions {
  /**
   * The kinds of vote that the protocol has besides its proposal, such as `['prevote', 'precommit']`. A name has at most 32 letters, digits,
   * `_` and `-`, and is neither `proposal` nor `decision`.
   */
  readonly steps: readonly Step[]
  /** Creates the protocol for one height. It must not call the host before `start`. */
  join(host: QuorumHost<Step, State>): QuorumProtocol<Step>
  /**
   * Only for a plugin that had a `driver` in release 0.4: the folder of its vote logs, which it must keep listing in `nodeFolders`, and a
   * reader of the records that it wrote there. The host then goes on with those logs, and so forgets no vote.
   */
  readonly formerLog?: { readonly folder: string; readonly read: (record: Uint8Array) => FormerRecord<Step, State> }
}

/** The consenter from `orderingFromQuorum`. A plugin that wraps it must keep these members, or it cannot be fuzzed. */
export interface QuorumConsenter extends Consenter {
  readonly steps: readonly string[]
  /** Creates the protocol and its host for one height, without a node around them. Only the fuzzer calls it. */
  detach(seat: DetachedSeat): DetachedConsenter
}

/**
 * Creates the consenter of a Byzantine-fault-tolerant ordering plugin from a protocol that agrees on one block at a time. The protocol
 * owns its rounds, its voting rule and its locks. The host pools and spreads envelopes, detects censorship, builds and validates proposals,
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
): QuorumConsenter {
  const timeouts = resolveTimeouts(options)
  if (typeof options.join !== 'function') throw violation('well-formed', 'orderingFromQuorum needs `steps` and `join`')
  const steps = [...options.steps]
  const wrong = steps.find((step) => !STEP_NAME.test(step) || step === PROPOSAL || step === DECISION)
  if (wrong !== undefined)
    throw violation(
      'well-formed',
      `'${wrong}' cannot be a step: use up to ${MAX_STEP_BYTES} letters, digits, _ and -, other than ${PROPOSAL} and ${DECISION}`,
    )
  const plugin: QuorumPlugin = {
    steps,
    join: (host) => options.join(host as QuorumHost<Step, State>),
    batching: resolveBatching(options),
    folder: options.formerLog?.folder ?? CONSENSUS_FOLDER,
    readFormer: options.formerLog?.read,
  }
  return {
    steps,
    detach: (seat) => new DetachedConsenter(plugin, timeouts, seat),
    faultModels: ['byzantine'],
    async start() {},
    async stop() {},
    join: (host) => new QuorumOrdering(host, plugin),
    validateMetadata: checkConfig,
    isConsenter: (config, identity) => findConsenter(config, identity) !== undefined,
    decodeMessage: quorumWire.decode,
  }
}
