import { HeddleError } from '@heddle/api'
import type { ChaincodeResponse } from '@heddle/api/chaincode-runtime'
import { Deadlines, within } from '@heddle/api/internal/concurrency/deadlines'
import { decodeChaincodeAction, decodeProposalResponsePayload } from '@heddle/api/internal/model/hot-codec'
import { costExcess, MIN_COSTLY_BYTES, payloadCost } from '@heddle/api/internal/model/transaction-cost'
import { decoded, encodeTransactionPayload } from '@heddle/api/model'
import type { ErrorData } from '@heddle/api/utilities'
import type { PreparedTransaction, ProposalCall } from '@heddle/client/internal/gateway/connection'
import { EndorseError, EvaluateError } from '@heddle/client/internal/gateway/errors'
import { checkSubmittable } from '@heddle/client/internal/gateway/prepared-transaction'
import { type ParsedProposal, parseProposalParts } from '../endorse/proposal.ts'
import type { HeldProposal } from '../extension-points/conflict-avoidance.ts'
import type { Step } from '../extension-points/step-recorder.ts'
import type { DirectoryPeer, EndorserEndpoint } from '../node/directory.ts'
import { farBehindAmong } from '../node/far-behind.ts'
import type { PeerChannel } from '../node/peer/peer-channel.ts'
import { CandidateSelector } from './candidate-selector.ts'
import { EndorsementCollector } from './endorsement-collector.ts'
import { type EndorsementDifference, endorsementDifference } from './endorsement-difference.ts'
import { disagreementError, heightMismatchError, rejectedBy, unsettledError } from './endorsement-failures.ts'
import { type Collected, EndorsementPlanner } from './endorsement-planner.ts'
import type { Endorsed } from './endorser-outcome.ts'
import { evaluateAtAny } from './evaluation.ts'
import { HeightBarrier } from './height-barrier.ts'
import { MAX_ENDORSE_ROUNDS, SLOW_ENDORSER_MS } from './limits.ts'

/** A reported height that the lagging peers did not reach in time. */
interface UnreachedHeight {
  readonly height: number
  readonly behind: readonly EndorserEndpoint[]
}

/** Evaluates and endorses proposals on one channel. It compares the endorsers' results, and retries if one of them was behind. */
export class EndorsementCoordinator {
  private readonly mspId: string
  private readonly candidates: CandidateSelector
  private readonly endorsers: () => readonly EndorserEndpoint[]
  private readonly planner: EndorsementPlanner
  private readonly otherChannels: () => ReadonlyMap<string, readonly EndorserEndpoint[]>
  private barrier: HeightBarrier | undefined
  private slowEndorsers: Deadlines | undefined
  /**
   * The peers whose reported height others failed to reach. A peer that lies about its height must not delay every
   * rejected proposal.
   */
  private distrusted: WeakMap<EndorserEndpoint, UnreachedHeight> | undefined

  /**
   * @param mspId the client's organization, whose peers are called first
   * @param stopped returns the channel's peers that are stopped
   * @param otherChannels returns the endorsers of every other channel
   */
  constructor(
    mspId: string,
    endorsers: () => readonly EndorserEndpoint[],
    stopped: () => readonly DirectoryPeer[],
    otherChannels: () => ReadonlyMap<string, readonly EndorserEndpoint[]>,
  ) {
    this.mspId = mspId
    this.candidates = new CandidateSelector(mspId)
    this.endorsers = endorsers
    this.planner = new EndorsementPlanner(mspId, this.candidates, endorsers, stopped)
    this.otherChannels = otherChannels
  }

  /** @throws EvaluateError */
  async evaluate(peer: PeerChannel, call: ProposalCall, signal: AbortSignal | undefined, step: Step): Promise<ChaincodeResponse> {
    const proposal = parse(
      peer,
      call,
      signal,
      (message, data, cause) => new EvaluateError('EVALUATE_REFUSED', message, data, { cause }),
    )
    const hasTransient = proposal.hasTransient
    const endorsers = hasTransient ? peer.privateData.trust.endorsers(this.endorsers()) : this.endorsers()
    const candidates = this.candidates.of(peer.config.membership, endorsers, hasTransient)
    return evaluateAtAny({ peer, call, proposal, candidates, mspId: this.mspId, step })
  }

  /** @throws EndorseError */
  async endorse(
    peer: PeerChannel,
    call: ProposalCall,
    signal: AbortSignal | undefined,
    step: Step,
  ): Promise<PreparedTransaction> {
    const proposal = parse(
      peer,
      call,
      signal,
      (message, data, cause) => new EndorseError('ENDORSE_REFUSED', message, { ...data, stage: 'first' }, { cause }),
    )
    const { notYetMember } = peer
    // This peer would plan with the policies from before its organization joined.
    if (notYetMember !== undefined)
      throw new EndorseError(
        'ENDORSE_UNAVAILABLE',
        notYetMember.message,
        { transactionId: call.transactionId, details: [] },
        { cause: notYetMember },
      )
    const hold = peer.conflicts.hold(call, proposal, signal, step)
    try {
      const transaction = prepared(proposal, await this.agree(peer, call, proposal, hold, step))
      checkSubmittable(call, transaction, peer)
      checkCost(peer, call, transaction)
      hold?.endorsed(transaction.payload)
      return transaction
    } catch (error) {
      hold?.release()
      throw error
    }
  }

