import { DEFAULT_WAIT_LIMIT_MS } from '@heddle/api/internal/ordering/limits'
import { queueWeight } from '@heddle/api/internal/ordering/submission'
import { coreToken } from '@heddle/api/internal/ports/tokens'
import type { EnvelopeView } from '@heddle/api/ledger'
import type { Ordered } from '@heddle/api/ordering-service'
import { OrderError } from '@heddle/api/ordering-service'
import {
  anonymous,
  type Clock,
  FairPool,
  type InFlightHandle,
  InFlightMap,
  InFlightSet,
  type Lease,
  type Tenant,
} from '@heddle/api/utilities'
import { type Admission, AdmissionLimit } from './admission-limit.ts'

/** An envelope in flight, and the callers that wait for its outcome. */
export class PendingEnvelope {
  readonly view: EnvelopeView
  /** Whether consensus has received the envelope. After that, an abort can no longer withdraw it. */
  submitted = false
  /** The envelope's entry in the in-flight set. */
  handle: InFlightHandle<PendingEnvelope> | undefined
  /** The envelope's part of the capacity. */
  lease: Lease | undefined
  /** Set if it is a normal envelope that consensus has received. */
  admission: InFlightHandle<Admission> | undefined
  private outcome: PromiseWithResolvers<Ordered> | undefined
  private result: { readonly ordered: Ordered } | { readonly error: Error } | undefined
  private controller: AbortController | undefined
  private waiters = 0

  constructor(view: EnvelopeView) {
    this.view = view
  }

  get settled(): boolean {
    return this.result !== undefined
  }

  /** Whether all callers have stopped waiting. */
  get abandoned(): boolean {
    return this.waiters === 0
  }

  /**
   * The signal for the plugin, which aborts when all callers have stopped waiting. It is undefined if the first caller
   * passed no signal.
   */
  get signal(): AbortSignal | undefined {
    return this.controller?.signal
  }

  wait(signal: AbortSignal | undefined): Promise<Ordered> {
    this.waiters++
    const outcome = this.promise()
    if (signal === undefined) return outcome
    if (this.waiters === 1) this.controller = new AbortController()
    return new Promise((resolve, reject) => {
      const abort = (): void => {
        if (this.settled) return
        this.waiters--
        const code = this.abandoned && !this.submitted ? 'ORDER_ABORTED' : 'ORDER_OUTCOME_UNKNOWN'
        reject(new OrderError(code, 'the caller aborted the wait', { txId: this.view.txId }, { cause: signal.reason }))
        if (this.abandoned) this.controller?.abort(signal.reason)
      }
      signal.addEventListener('abort', abort, { once: true })
      outcome.then(
        (ordered) => {
          signal.removeEventListener('abort', abort)
          resolve(ordered)
        },
        (error) => {
          signal.removeEventListener('abort', abort)
          reject(error)
        },
      )
    })
  }

  resolve(ordered: Ordered): void {
    this.result ??= { ordered }
    this.outcome?.resolve(ordered)
  }

  reject(error: Error): void {
    this.result ??= { error }
    this.outcome?.reject(error)
  }

  /** Returns the outcome promise, creating it on first use. */
  promise(): Promise<Ordered> {
    if (this.outcome === undefined) {
      this.outcome = Promise.withResolvers<Ordered>()
      // If all callers have aborted, no handler is left for a rejection.
      this.outcome.promise.catch(ignore)
      if (this.result !== undefined) {
        if ('error' in this.result) this.outcome.reject(this.result.error)
        else this.outcome.resolve(this.result.ordered)
      }
    }
    return this.outcome.promise
  }
}

const UNVERIFIED = anonymous('')
/** Anybody can send copies of ordered transactions, so they have a share of their own, and their signers are not charged. */
const COPIES = anonymous('copies')
/** The `queueWeight` of an ordinary transaction, so that the capacity also bounds the number of small envelopes. */
const MIN_UNVERIFIED_WEIGHT = 12_500

/** The cost is left out, because anybody can forge a small envelope with a high one. */
const unverifiedWeight = ({ bytes }: EnvelopeView): number => Math.max(bytes.length, MIN_UNVERIFIED_WEIGHT)

function ignore(): void {}

/** The number of bytes at the end of an envelope (part of its signature) that are hashed for lookup. */
const KEY_TAIL_BYTES = 16

