import type { IdentityProvider } from '@heddle/api'
import type { PublicKey, SignatureVerifier } from '@heddle/api/identity'
import { yieldToEventLoop } from '@heddle/api/internal/concurrency/yield'
import { joinBytes } from '@heddle/api/internal/model/byte-slab'
import { MAX_ENDORSED_BYTES, MAX_ENDORSEMENTS } from '@heddle/api/internal/model/protocol-limits'
import type { Steps } from '@heddle/api/internal/model/steps'
import { HeaderType } from '@heddle/api/model'
import type { Awaitable } from '@heddle/api/utilities'
import { ValidationHalted } from './errors.ts'
import type { OwnSignatures } from './own-signatures.ts'
import type { TransactionStructure } from './transaction-structure.ts'

/** The slot of a signature that is invalid without verification: the identity is malformed, or the signature was skipped. */
const NO_KEY = -1
/** The slot of a signature that this node created. */
const OWN = -2

/** The positions of a transaction's signatures in the verification results. */
export interface SignatureSlots {
  readonly creator: number
  /** In the order of the endorsements, of which only the first MAX_ENDORSEMENTS count. */
  readonly endorsements: readonly number[]
}

/** The verification results for a block's signatures. They show that a key signed, not that its owner is trusted. */
export interface SignatureVerdicts {
  isValid(slot: number): boolean
  /** Returns the results of a `transactionVerifier`. It verifies the signatures again unless that one has given these results. */
  by(verifier: SignatureVerifier): Awaitable<SignatureVerdicts>
}

const NO_ENDORSEMENTS: readonly number[] = Object.freeze([])

/**
 * The total size of signed messages that are in memory at the same time. Each endorsement signs its own copy of the
 * results, so a few megabytes of transaction can require verifying many gigabytes.
 */
const MAX_JOINED_BYTES = 64 * 1024 * 1024
/**
 * The signatures in one call of the verifier, about 0.2 s of work. All channels share its queue, and on a machine with one core the call
 * blocks the event loop. A block of 500 transactions with three endorsements each still needs only one call.
 */
const MAX_BATCH_SIGNATURES = 2_048

/** Estimates the work of looking up the signers of a block. Only the first lookup of each can miss the identity plugin's cache. */
export class SeenSigners {
  private readonly seen = new Set<object>()

  /** @param signer a key or an identity, or undefined if the lookup failed */
  stepsFor(signer: object | undefined): number {
    if (signer !== undefined && this.seen.has(signer)) return 1
    if (signer !== undefined) this.seen.add(signer)
    return NEW_SIGNER_STEPS
  }
}

const NEW_SIGNER_STEPS = 500

/** A signature over the concatenation of two byte strings. They are joined only if the provider reads `data`. */
class Item {
  readonly key: PublicKey
  readonly signature: Uint8Array
  readonly first: Uint8Array
  readonly second: Uint8Array | undefined

  constructor(key: PublicKey, first: Uint8Array, second: Uint8Array | undefined, signature: Uint8Array) {
    this.key = key
    this.first = first
    this.second = second
    this.signature = signature
  }

  get data(): Uint8Array {
    return this.second === undefined ? this.first : joinBytes(this.first, this.second)
  }
}

/**
 * Collects all signatures of a block and verifies them together. Verification depends on the channel
 * configuration only through the signature format, so it may run before the previous block is committed.
 */
export class SignatureChecks {
  private readonly provider: IdentityProvider
  private readonly own: OwnSignatures | undefined
  private readonly items: Item[] = []
  /** The slots of the signatures that no format applies to, which are those of envelopes other than transactions. */
  private readonly ordinary: number[] = []
  private readonly signers = new SeenSigners()
  /** The total size of the messages that must be joined. */
  private joined = 0

  constructor(provider: IdentityProvider, own: OwnSignatures | undefined) {
    this.provider = provider
    this.own = own
  }

