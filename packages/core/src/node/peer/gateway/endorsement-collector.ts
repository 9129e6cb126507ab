import type { ParsedProposal } from '../../../flow/endorse/proposal.ts'
import type { EndorserEndpoint } from '../../directory.ts'
import { NodeError } from '../../errors.ts'
import type { Candidate } from './endorsement-plan.ts'
import { ChaincodeResponseError, canFailOver, type Endorsed, type Failed, isSuccess } from './endorser-outcome.ts'

/** Chooses the endorsers to use from those that have not failed, or returns undefined if they are not enough. */
export type Choice = (usable: readonly Candidate[], failures: readonly Failed[]) => readonly Candidate[] | undefined

/** The endorsements of the chosen peers or, if no choice was left, the failures of the peers that had been chosen. */
export type Gathered =
  | { readonly endorsed: readonly Endorsed[] }
  | { readonly endorsed?: undefined; readonly failures: readonly Failed[] }

/**
 * Collects the endorsements of one proposal. Each peer is called at most once per round, and its outcome counts only if a plan chooses it.
 * A peer can therefore be called before the plan is known: if it is not needed, its refusal or its delay has no effect.
 */
export class EndorsementCollector {
  readonly proposal: ParsedProposal
  private readonly calls = new Map<EndorserEndpoint, EndorserCall>()
  private height = 0

  constructor(proposal: ParsedProposal) {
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
      call = new EndorserCall(candidate, this.proposal, this.height)
      this.calls.set(candidate.endpoint, call)
    }
    return call
  }

  /** Calls the chosen peers concurrently, and chooses again without those that failed until all chosen peers have endorsed. */
  async gather(candidates: readonly Candidate[], choose: Choice): Promise<Gathered> {
    // In order of choice, so that error messages do not depend on timing.
    const chosenSoFar = new Set<EndorserCall>()
    for (;;) {
      const failures = failuresOf([...chosenSoFar])
      const calls = choose(stillUsable(candidates, failures, []), failures)?.map((candidate) => this.start(candidate))
      for (const call of calls ?? []) {
        chosenSoFar.add(call)
        if (call.outcome === undefined) await call.answered
      }
      const outcomes = calls?.map(({ outcome }) => outcome!)
      if (outcomes?.every((outcome) => 'response' in outcome)) return { endorsed: outcomes }
      if (calls === undefined) {
        // As a last resort, wait for the unresponsive peers, if they would be enough.
        const late = [...chosenSoFar].filter(({ isFinished }) => !isFinished)
        const finished = failuresOf([...chosenSoFar].filter(({ isFinished }) => isFinished))
        if (late.length === 0 || choose(stillUsable(candidates, finished, late), finished) === undefined) return { failures }
        await Promise.race(late.map((call) => call.finished))
      }
    }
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
  /** Resolves when there is an outcome. */
  readonly answered: Promise<void>
  /** Resolves when the outcome is final. */
  readonly finished: Promise<void>

  constructor(candidate: Candidate, proposal: ParsedProposal, height: number) {
    const { promise, resolve } = Promise.withResolvers<void>()
    const { node } = candidate.endpoint
    const onUnresponsive = (): void => {
      this.outcome ??= { candidate, error: new NodeError('NODE_STOPPED', `peer ${node} is unresponsive`, { node }) }
      resolve()
    }
    const finish = (outcome: Endorsed | Failed): void => {
      this.outcome = outcome
      this.isFinished = true
      resolve()
    }
    this.candidate = candidate
    this.answered = promise
    this.finished = candidate.endpoint.endorse(proposal, false, height, onUnresponsive).then(
      (response) =>
        finish(
          response.endorsement !== undefined && isSuccess(response.response)
            ? { candidate, response }
            : { candidate, error: new ChaincodeResponseError(response.response) },
        ),
      (error: unknown) => finish({ candidate, error }),
    )
  }
}

function failuresOf(calls: readonly EndorserCall[]): readonly Failed[] {
  return calls.flatMap(({ outcome }) => (outcome !== undefined && 'error' in outcome ? [outcome] : []))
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
): readonly Candidate[] {
  if (failures.length === 0) return candidates
  const isRuledOut = (endpoint: EndorserEndpoint, { candidate: { endpoint: failed }, error }: Failed): boolean => {
    if (endpoint === failed) return true
    if (endpoint.mspId !== failed.mspId || canFailOver(error)) return false
    const isLate = endpoint.isUnresponsive === true || late.some(({ candidate }) => candidate.endpoint === endpoint)
    return isLate || (endpoint.height ?? Number.POSITIVE_INFINITY) < (failed.height ?? 0)
  }
  return candidates.filter(({ endpoint }) => !failures.some((failure) => isRuledOut(endpoint, failure)))
}
