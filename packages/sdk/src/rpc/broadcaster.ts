import type { Ordered } from '@heddle/api/ordering-service'
import type { Transport } from '@heddle/api/transport'
import { TransportError } from '@heddle/api/transport'
import { microtask } from '@heddle/api/utilities'
import { decodeBatch, decodeOutcomes, encodeBatch, encodeOutcomes, type Outcome } from './broadcast-codec.ts'
import { MAX_BATCH_BYTES, MAX_BATCH_ENVELOPES, UNBATCHED_ENVELOPE_BYTES } from './limits.ts'

/** Takes the height of the submitting peer, followed by a batch. */
const BROADCAST = 'broadcast-at'
const HEIGHT_BYTES = 6

/** Serves batches of envelopes. The response is sent when every envelope of the batch has an outcome. */
export function serveEnvelopes(
  transport: Pick<Transport, 'onRequest'>,
  channel: string,
  broadcast: (envelope: Uint8Array, height: number) => Promise<Ordered>,
): void {
  transport.onRequest(BROADCAST, channel, async (_from, message) => {
    const envelopes = decodeBatch(message.subarray(HEIGHT_BYTES))
    const height = Buffer.copyBytesFrom(message, 0, HEIGHT_BYTES).readUIntBE(0, HEIGHT_BYTES)
    return new Promise<Uint8Array>((resolve) => {
      const outcomes = new Array<Outcome>(envelopes.length)
      let left = envelopes.length
      const settle = (index: number, outcome: Outcome): void => {
        outcomes[index] = outcome
        if (--left === 0) resolve(encodeOutcomes(outcomes))
      }
      for (let i = 0; i < envelopes.length; i++)
        broadcast(envelopes[i]!, height).then(
          (ordered) => settle(i, ordered),
          (error: unknown) => settle(i, error instanceof Error ? error : new Error(String(error))),
        )
    })
  })
}

export function withdrawBroadcast(transport: Transport, channel: string): void {
  transport.withdraw(BROADCAST, channel)
}

interface PendingBroadcast {
  readonly envelope: Uint8Array
  readonly height: number
  readonly signal: AbortSignal | undefined
  readonly onUnresponsive: (() => void) | undefined
  readonly resolve: (ordered: Ordered) => void
  readonly reject: (error: unknown) => void
}

export interface BroadcasterDeps {
  readonly node: string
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
   * @param height see `BroadcastEndpoint.broadcast`
   */
  broadcast(envelope: Uint8Array, signal?: AbortSignal, onUnresponsive?: () => void, height = 0): Promise<Ordered> {
    return new Promise((resolve, reject) => {
      if (signal?.aborted === true) return reject(this.aborted(signal))
      const waiting: PendingBroadcast = { envelope, height, signal, onUnresponsive, resolve, reject }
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
    const { node, channel } = this.deps
    const { signal, settled } = this.combineSignals(batch)
    this.request(batch, signal).then(
      (answer) => {
        settled()
        const outcomes = decodeOutcomes(answer, batch.length, { to: node, service: BROADCAST, channel })
        if (outcomes === undefined) {
          const error = new TransportError('TRANSPORT_HANDLER_FAILED', `${BROADCAST} on ${node} sent a malformed response`)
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

  private async request(batch: readonly PendingBroadcast[], signal: AbortSignal | undefined): Promise<Uint8Array> {
    const { node: to, channel, via } = this.deps
    const envelopes = batch.map(({ envelope }) => envelope)
    const message = encodeBatch(envelopes, HEIGHT_BYTES)
    message.writeUIntBE(Math.max(...batch.map(({ height }) => height)), 0, HEIGHT_BYTES)
    const onUnresponsive = (): void => {
      for (const each of batch) each.onUnresponsive?.()
    }
    return via().request({ to, service: BROADCAST, channel }, message, signal, onUnresponsive)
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
    const { node: to, channel } = this.deps
    const data = { to, service: BROADCAST, channel }
    return new TransportError('TRANSPORT_ABORTED', `${BROADCAST} on ${to} was aborted`, data, { cause: signal.reason })
  }
}
