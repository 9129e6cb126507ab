import type { Deadline, Deadlines } from '@heddle/api/internal/concurrency/deadlines'
import type { ParsedProposal } from '../endorse/proposal.ts'
import { REFUSED, type Step } from '../extension-points/step-recorder.ts'
import type { EndorserEndpoint } from '../node/directory.ts'
import { NodeError } from '../node/errors.ts'
import type { Candidate } from './endorsement-plan.ts'
import { ChaincodeResponseError, canFailOver, type Endorsed, type Failed, isSuccess } from './endorser-outcome.ts'

/** Chooses the endorsers to use from those that have not failed, or returns undefined if they are not enough. */
export type Choice = (usable: readonly Candidate[], failures: readonly Failed[]) => readonly Candidate[] | undefined

/** The endorsements of the chosen peers or, if no choice was left, the failures of the peers that had been chosen. */
export type Gathered =
  | { readonly endorsed: readonly Endorsed[] }
  | { readonly endorsed?: undefined; readonly failures: readonly Failed[] }

/** Returns whether validation would accept one of the chosen endorsements. */
export type EndorsementCheck = (one: Endorsed, all: readonly Endorsed[]) => Promise<boolean>

export interface EndorsementCollectorDeps {
  /** The client's organization, which is trusted and always waited for. */
  readonly mspId: string
  /** The time after which a peer of another organization is overdue. */
  readonly deadlines: Deadlines
  /** Called for each organization that obstructed a proposal, once the others have sufficed without it. */
  readonly onReplaced: (mspId: string) => void
  readonly step: Step
}

/**
 * Collects the endorsements of one proposal. Each peer is called at most once per round, and its outcome counts only if a plan chooses it.
 * A peer can therefore be called before the plan is known: if it is not needed, its refusal or its delay has no effect.
 *
 * An organization that a policy does not need cannot block it. If its peer fails, is overdue or signs invalidly, other organizations are
 * tried before any more of its peers, of which it may list dozens.
 */
export class EndorsementCollector {
  readonly proposal: ParsedProposal
  private readonly calls = new Map<EndorserEndpoint, EndorserCall>()
  private readonly deps: EndorsementCollectorDeps
  private height = 0

  constructor(proposal: ParsedProposal, deps: EndorsementCollectorDeps) {
    this.deps = deps
    this.proposal = proposal
  }

  /**
   * Forgets the outcomes of the previous round. Calls in flight are kept, because a chaincode process cannot run the same transaction twice
   * at a time.
   *
   * @param height the number of blocks that the gateway's peer has committed
   */
  startRound(height: number): void {
    this.height = height
    for (const [endpoint, call] of this.calls) if (call.isFinished) this.calls.delete(endpoint)
  }

  /** Calls a peer, unless it has been called in this round. */
  start(candidate: Candidate): EndorserCall {
    let call = this.calls.get(candidate.endpoint)
    if (call === undefined) {
      call = new EndorserCall(
        candidate,
        this.proposal,
        this.height,
        this.deps.step.child('call endorser', candidate.endpoint.node),
      )
      this.calls.set(candidate.endpoint, call)
    }
    return call
  }