  /** Collects endorsements until they have the same results. */
  private async agree(
    peer: PeerChannel,
    call: ProposalCall,
    proposal: ParsedProposal,
    hold: HeldProposal | undefined,
    step: Step,
  ): Promise<readonly Endorsed[]> {
    let endorsers = this.endorsers()
    let lag = this.lag(endorsers)
    const { clock } = peer.environment
    this.barrier ??= new HeightBarrier(clock, this.otherChannels)
    this.slowEndorsers ??= new Deadlines(clock, SLOW_ENDORSER_MS)
    const { barrier, slowEndorsers: deadlines } = this
    const onReplaced = (mspId: string): void => this.candidates.avoid(mspId, clock)
    let disagreeingSince: number | undefined
    let otherChannelHeights = ''
    let mayWait = true
    /** Peers that are far behind. The gateway does not wait for them while others can replace them. */
    const skipped: EndorserEndpoint[] = []
    const skipFarBehind = (endpoints: readonly EndorserEndpoint[]): boolean => {
      const isFarBehind = farBehindAmong(this.endorsers())
      const far = endpoints.filter((each) => !skipped.includes(each) && isFarBehind(each))
      skipped.push(...far)
      return far.length > 0
    }
    const collector = new EndorsementCollector(proposal, { mspId: this.mspId, deadlines, onReplaced, step })
    for (let round = 1; ; round++, endorsers = this.endorsers()) {
      const { committed } = peer
      collector.startRound(committed)
      let collected: Collected
      try {
        collected = await this.planner.collect(peer, call, collector, endorsers)
      } catch (error) {
        // A lagging peer rejected the proposal, but the client may depend on a block that it lacks. Retry once it has
        // caught up.
        const behind = mayWait && lag !== undefined ? rejectedBy(lag.peers, error) : []
        if (behind.length === 0) throw error
        if (skipFarBehind(behind)) continue
        mayWait = false
        await this.reach(barrier, call, behind, lag!.height)
        continue
      }
      const { candidate, response } = collected.first
      if (hold !== undefined && (await hold.isOutdatedAfterWait(candidate.endpoint, response.payload, committed))) {
        // The endorsers are not to blame for the time so far, and may lack the block that ended the wait.
        round = 0
        disagreeingSince = undefined
        mayWait = true
        lag = this.lag(this.endorsers())
        continue
      }
      // The plan came from the first simulation, so its results must match even if its endorsement is not needed.
      const endorsed =
        collected.endorsed[0] === collected.first ? collected.endorsed : [...new Set([collected.first, ...collected.endorsed])]
      const difference = disagreement(endorsed)
      if (difference === undefined) return collected.endorsed
      const endpoints = endorsed.map(({ candidate }) => candidate.endpoint)
      if (skipFarBehind(endpoints)) continue
      const sawOtherState = difference.kind === 'version' || difference.kind === 'range'
      const isWorthRetrying = async (): Promise<boolean> => {
        // A peer that is committing a block may have read its writes while still reporting the previous height.
        await barrier.settle(endpoints, () =>
          sawOtherState ? unsettledError(call, endpoints) : disagreementError(call, endorsed, difference),
        )
        if (round >= MAX_ENDORSE_ROUNDS) return false
        // Rich queries and history reads record no versions, so any height difference is enough to justify a retry.
        const wereAtSameHeight =
          (round > 1 || lag === undefined) && endpoints.every(({ height = committed }) => height === committed)
        // One peer had committed a block that another had not. Wait for it and retry with the same proposal.
        if (sawOtherState || !wereAtSameHeight) {
          await this.reach(barrier, call, endpoints, Math.max(...endpoints.map(({ height = 0 }) => height)))
          return true
        }
        const before = otherChannelHeights
        otherChannelHeights = await barrier.otherChannelHeights(endpoints, (channel, peers) =>
          heightMismatchError(call, channel, peers),
        )
        return otherChannelHeights !== before
      }
      // A peer can pretend to be behind for as long as it likes, so after a short time the gateway tries to do without it.
      disagreeingSince ??= clock.monotonic()
      const retry = isWorthRetrying()
      const shouldRetry = await within(
        deadlines,
        undefined,
        () => retry,
        () => new Error('overdue'),
      ).catch(() => undefined)
      const isOverdue = shouldRetry === undefined || clock.monotonic() - disagreeingSince >= SLOW_ENDORSER_MS
      if (shouldRetry && !isOverdue) continue
      const agreeing = await collected.replaceDisagreeing()
      if (agreeing !== undefined) {
        const replaced = endpoints.filter(({ mspId }) => !agreeing.some(({ candidate }) => candidate.endpoint.mspId === mspId))
        if (isOverdue || round > 1) for (const { mspId } of replaced) onReplaced(mspId)
        return agreeing
      }
      if (!(await retry)) throw disagreementError(call, endorsed, difference)
    }
  }