  /** Adds the signatures of a transaction, except those that an earlier structural error makes irrelevant. */
  *add({ view, header, body, endorsed: action }: TransactionStructure): Steps<SignatureSlots> {
    if (header !== undefined) return { creator: NO_KEY, endorsements: NO_ENDORSEMENTS }
    const creatorKey = this.keyOf(view.creator, view.signature)
    const creator = this.check(creatorKey, view.payload, undefined, view.signature)
    if (creator >= 0 && view.type !== HeaderType.ENDORSER_TRANSACTION) this.ordinary.push(creator)
    yield this.signers.stepsFor(creatorKey)
    if (body !== undefined || action === undefined || action.results !== undefined)
      return { creator, endorsements: NO_ENDORSEMENTS }
    const { proposalResponsePayload, endorsements } = action.action
    const slots: number[] = []
    let endorsed = 0
    for (const { endorser, signature } of endorsements) {
      if (slots.length === MAX_ENDORSEMENTS) break
      const key = this.keyOf(endorser, signature)
      yield this.signers.stepsFor(key)
      endorsed += proposalResponsePayload.length + endorser.length
      if (key === undefined || endorsed > MAX_ENDORSED_BYTES) slots.push(NO_KEY)
      else slots.push(this.endorsement(key, proposalResponsePayload, endorser, signature))
    }
    return { creator, endorsements: slots }
  }

  private endorsement(key: PublicKey, payload: Uint8Array, endorser: Uint8Array, signature: Uint8Array): number {
    if (this.own?.recognize(payload, endorser, signature) === true) return OWN
    this.joined += payload.length + endorser.length
    return this.check(key, payload, endorser, signature)
  }

  private keyOf(identity: Uint8Array, signature: Uint8Array): PublicKey | undefined {
    return signature.length === 0 ? undefined : this.provider.keyOf(identity)
  }

  private check(key: PublicKey | undefined, first: Uint8Array, second: Uint8Array | undefined, signature: Uint8Array): number {
    return key === undefined ? NO_KEY : this.items.push(new Item(key, first, second, signature)) - 1
  }

  /** Verifies in one call if the signatures fit into one batch, and otherwise in batches. */
  private verifyAll(verifier: SignatureVerifier): Awaitable<readonly boolean[]> {
    const fits = this.joined <= MAX_JOINED_BYTES && this.items.length <= MAX_BATCH_SIGNATURES
    return fits ? verifier.verifyAll(this.items) : this.verifyInBatches(verifier)
  }

  private async verifyInBatches(verifier: SignatureVerifier): Promise<readonly boolean[]> {
    const { items } = this
    let verdicts: readonly boolean[] = []
    for (let from = 0; from < items.length; ) {
      const batch: Item[] = []
      for (let bytes = 0; from < items.length && bytes <= MAX_JOINED_BYTES && batch.length < MAX_BATCH_SIGNATURES; from++) {
        const item = items[from]!
        if (item.second !== undefined) bytes += item.first.length + item.second.length
        batch.push(item)
      }
      verdicts = verdicts.concat(await verifier.verifyAll(batch))
      // A verifier may hash on this thread and answer from its cache, and would then hold the event loop for all the batches.
      await yieldToEventLoop()
    }
    return verdicts
  }

  /** Returns the verdicts, with those of the provider itself for the signatures that no format applies to. */
  private async withOrdinary(verdicts: readonly boolean[]): Promise<readonly boolean[]> {
    const ordinary = await this.provider.verifyAll(this.ordinary.map((slot) => this.items[slot]!))
    const corrected = [...verdicts]
    for (const [i, slot] of this.ordinary.entries()) corrected[slot] = ordinary[i] === true
    return corrected
  }

  /** Verifies the signatures with a `transactionVerifier`. It rejects with ValidationHalted if that fails. */
  async verify(verifier: SignatureVerifier): Promise<SignatureVerdicts> {
    let verdicts: readonly boolean[]
    try {
      verdicts = await this.verifyAll(verifier)
      if (verifier !== this.provider && this.ordinary.length > 0) verdicts = await this.withOrdinary(verdicts)
    } catch (cause) {
      throw new ValidationHalted('VALIDATION_SIGNATURES_UNAVAILABLE', 'failed to verify the signatures of a block', {}, { cause })
    }
    const result: SignatureVerdicts = {
      isValid: (slot) => slot === OWN || verdicts[slot] === true,
      by: (other) => (other === verifier ? result : this.verify(other)),
    }
    return result
  }
}