  /**
   * Calls the chosen peers concurrently, and chooses again without those that failed until all chosen peers have endorsed.
   *
   * @param check applied to the endorsements of other organizations, if there is an organization left that could replace them
   */
  async gather(candidates: readonly Candidate[], choose: Choice, check?: EndorsementCheck): Promise<Gathered> {
    // In order of choice, so that error messages do not depend on timing.
    let chosenSoFar: readonly EndorserCall[] = []
    // The last known height of a remote peer may be old, so only its response shows that it is behind.
    const isBehind = (endpoint: EndorserEndpoint, other: EndorserEndpoint): boolean =>
      endpoint.isHeightLive
        ? (endpoint.height ?? Number.POSITIVE_INFINITY) < (other.height ?? 0)
        : this.calls.get(endpoint)?.isFinished === true &&
          (endpoint.height ?? this.height) < Math.min(other.height ?? 0, this.height)
    for (;;) {
      const failures = failuresOf(chosenSoFar)
      if (failures.length > 0 && this.proposal.call?.signal.aborted) return { failures }
      const usable = stillUsable(candidates, failures, [], isBehind)
      const troubled = chosenSoFar.filter((call) => this.isForeign(call) && call.isTroubled)
      const without = troubled.length === 0 ? undefined : choose(withoutOrganizationsOf(troubled, usable), failures)
      const calls = (without ?? choose(usable, failures))?.map((candidate) => this.start(candidate))
      if (calls === undefined) {
        // As a last resort, wait for the unresponsive peers, if they would be enough.
        const late = chosenSoFar.filter(({ isFinished }) => !isFinished)
        const finished = failuresOf(chosenSoFar.filter(({ isFinished }) => isFinished))
        if (late.length === 0 || choose(stillUsable(candidates, finished, late, isBehind), finished) === undefined)
          return { failures }
        await Promise.race(late.map((call) => call.finished))
        continue
      }
      chosenSoFar = chosenSoFar.length === 0 ? calls : [...new Set([...chosenSoFar, ...calls])]
      await this.waitFor(calls, chosenSoFar)
      const endorsed = calls.map(({ outcome }) => outcome)
      if (!endorsed.every((outcome) => outcome !== undefined && 'response' in outcome)) continue
      if (failures.length > 0 && stillUsable(usable, failures, [], isBehind).length < usable.length) continue
      const isReplaceable =
        check !== undefined && candidates.length > calls.length && withoutOrganizationsOf(calls, candidates).length > 0
      if (isReplaceable && !(await this.areValid(calls, endorsed, check))) continue
      if (without !== undefined) for (const call of troubled) if (call.hasObstructed) this.deps.onReplaced(call.mspId)
      return { endorsed }
    }
  }

  /** Waits until each call has an outcome or is overdue. If they were overdue already, it waits for any call that is still pending. */
  private waitFor(calls: readonly EndorserCall[], all: readonly EndorserCall[]): Promise<unknown> | undefined {
    const pending = calls.filter(({ outcome }) => outcome === undefined)
    if (pending.length === 0) return undefined
    if (pending.every(({ isOverdue }) => isOverdue))
      return Promise.race(all.flatMap(({ outcome, answered }) => (outcome === undefined ? answered : [])))
    const due = pending.map((call) => (this.isForeign(call) ? call.due(this.deps.deadlines) : call.answered))
    return due.length === 1 ? due[0] : Promise.all(due)
  }

  private async areValid(
    calls: readonly EndorserCall[],
    endorsed: readonly Endorsed[],
    check: EndorsementCheck,
  ): Promise<boolean> {
    let areValid = true
    for (const [i, call] of calls.entries()) {
      if (!this.isForeign(call) || (await check(endorsed[i]!, endorsed))) continue
      call.invalidate()
      areValid = false
    }
    return areValid
  }

  private isForeign({ mspId }: EndorserCall): boolean {
    return mspId !== this.deps.mspId
  }

  /** Returns whether a peer has endorsed other results than the given ones in this round. */
  disagrees({ endpoint }: Candidate, { response }: Endorsed): boolean {
    const outcome = this.calls.get(endpoint)?.outcome
    return outcome !== undefined && 'response' in outcome && Buffer.compare(outcome.response.payload, response.payload) !== 0
  }
}

class EndorserCall {
  readonly candidate: Candidate
  /** Undefined until the peer answers or misses a heartbeat. In the second case, the answer replaces the failure if it still arrives. */
  outcome: Endorsed | Failed | undefined
  isFinished = false
  isOverdue = false
  /** Resolves when there is an outcome. */
  readonly answered: Promise<void>
  /** Resolves when the outcome is final. */
  readonly finished: Promise<void>
  private isInvalid = false
  private overdue: { readonly deadlines: Deadlines; readonly deadline: Deadline; readonly reached: Promise<void> } | undefined

