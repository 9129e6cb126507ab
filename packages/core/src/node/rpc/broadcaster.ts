import { TransportError } from '../../adapters/environment/transport-errors.ts'
import { microtask } from '../../concurrency/microtask.ts'
import type { Ordered } from '../../ports/ordering-service.ts'
import type { Transport } from '../../ports/transport.ts'
import { decodeBatch, decodeOutcomes, encodeBatch, encodeOutcomes, type Outcome } from './broadcast-codec.ts'
import { MAX_BATCH_BYTES, MAX_BATCH_ENVELOPES, UNBATCHED_ENVELOPE_BYTES } from './limits.ts'

/** Serves batches of envelopes. The response is sent when every envelope of the batch has an outcome. */
export function serveEnvelopes(
  transport: Pick<Transport, 'onRequest'>,
  service: string,
  channel: string,
  broadcast: (envelope: Uint8Array) => Promise<Ordered>,
): void {
  transport.onRequest(service, channel, async (_from, message) => {
    const envelopes = decodeBatch(message)
    return new Promise<Uint8Array>((resolve) => {
      const outcomes = new Array<Outcome>(envelopes.length)
      let left = envelopes.length
      const settle = (index: number, outcome: Outcome): void => {
        outcomes[index] = outcome
        if (--left === 0) resolve(encodeOutcomes(outcomes))
      }
      for (let i = 0; i < envelopes.length; i++)
        broadcast(envelopes[i]!).then(
          (ordered) => settle(i, ordered),
          (error: unknown) => settle(i, error instanceof Error ? error : new Error(String(error))),
        )
    })
  })
}

interface PendingBroadcast {
  readonly envelope: Uint8Array
  readonly signal: AbortSignal | undefined
  readonly onUnresponsive: (() => void) | undefined
  readonly resolve: (ordered: Ordered) => void
  readonly reject: (error: unknown) => void
}

export interface BroadcasterDeps {
  readonly node: string
  readonly service: string
  readonly channel: string
  /** Returns the caller's transport while it is running. */
  readonly via: () => Transport
}

/**
 * Sends envelopes to a remote orderer. Those submitted in the same tick share one request, so many concurrent callers
 * cost little more than one, and no caller waits for a batch to fill. Each call has its own outcome.
 */
export class Broadcaster {
  private readonly deps: BroadcasterDeps
  private batch: PendingBroadcast[] = []
  private batchBytes = 0
  private scheduled = false

  constructor(deps: BroadcasterDeps) {
    this.deps = deps
  }

  /**
   * Resolves when the envelope is durably ordered. Rejects with OrderError or TransportError.
   *
   * @param onUnresponsive called if the orderer misses heartbeats; it may still respond
   */
  broadcast(envelope: Uint8Array, signal?: AbortSignal, onUnresponsive?: () => void): Promise<Ordered> {
    return new Promise((resolve, reject) => {
      if (signal?.aborted === true) return reject(this.aborted(signal))
      const waiting: PendingBroadcast = { envelope, signal, onUnresponsive, resolve, reject }
      if (envelope.length >= UNBATCHED_ENVELOPE_BYTES) {
        // Flush first to preserve the order of calls.
        this.flush()
        this.send([waiting])
        return
      }
      if (this.batch.length === MAX_BATCH_ENVELOPES || this.batchBytes + envelope.length > MAX_BATCH_BYTES) this.flush()
      this.batch.push(waiting)
      this.batchBytes += envelope.length
      if (this.scheduled) return
      this.scheduled = true
      microtask(() => {
        this.scheduled = false
        this.flush()
      })
    })
  }

  private flush(): void {
    if (this.batch.length === 0) return
    const batch = this.batch
    this.batch = []
    this.batchBytes = 0
    this.send(batch)
  }

  private send(batch: readonly PendingBroadcast[]): void {
    const { node, service, channel, via } = this.deps
    const { signal, settled } = this.combineSignals(batch)
    let request: Promise<Uint8Array>
    try {
      const message = encodeBatch(batch.map(({ envelope }) => envelope))
      request = via().request({ to: node, service, channel }, message, signal, () => {
        for (const { onUnresponsive } of batch) onUnresponsive?.()
      })
    } catch (error) {
      request = Promise.reject(error)
    }
    request.then(
      (answer) => {
        settled()
        const outcomes = decodeOutcomes(answer, batch.length, { to: node, service, channel })
        if (outcomes === undefined) {
          const error = new TransportError('TRANSPORT_HANDLER_FAILED', `${service} on ${node} sent a malformed response`)
          for (const { reject } of batch) reject(error)
          return
        }
        for (const [i, { resolve, reject }] of batch.entries()) {
          const outcome = outcomes[i]!
          if (outcome instanceof Error) reject(outcome)
          else resolve(outcome)
        }
      },
      (error) => {
        settled()
        for (const { reject } of batch) reject(error)
      },
    )
  }

  /**
   * Combines the abort signals of a batch. An aborted call rejects immediately, and the request is aborted once all
   * calls are.
   */
  private combineSignals(batch: readonly PendingBroadcast[]): { readonly signal: AbortSignal | undefined; settled(): void } {
    const only = batch.length === 1 ? batch[0]! : undefined
    if (only !== undefined) return { signal: only.signal, settled: () => {} }
    const withoutSignal = batch.filter(({ signal }) => signal === undefined).length
    if (withoutSignal === batch.length) return { signal: undefined, settled: () => {} }
    const all = new AbortController()
    let left = batch.length
    const cleanups: (() => void)[] = []
    for (const { signal, reject } of batch) {
      if (signal === undefined) continue
      const onAbort = (): void => {
        reject(this.aborted(signal))
        if (--left === 0) all.abort(signal.reason)
      }
      if (signal.aborted) onAbort()
      else {
        signal.addEventListener('abort', onAbort, { once: true })
        cleanups.push(() => signal.removeEventListener('abort', onAbort))
      }
    }
    return {
      signal: all.signal,
      settled: () => {
        for (const end of cleanups) end()
      },
    }
  }

  private aborted(signal: AbortSignal): TransportError {
    const { node: to, service, channel } = this.deps
    const data = { to, service, channel }
    return new TransportError('TRANSPORT_ABORTED', `${service} on ${to} was aborted`, data, { cause: signal.reason })
  }
}