function keyOf(bytes: Uint8Array): number {
  let key = bytes.length
  for (let i = Math.max(0, bytes.length - KEY_TAIL_BYTES); i < bytes.length; i++) key = (Math.imul(key, 31) + bytes[i]!) | 0
  // A 30-bit integer is not heap-allocated by V8.
  return key & 0x3fffffff
}

/**
 * The bounded set of envelopes whose outcome is pending. A resent envelope shares the outcome of the original.
 * Duplicates are looked up by their last bytes, which needs no decoding, and then compared in full.
 *
 * The capacity applies twice: to the envelopes whose signature is not verified yet, and to the others, whose senders share them. Under
 * overload, the senders share only what consensus can order in time. Config updates are not charged here, so they still get in.
 */
export class InFlightEnvelopes {
  private readonly joinable = new InFlightMap<number, PendingEnvelope>()
  private readonly all = new InFlightSet<PendingEnvelope>()
  private readonly unverified: FairPool
  private readonly verified: FairPool
  private readonly capacity: number
  private readonly timely: AdmissionLimit
  private totalBytes = 0

  /** @param capacity the total `queueWeight` of the envelopes */
  constructor(capacity: number, clock: Clock) {
    this.capacity = capacity
    this.timely = new AdmissionLimit(clock)
    this.unverified = new FairPool(capacity)
    this.verified = new FairPool(capacity)
  }

  get count(): number {
    return this.all.size
  }

  get bytes(): number {
    return this.totalBytes
  }

  /** Returns the identical envelope if one is in flight and has not been abandoned. */
  findDuplicate(view: EnvelopeView): PendingEnvelope | undefined {
    const found = this.joinable.get(keyOf(view.bytes))
    // Consensus may drop an abandoned envelope at any time.
    return found !== undefined && !found.abandoned && Buffer.compare(found.view.bytes, view.bytes) === 0 ? found : undefined
  }

  /** @throws OrderError ORDERER_OVERLOADED */
  add(view: EnvelopeView): PendingEnvelope {
    const entry = new PendingEnvelope(view)
    entry.lease = this.take(this.unverified, UNVERIFIED, unverifiedWeight(view))
    entry.handle = this.all.add(entry)
    this.totalBytes += view.bytes.length
    const key = keyOf(view.bytes)
    if (!this.joinable.has(key)) this.joinable.set(key, entry)
    return entry
  }

  /**
   * Charges an envelope to its sender, whose signature has been verified.
   *
   * @param waitLimit see `OrderingService.waitLimit`
   * @throws OrderError ORDERER_OVERLOADED
   */
  charge(entry: PendingEnvelope, sender: Tenant, waitLimit = DEFAULT_WAIT_LIMIT_MS): void {
    if (entry.settled) return
    entry.lease?.release()
    const weight = queueWeight(entry.view)
    this.timely.targetMs = waitLimit / 2
    entry.lease = this.take(this.verified, sender, weight, this.timely.weight)
    entry.admission = this.timely.admit(weight)
    // A forged envelope may have taken the place first.
    this.joinable.set(keyOf(entry.view.bytes), entry)
  }

  /**
   * Charges an envelope whose transaction ID is in the chain.
   *
   * @throws OrderError ORDERER_OVERLOADED
   */
  chargeCopy(entry: PendingEnvelope): void {
    if (entry.settled) return
    entry.lease?.release()
    entry.lease = this.take(this.verified, COPIES, unverifiedWeight(entry.view))
  }

  remove(entry: PendingEnvelope, isOrdered = false): void {
    if (entry.handle === undefined || !this.all.delete(entry.handle)) return
    entry.lease?.release()
    if (entry.admission !== undefined) this.timely.finish(entry.admission, isOrdered)
    this.totalBytes -= entry.view.bytes.length
    const key = keyOf(entry.view.bytes)
    if (this.joinable.get(key) === entry) this.joinable.delete(key)
  }

  entries(): readonly PendingEnvelope[] {
    return this.all.all()
  }

  private take(pool: FairPool, sender: Tenant, weight: number, limit = this.capacity): Lease {
    pool.limit = Math.floor(Math.min(limit, this.capacity))
    const lease = pool.take(sender, weight)
    if (lease !== undefined) return lease
    const message = `the orderer is overloaded with ${this.all.size} envelopes, and the sender has used its share; retry after a pause`
    throw new OrderError('ORDERER_OVERLOADED', message, {
      envelopes: this.all.size,
      bytes: this.totalBytes,
      capacity: pool.limit,
    })
  }
}

export const InFlightEnvelopesToken = coreToken<InFlightEnvelopes>('InFlightEnvelopes')
