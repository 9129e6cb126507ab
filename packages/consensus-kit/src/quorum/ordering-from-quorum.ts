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
import type { ChainHost, QuorumHost, QuorumProtocol } from './protocol/ports.ts'

/** Options of `orderingFromQuorum`. The timeouts are only checked here: a channel gets its own from `bftMetadata`. */
export interface OrderingFromQuorumOptions<Step extends string = string, State = unknown> extends BftOptions {
  /**
   * The kinds of vote that the protocol has besides its proposal, such as `['prevote', 'precommit']`. A name has at most 32 letters, digits,
   * `_` and `-`, and is neither `proposal` nor `decision`.
   */
  readonly steps: readonly Step[]
  /** Creates the protocol for one height. It must not call the host before `start`. */
  join(host: QuorumHost<Step, State>): QuorumProtocol<Step>
  readonly chained?: false
  /**
   * The k of a protocol that needs kf + 1 consenters to tolerate f faulty ones, such as 5 for Minimmit. It sets `host.faults`, and the number
   * of consenters that the fuzzer and the simulator corrupt. `host.quorum` stays the number of signatures that peers require. Default: 3.
   */
  readonly consentersPerFault?: number
  /**
   * Only for a plugin that had a `driver` in release 0.4: the folder of its vote logs, which it must keep listing in `nodeFolders`, and a
   * reader of the records that it wrote there. The host then goes on with those logs, and so forgets no vote.
   */
  readonly formerLog?: { readonly folder: string; readonly read: (record: Uint8Array) => FormerRecord<Step, State> }
}

/** Options of `orderingFromQuorum` for a protocol whose proposals extend values that are not final yet. */
export interface ChainedOrderingOptions<Step extends string = string, State = unknown>
  extends Omit<OrderingFromQuorumOptions<Step, State>, 'chained' | 'join' | 'formerLog'> {
  readonly chained: true
  /** Creates the protocol for one span of blocks. It must not call the host before `start`. */
  join(host: ChainHost<Step, State>): QuorumProtocol<Step>
}

/** The consenter from `orderingFromQuorum`. A plugin that wraps it must keep these members, or it cannot be fuzzed. */
export interface QuorumConsenter extends Consenter {
  readonly steps: readonly string[]
  readonly isChained: boolean
  readonly consentersPerFault: number
  /** Creates one instance of the protocol and its host, without a node around them. Only the fuzzer calls it. */
  detach(seat: DetachedSeat): DetachedConsenter
}

/**
 * Creates the consenter of a Byzantine-fault-tolerant ordering plugin from a protocol that agrees on one block at a time, or on a chain.
 * The protocol owns its rounds, its voting rule and its locks. The host pools and spreads envelopes, detects censorship, builds and validates proposals,
 * signs, stores, sends and counts votes, collects block signatures, fetches missing blocks and follows changes of the consenters.
 *
 * @throws BftError BFT_BAD_OPTIONS if the timeouts contradict each other
 * @throws OrderError ORDER_PROTOCOL_VIOLATION if the name of a step or `consentersPerFault` is not allowed
 *
 * @example
 * create: () => orderingFromQuorum({ steps: ['prevote', 'precommit'], join: (host) => new MyProtocol(host) })
 */
export function orderingFromQuorum<const Step extends string, State = unknown>(
  options: OrderingFromQuorumOptions<Step, State> | ChainedOrderingOptions<Step, State>,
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
  const { consentersPerFault = 3 } = options
  if (!(Number.isInteger(consentersPerFault) && consentersPerFault >= 3))
    throw violation('well-formed', `consentersPerFault is ${consentersPerFault}, and must be a whole number of at least 3`)
  const protocol = { steps, isChained: options.chained === true, consentersPerFault }
  const formerLog = options.chained ? undefined : options.formerLog
  const plugin: QuorumPlugin = {
    ...protocol,
    join: (host) => options.join(host as QuorumHost<Step, State> & ChainHost<Step, State>),
    batching: resolveBatching(options),
    folder: formerLog?.folder ?? CONSENSUS_FOLDER,
    readFormer: formerLog?.read,
  }
  return {
    ...protocol,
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