  constructor(candidate: Candidate, proposal: ParsedProposal, height: number, step: Step) {
    const { promise, resolve } = Promise.withResolvers<void>()
    const { node } = candidate.endpoint
    const onUnresponsive = (): void => {
      this.outcome ??= { candidate, error: new NodeError('NODE_STOPPED', `peer ${node} is unresponsive`, { node }) }
      resolve()
    }
    const finish = (outcome: Endorsed | Failed): void => {
      this.outcome = outcome
      this.isFinished = true
      const error = 'error' in outcome ? outcome.error : undefined
      step.end(error instanceof ChaincodeResponseError ? REFUSED : error)
      this.overdue?.deadlines.cancel(this.overdue.deadline)
      resolve()
    }
    this.candidate = candidate
    this.answered = promise
    this.finished = candidate.endpoint.endorse(proposal, false, height, onUnresponsive, step.traceparent).then(
      (response) =>
        finish(
          response.endorsement !== undefined && isSuccess(response.response)
            ? { candidate, response }
            : { candidate, error: new ChaincodeResponseError(response.response) },
        ),
      (error: unknown) => finish({ candidate, error }),
    )
  }

  get mspId(): string {
    return this.candidate.endpoint.mspId
  }

  /** Whether the call has failed or is overdue. */
  get isTroubled(): boolean {
    return this.outcome === undefined ? this.isOverdue : 'error' in this.outcome
  }

  /** Whether the peer did worse than refuse promptly, as an honest one may. */
  get hasObstructed(): boolean {
    return this.isOverdue || this.isInvalid
  }

  /** Resolves when there is an outcome, or when the call is overdue, counting from the first use of this method. */
  due(deadlines: Deadlines): Promise<void> {
    if (this.overdue === undefined) {
      const { promise, resolve } = Promise.withResolvers<void>()
      const expire = (): void => {
        this.isOverdue = true
        resolve()
      }
      this.overdue = { deadlines, deadline: deadlines.set({ expire }), reached: promise }
      void this.answered.then(resolve)
    }
    return this.overdue.reached
  }

  invalidate(): void {
    const { candidate } = this
    const { node } = candidate.endpoint
    this.isInvalid = true
    this.outcome = { candidate, error: new NodeError('NODE_BAD_CALL', `the endorsement of ${node} is invalid`, { node }) }
  }
}

function withoutOrganizationsOf(calls: readonly EndorserCall[], candidates: readonly Candidate[]): readonly Candidate[] {
  return candidates.filter(({ endpoint }) => !calls.some(({ mspId }) => mspId === endpoint.mspId))
}

function failuresOf(calls: readonly EndorserCall[]): readonly Failed[] {
  return calls.map(({ outcome }) => outcome).filter((outcome) => outcome !== undefined && 'error' in outcome)
}

/**
 * Returns the candidates that have not failed. After a refusal, the other peers of the organization are still tried, as in Fabric, because
 * they may have private data that the first one lacks. That excludes peers that would delay the refusal or endorse on an older state.
 *
 * @param late the calls to unresponsive peers
 */
function stillUsable(
  candidates: readonly Candidate[],
  failures: readonly Failed[],
  late: readonly EndorserCall[],
  isBehind: (endpoint: EndorserEndpoint, other: EndorserEndpoint) => boolean,
): readonly Candidate[] {
  if (failures.length === 0) return candidates
  const isRuledOut = (endpoint: EndorserEndpoint, { candidate: { endpoint: failed }, error }: Failed): boolean => {
    if (endpoint === failed) return true
    if (endpoint.mspId !== failed.mspId || canFailOver(error)) return false
    const isLate = endpoint.isUnresponsive === true || late.some(({ candidate }) => candidate.endpoint === endpoint)
    return isLate || isBehind(endpoint, failed)
  }
  return candidates.filter(({ endpoint }) => !failures.some((failure) => isRuledOut(endpoint, failure)))
}
