import { HeddleError } from '@heddle/api'
import type { EnvelopeView } from '@heddle/api/ledger'
import type { Ordered } from '@heddle/api/ordering-service'
import { OrderError } from '@heddle/api/ordering-service'
import { TransportError } from '@heddle/api/transport'
import type { Clock, Timer } from '@heddle/api/utilities'
import { messageOf } from '@heddle/api/utilities'
import { NOT_REACHED } from '@heddle/client/internal/gateway/errors'
import type { BroadcastEndpoint, ConsenterNodes } from './broadcast-endpoint.ts'
import { isOutdated } from './broadcast-endpoint.ts'
import { LAST_ANSWERS_TIMEOUT_MS, MAX_UNANSWERED_BYTES, MIN_UNANSWERED_ENVELOPE_BYTES } from './limits.ts'

/** The orderers of a BFT channel under one channel config. */
export interface QuorumTarget {
  /** The orderers that can be called. Those that are not consenters are ignored. */
  readonly orderers: readonly BroadcastEndpoint[]
  readonly consenters: ConsenterNodes
  /** A refusal by an orderer with an older config is not final. */
  readonly configSequence: number
}

/**
 * Sends each envelope to all consenters of one BFT channel, and combines their answers so that f liars cannot forge one.
 *
 * - Ordered: f+1 consenters name the same block. Fabric's gateway waits for a quorum (internal/pkg/gateway/submit.go),
 *   because its orderers answer when they have queued the envelope. Heddle's answer when it is in a durable block that a
 *   quorum has signed, so one honest answer proves it.
 * - Refused, or in maintenance: a quorum says so. One honest refusal is not enough, since the others may judge an expiry
 *   or a config change differently and order the envelope. A missed deadline does not count here: if one consenter got the envelope
 *   in time, the others take it from that one without reading their clocks.
 * - Not ordered: every consenter that was called has declined the envelope. It counts as refused if f+1 refused it.
 * - Unknown: anything else, because a consenter that is silent or alone in reporting success may be honest.
 *
 * No answer can stop a faulty consenter from submitting the signed envelope again later, as any recipient could.
 */
export class QuorumBroadcaster {
  private readonly clock: Clock
  /** By orderer, the size of the envelopes that it has not answered although their outcome has been reported. */
  private readonly unansweredBytes = new Map<string, number>()

  constructor(clock: Clock) {
    this.clock = clock
  }

  /** Returns an endpoint that stands for all consenters. Its errors have the duties that those of one honest orderer have. */
  endpoint(target: QuorumTarget): BroadcastEndpoint {
    const broadcast: BroadcastEndpoint['broadcast'] = (envelope, signal, _, height) =>
      this.broadcast(target, envelope, signal, height)
    return { node: 'consenters', mspId: '', alive: true, broadcast }
  }

  private broadcast(
    target: QuorumTarget,
    envelope: EnvelopeView,
    signal: AbortSignal | undefined,
    height?: number,
  ): Promise<Ordered> {
    const { consenters } = target
    // Open requests are not aborted, which would cost every transaction. A silent consenter is skipped instead.
    const called = target.orderers.filter(
      ({ node }) => consenters.names.has(node) && (this.unansweredBytes.get(node) ?? 0) < MAX_UNANSWERED_BYTES,
    )
    const bytes = Math.max(MIN_UNANSWERED_ENVELOPE_BYTES, envelope.bytes.length)
    const pending = new Set(called.map(({ node }) => node))
    const answers = new Answers(target)
    return new Promise((resolve, reject) => {
      let isSettled = false
      let timer: Timer | undefined
      const settle = (outcome: Ordered | Error): void => {
        isSettled = true
        timer?.cancel()
        for (const node of pending) this.addUnanswered(node, bytes)
        if (outcome instanceof Error) reject(outcome)
        else resolve(outcome)
      }
      const giveUp = (): void => settle(answers.failure(pending))
      const answered = (node: string, record: () => Ordered | undefined): void => {
        if (isSettled) {
          this.addUnanswered(node, -bytes)
          return
        }
        pending.delete(node)
        const ordered = record()
        if (ordered !== undefined) settle(ordered)
        else if (pending.size === 0 || answers.isRejectedByQuorum) giveUp()
        // The remaining consenters could all be faulty and never answer.
        else if (pending.size <= consenters.faults) timer ??= this.clock.setTimer(LAST_ANSWERS_TIMEOUT_MS, giveUp, true)
      }
      if (called.length === 0) giveUp()
      for (const orderer of called) {
        const { node } = orderer
        orderer.broadcast(envelope, signal, undefined, height).then(
          (ordered) => answered(node, () => answers.addSuccess(node, ordered)),
          (error: unknown) => answered(node, () => answers.addFailure(node, error)),
        )
      }
    })
  }