  /**
   * Waits until the endorsers reach a height.
   *
   * @throws EndorseError on timeout
   */
  private async reach(
    barrier: HeightBarrier,
    { transactionId }: ProposalCall,
    endpoints: readonly EndorserEndpoint[],
    height: number,
  ): Promise<void> {
    const late = () => {
      const behind = endpoints.filter((endpoint) => (endpoint.height ?? 0) < height)
      this.distrusted ??= new WeakMap()
      for (const endpoint of this.endorsers())
        if ((endpoint.height ?? 0) >= height) this.distrusted.set(endpoint, { height, behind })
      const details = behind.map(({ node, mspId }) => ({ node, mspId, message: `has not committed block ${height - 1}` }))
      const message = `${behind.map(({ node }) => node).join()}: timed out catching up`
      return new EndorseError('ENDORSE_UNAVAILABLE', message, { transactionId, details })
    }
    await barrier.reach(endpoints, height, late)
  }

  /** Returns the greatest credible height and the endorsers below it, or undefined if none is behind. */
  private lag(
    endpoints: readonly EndorserEndpoint[],
  ): { readonly height: number; readonly peers: readonly EndorserEndpoint[] } | undefined {
    let height = 0
    let least = Number.POSITIVE_INFINITY
    for (const endpoint of endpoints) {
      const known = endpoint.height
      if (known === undefined) continue
      least = Math.min(least, known)
      if (known > height && !this.isDistrusted(endpoint)) height = known
    }
    if (least >= height) return undefined
    return { height, peers: endpoints.filter((endpoint) => endpoint.height !== undefined && endpoint.height < height) }
  }

  /** A peer's height is distrusted until one of the peers that failed to reach it does so. */
  private isDistrusted(endpoint: EndorserEndpoint): boolean {
    const unreached = this.distrusted?.get(endpoint)
    return unreached?.behind.every((each) => (each.height ?? 0) < unreached.height) ?? false
  }
}

/** Decodes a proposal once for all peers in this process. A malformed proposal is reported as the calling step's error. */
function parse(
  { node, mspId }: PeerChannel,
  call: ProposalCall,
  signal: AbortSignal | undefined,
  refused: (message: string, data: ErrorData, cause: HeddleError) => HeddleError,
): ParsedProposal {
  try {
    const proposal = parseProposalParts(call.proposalBytes, call.signature)
    proposal.call = call.cancellation ?? (signal && { signal })
    return proposal
  } catch (error) {
    if (!(error instanceof HeddleError)) throw error
    const { code, message } = error
    throw refused(
      message,
      { transactionId: call.transactionId.slice(0, 100), code, details: [{ node, mspId, code, message }] },
      error,
    )
  }
}

function prepared(proposal: ParsedProposal, endorsed: readonly Endorsed[]): PreparedTransaction {
  const { response } = endorsed[0]!
  // An endorser also sends the chaincode's response outside the payload, where no signature covers it and nothing compares it.
  const signed = decoded(() => decodeChaincodeAction(decodeProposalResponsePayload(response.payload).extension).response)
  return {
    payload: encodeTransactionPayload(
      proposal,
      response.payload,
      endorsed.map((each) => each.response.endorsement!),
    ),
    response: signed ?? { status: 0, message: '', payload: new Uint8Array() },
    endorsers: endorsed.map(({ candidate }) => candidate.endpoint.mspId),
  }
}

/** Each endorser has checked the cost with its own endorsement only. */
function checkCost(
  { node, mspId, config }: PeerChannel,
  { transactionId }: ProposalCall,
  { payload }: PreparedTransaction,
): void {
  const excess =
    payload.length < MIN_COSTLY_BYTES ? undefined : costExcess(payloadCost(payload, config.maxSignatureBytes), config)
  if (excess === undefined) return
  const { message, data } = excess
  const code = 'ENDORSER_RESULT_TOO_COSTLY'
  throw new EndorseError('ENDORSE_REFUSED', message, { ...data, transactionId, code, details: [{ node, mspId, code, message }] })
}

function disagreement(endorsed: readonly Endorsed[]): EndorsementDifference | undefined {
  const first = endorsed[0]!.response.payload
  for (let i = 1; i < endorsed.length; i++) {
    const other = endorsed[i]!.response.payload
    if (Buffer.compare(first, other) !== 0) return endorsementDifference(first, other)
  }
  return undefined
}
