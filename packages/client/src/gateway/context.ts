import { backoffDelay, withJitter } from '@heddle/api/internal/concurrency/backoff'
import { Cancellation } from '@heddle/api/internal/concurrency/cancellation'
import { Deadlines, within } from '@heddle/api/internal/concurrency/deadlines'
import { InFlightSet } from '@heddle/api/internal/concurrency/in-flight'
import { sleep } from '@heddle/api/internal/concurrency/sleep'
import { HeddleError, messageOf } from '@heddle/api/internal/model/errors'
import type { Awaitable, Clock, Random } from '@heddle/api/utilities'
import type { GatewayConnection } from './connection.ts'
import { GatewayError } from './errors.ts'
import { withLowS } from './low-s.ts'
import type { ClientIdentity, GatewayOptions, StepTimeouts } from './options.ts'
import type { StepSemaphores } from './semaphore.ts'

const NONCE_BYTES = 24
const NONCE_BATCH_SIZE = 128
/** The first pause after a conflict is about one transaction long, and the last has room for a hundred rivals. */
const INITIAL_CONFLICT_BACKOFF_MS = 20
const MAX_CONFLICT_BACKOFF_MS = 2_000

/** The state shared by all transaction steps of one gateway. */
export class GatewayContext {
  readonly connection: GatewayConnection
  /** It may hold a private key, which must not appear in a logged contract or transaction. */
  readonly #identity: ClientIdentity
  readonly clock: Clock
  readonly deadlines: Readonly<Record<keyof StepTimeouts, Deadlines>>
  /** Aborted when the gateway is closed. */
  readonly closed = new AbortController()
  /** Aborted when the gateway's network stops. */
  private readonly ended: AbortSignal | undefined
  readonly random: Random
  /** Signs proposals and transactions, if the gateway has a signature format. */
  private readonly formatSigner: ClientIdentity['signer']
  private readonly semaphores: StepSemaphores
  private readonly cancellations = new InFlightSet<Cancellation>()
  private nonces: Uint8Array = new Uint8Array(0)
  private nonceOffset = 0

  constructor(
    connection: GatewayConnection,
    identity: ClientIdentity,
    private readonly signer: ClientIdentity['signer'],
    readonly timeouts: StepTimeouts,
    clock: Clock,
    random: Random,
    semaphores: StepSemaphores,
    ended?: AbortSignal,
    private readonly options: Pick<GatewayOptions, 'identityProvider' | 'signatureFormat'> = {},
  ) {
    // A format encloses the ordinary signature, which cannot be normalized afterward.
    this.formatSigner =
      signer && options.signatureFormat?.signer({ sign: async (message) => this.withLowS(await signer.sign(message)) })
    this.connection = connection
    this.#identity = identity
    this.clock = clock
    this.random = random
    this.semaphores = semaphores
    this.ended = ended
    this.closed.signal.addEventListener('abort', () => {
      for (const each of this.cancellations) each.cancel(this.closed.signal.reason)
    })
    this.deadlines = {
      evaluate: new Deadlines(clock, timeouts.evaluate),
      endorse: new Deadlines(clock, timeouts.endorse),
      submit: new Deadlines(clock, timeouts.submit),
      commitStatus: new Deadlines(clock, timeouts.commitStatus),
    }
  }

  get identity(): ClientIdentity {
    return this.#identity
  }

  /** Returns 24 random bytes. Nonces are generated in batches, because each call to the generator has a high fixed cost. */
  nonce(): Uint8Array {
    if (this.nonceOffset === this.nonces.length) {
      this.nonces = this.random.bytes(NONCE_BYTES * NONCE_BATCH_SIZE)
      this.nonceOffset = 0
    }
    const from = this.nonceOffset
    this.nonceOffset += NONCE_BYTES
    return this.nonces.subarray(from, this.nonceOffset)
  }

  /**
   * Runs a step with a cancellation that fires if the step fails or the gateway closes, so that no keys are held for it.
   *
   * @throws GatewayError GATEWAY_CLOSED
   */
  async untilClosed<T>(step: (cancellation: Cancellation) => Promise<T>): Promise<T> {
    const handle = this.cancellations.add(new Cancellation())
    try {
      return await step(handle.entry)
    } catch (error) {
      if (handle.entry.canceled) this.checkOpen()
      handle.entry.cancel(error)
      throw error
    } finally {
      this.cancellations.delete(handle)
    }
  }