  private addUnanswered(node: string, bytes: number): void {
    this.unansweredBytes.set(node, (this.unansweredBytes.get(node) ?? 0) + bytes)
  }
}

/** The answers of distinct consenters to one envelope. */
class Answers {
  private readonly target: QuorumTarget
  private readonly successes: { readonly node: string; readonly blockNumber: number }[] = []
  private readonly failures: { readonly node: string; readonly error: unknown }[] = []
  private readonly refusals: HeddleError[] = []
  private inMaintenance = 0
  private isUncertain = false

  constructor(target: QuorumTarget) {
    this.target = target
  }

  get isRejectedByQuorum(): boolean {
    const binding = this.refusals.filter(({ code }) => code !== 'ORDER_DEADLINE_PASSED')
    return binding.length + this.inMaintenance >= this.target.consenters.quorum
  }

  /** Returns the answer once f+1 consenters have given it. */
  addSuccess(node: string, { blockNumber }: Ordered): Ordered | undefined {
    this.isUncertain = true
    this.successes.push({ node, blockNumber })
    const agreeing = this.successes.filter((each) => each.blockNumber === blockNumber)
    return agreeing.length > this.target.consenters.faults ? { blockNumber } : undefined
  }

  addFailure(node: string, error: unknown): undefined {
    this.failures.push({ node, error })
    if (!(error instanceof HeddleError) || error.duty === 'ask-status') this.isUncertain = true
    else if (error.code === 'ORDER_MAINTENANCE') this.inMaintenance++
    else if (error.duty === 'fix-input' && !isOutdated(error, this.target.configSequence)) this.refusals.push(error)
  }

  /** Returns the error for an envelope that is not known to be ordered. */
  failure(silent: ReadonlySet<string>): Error {
    const { faults } = this.target.consenters
    const answers = [
      ...this.successes.map(({ node, blockNumber }) => `${node}: ordered in block ${blockNumber}`),
      ...this.failures.map(({ node, error }) => `${node}: ${messageOf(error)}`),
      // After a quorum's refusal, nobody has waited for the rest.
      ...(this.isRejectedByQuorum ? [] : [...silent].map((node) => `${node}: no answer`)),
    ]
    const summary = answers.join('; ') || 'none is running'
    const isUnknown = !this.isRejectedByQuorum && (this.isUncertain || silent.size > 0)
    // A client leaves a peer that reaches no orderer. A consenter can feign that, so one of those that seem unreachable must be honest.
    const isUnreached = ({ error }: { error: unknown }): boolean => error instanceof HeddleError && NOT_REACHED.test(error.code)
    if (this.successes.length === 0 && this.failures.length > faults && this.failures.every(isUnreached)) {
      const code = isUnknown ? 'TRANSPORT_CLOSED' : 'TRANSPORT_UNREACHABLE'
      return new TransportError(code, `no consenter was reached (${summary})`, { answers })
    }
    if (isUnknown) return new OrderError('ORDER_OUTCOME_UNKNOWN', `too few consenters agree (${summary})`, { answers })
    if (this.refusals.length > faults) return mostFrequent(this.refusals)
    const code = this.inMaintenance > faults ? 'ORDER_MAINTENANCE' : 'ORDER_UNAVAILABLE'
    return new OrderError(code, `no consenter accepted the envelope (${summary})`, { answers })
  }
}

/** Prefers the reason that most consenters give, since a liar may have made up its own. */
function mostFrequent(errors: readonly HeddleError[]): HeddleError {
  const votes = ({ code, message }: HeddleError): number =>
    errors.filter((each) => each.code === code).length +
    errors.filter((each) => each.code === code && each.message === message).length
  return errors.reduce((best, each) => (votes(each) > votes(best) ? each : best))
}
