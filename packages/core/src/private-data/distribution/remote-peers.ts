import { Deadlines, within } from '@heddle/api/internal/concurrency/deadlines'
import { defaultDecodeLimits } from '@heddle/api/model'
import type { Environment } from '@heddle/api/utilities'
import { NodeError } from '../../node/errors.ts'
import { PrivateDataError } from './errors.ts'
import { AVOID_PEER_MS, MAX_BATCH_SETS, RECONCILE_TIMEOUT_MS } from './limits.ts'
import { type Answer, OFFER, PULL, type ReferenceInput, Request, Response, Status } from './protocol.ts'

/** A peer that may have joined the channel. */
export interface PeerName {
  readonly node: string
  readonly mspId: string
}

export interface RemotePeersDeps {
  readonly channel: string
  readonly environment: Pick<Environment, 'clock' | 'transport'>
  readonly mspId: string
  /** Returns the peers of the network, in this process and in others. */
  readonly peers: () => readonly PeerName[]
  readonly height: () => number
  readonly timeoutMs: number
}

/** Sends offers and pulls to the other peers of a channel, and remembers which of them failed. */
export class RemotePeers {
  private readonly deadlines: Deadlines
  private readonly reconcileDeadlines: Deadlines
  private readonly failures = new Map<string, { readonly at: number; readonly timedOut: boolean }>()
  /** The most write sets in a request of reconciliation, for each peer with which one has timed out. */
  private readonly reconcileSets = new Map<string, number>()
  private readonly stopping = new AbortController()
  private turn = 0

  constructor(private readonly deps: RemotePeersDeps) {
    this.deadlines = new Deadlines(deps.environment.clock, deps.timeoutMs)
    this.reconcileDeadlines = new Deadlines(deps.environment.clock, Math.max(deps.timeoutMs, RECONCILE_TIMEOUT_MS))
  }

  /**
   * Returns the other peers of some organizations, or of all: one of each other organization first, and those that failed recently last.
   * Successive calls rotate through equal candidates to spread the load.
   */
  of(mspIds: readonly string[] | undefined): string[] {
    const { peers, mspId: own, environment } = this.deps
    const all = peers().filter(({ node, mspId }) => node !== environment.transport.self && mspIds?.includes(mspId) !== false)
    if (all.length <= 1) return all.map(({ node }) => node)
    const first = this.turn++ % all.length
    const taken = new Map([[own, 1]])
    const ranked = [...all.slice(first), ...all.slice(0, first)].map(({ node, mspId }) => {
      if (this.recentFailure(node) !== undefined) return { node, rank: all.length + 1 }
      const rank = taken.get(mspId) ?? 0
      taken.set(mspId, rank + 1)
      return { node, rank }
    })
    return ranked.sort((a, b) => a.rank - b.rank).map(({ node }) => node)
  }

  /** Whether the last request to a peer timed out a short time ago. */
  isSlow(node: string): boolean {
    return this.recentFailure(node)?.timedOut === true
  }

  /** Returns the peer's answer to each reference. */
  offer(node: string, references: readonly ReferenceInput[]): Promise<readonly Answer[]> {
    return this.call(node, this.deadlines, undefined, (signal) => this.request(node, OFFER, references, signal))
  }

  /**
   * Pulls write sets, in as many requests as they need and within one timeout. It passes on each one as it arrives, unverified, so a
   * failure does not lose the earlier ones.
   */
  pull<R extends ReferenceInput>(
    node: string,
    references: readonly R[],
    signal: AbortSignal,
    onFound: (reference: R, answer: Answer) => void,
  ): Promise<void> {
    return this.call(node, this.deadlines, signal, async (request) => {
      for (let at = 0; at < references.length; ) {
        const answers = await this.request(node, PULL, references.slice(at, at + MAX_BATCH_SETS), request)
        if (request.aborted) return
        for (const answer of answers) {
          const reference = references[at++]!
          if (answer.status === Status.OK) onFound(reference, answer)
        }
      }
    })
  }

  /**
   * Sends one pull with the longer timeout of reconciliation. Returns the answers to the first references, at least one. A response that
   * is too large for the link would time out every time, so after a timeout it asks for one write set, and for more while that is fast.
   */
  async reconcile(node: string, references: readonly ReferenceInput[], signal: AbortSignal): Promise<readonly Answer[]> {
    const { clock } = this.deps.environment
    const count = this.reconcileSets.get(node) ?? MAX_BATCH_SETS
    const start = clock.monotonic()
    const pull = (request: AbortSignal) => this.request(node, PULL, references.slice(0, count), request)
    try {
      const answers = await this.call(node, this.reconcileDeadlines, signal, pull)
      if (count < MAX_BATCH_SETS && clock.monotonic() - start < RECONCILE_TIMEOUT_MS / 4)
        this.reconcileSets.set(node, Math.min(MAX_BATCH_SETS, 2 * count))
      return answers
    } catch (error) {
      if (this.isSlow(node)) this.reconcileSets.set(node, 1)
      throw error
    }
  }

  /** Fails the offers in flight and all later ones. */
  stop(): void {
    this.stopping.abort()
  }

  private async request(node: string, service: string, references: readonly ReferenceInput[], signal: AbortSignal) {
    const { channel, environment, height } = this.deps
    const request = Request.encode({ height: height(), references })
    const response = await environment.transport.request({ to: node, service, channel }, request, signal)
    const { answers } = Response.decode(response, { ...defaultDecodeLimits, maxElements: references.length })
    if (answers.length > 0) return answers
    throw new NodeError('NODE_BAD_CALL', `${node} sent an empty response`, { node })
  }

  private async call<T>(
    node: string,
    deadlines: Deadlines,
    signal: AbortSignal | undefined,
    work: (signal: AbortSignal) => Promise<T>,
  ): Promise<T> {
    const request = new AbortController()
    let timedOut = false
    const late = (abortReason: unknown): Error => {
      timedOut = abortReason === undefined
      request.abort()
      return new PrivateDataError('PRIVATE_DATA_TIMEOUT', `${node} did not answer in time`, { node })
    }
    try {
      const result = await within(deadlines, signal ?? this.stopping.signal, () => work(request.signal), late)
      this.failures.delete(node)
      return result
    } catch (error) {
      this.failures.set(node, { at: this.deps.environment.clock.monotonic(), timedOut })
      throw error
    }
  }

  private recentFailure(node: string) {
    const failure = this.failures.get(node)
    return failure !== undefined && this.deps.environment.clock.monotonic() - failure.at < AVOID_PEER_MS ? failure : undefined
  }
}