  /** Pauses before a retry after a conflict, counted from 0. It ends early if the call is aborted or the gateway closes. */
  async backOff(retry: number, signal: AbortSignal | undefined): Promise<void> {
    if (this.clock.manual === true) return
    const delay = withJitter(backoffDelay(retry, INITIAL_CONFLICT_BACKOFF_MS, MAX_CONFLICT_BACKOFF_MS), this.random)
    await sleep(this.clock, delay, AbortSignal.any(signal ? [signal, ...this.endSignals] : [...this.endSignals]), true)
  }

  /**
   * Signs with the identity's signer, which may be a device or service that fails or hangs. Signing gets the same
   * timeout as the step that needs it, and does not count against that step's time.
   *
   * @param timeoutError creates the error for a timeout or abort
   * @throws GatewayError GATEWAY_NO_SIGNER, GATEWAY_SIGNER_FAILED
   */
  sign(
    message: Uint8Array,
    step: keyof StepTimeouts,
    signal: AbortSignal | undefined,
    timeoutError: (cause: unknown) => Error,
  ): Awaitable<Uint8Array> {
    const signer = step === 'commitStatus' ? this.signer : (this.formatSigner ?? this.signer)
    if (signer === undefined)
      throw new GatewayError(
        'GATEWAY_NO_SIGNER',
        `the identity of ${this.identity.mspId} has no signer: sign the digest and use withSignature()`,
      )
    // Check before signing: if the signer failed afterward, its unhandled rejection would crash the process.
    if (signal?.aborted === true) throw timeoutError(signal.reason)
    let signature: Awaitable<Uint8Array>
    try {
      signature = signer.sign(message)
    } catch (error) {
      throw this.signerFailed(error)
    }
    if (signature instanceof Uint8Array) return signature
    const signed = this.awaitSignature(signature)
    return within(this.deadlines[step], signal, () => signed, timeoutError)
  }

  /** Returns a signature of this identity as it is sent. */
  withLowS(signature: Uint8Array): Uint8Array {
    return withLowS(signature, this.#identity.identity, this.options.identityProvider)
  }

  /**
   * Signs a request for a commit status or for events.
   *
   * @throws GatewayError GATEWAY_NO_SIGNER, GATEWAY_SIGNER_FAILED
   */
  async signRequest(request: Uint8Array): Promise<Uint8Array> {
    return this.withLowS(await this.sign(request, 'commitStatus', undefined, () => this.signerFailed('it timed out')))
  }

  /**
   * Runs a step once it has a permit, which is immediately unless the step's concurrency limit is reached. The step's
   * timeout starts when the work starts.
   *
   * @param timeoutError creates the error for a call that never got a permit
   * @throws GatewayError GATEWAY_OVERLOADED
   */
  withPermit<T>(
    step: keyof StepSemaphores,
    signal: AbortSignal | undefined,
    work: () => Promise<T>,
    timeoutError: (cause: unknown) => Error,
  ): Promise<T> {
    const semaphores = this.semaphores[step]
    return semaphores.tryAcquire() ? semaphores.releaseAfter(work()) : this.waitForPermit(step, signal, work, timeoutError)
  }

  private async waitForPermit<T>(
    step: keyof StepSemaphores,
    signal: AbortSignal | undefined,
    work: () => Promise<T>,
    timeoutError: (cause: unknown) => Error,
  ): Promise<T> {
    this.checkOpen()
    const semaphores = this.semaphores[step]
    await semaphores.acquire({ deadlines: this.deadlines[step], signal, timeoutError })
    return semaphores.releaseAfter(Promise.resolve().then(work))
  }

  private async awaitSignature(signature: Promise<Uint8Array>): Promise<Uint8Array> {
    let signed: Uint8Array
    try {
      signed = await signature
    } catch (error) {
      throw this.signerFailed(error)
    }
    if (signed instanceof Uint8Array) return signed
    throw this.signerFailed(new TypeError(`it returned ${signed === null ? 'null' : typeof signed} instead of bytes`))
  }

  private signerFailed(cause: unknown): Error {
    if (cause instanceof HeddleError) return cause
    const message = `the signer of ${this.identity.mspId} failed: ${messageOf(cause)}`
    return new GatewayError('GATEWAY_SIGNER_FAILED', message, {}, { cause })
  }

  /** The signals that end this gateway's event streams. */
  get endSignals(): readonly AbortSignal[] {
    return this.ended === undefined ? [this.closed.signal] : [this.closed.signal, this.ended]
  }

  checkOpen(): void {
    if (this.closed.signal.aborted)
      throw new GatewayError('GATEWAY_CLOSED', 'the gateway is closed; await all calls before close(), or open a new gateway')
    if (this.ended?.aborted)
      throw new GatewayError('GATEWAY_CLOSED', 'the network was stopped; await all calls before you stop it')
  }
}
