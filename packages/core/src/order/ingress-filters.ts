import type { Identity, IdentityProvider } from '@heddle/api'
import type { PublicKey, SignatureVerifier } from '@heddle/api/identity'
import { BATCH_CEILING } from '@heddle/api/internal/ordering/block-cutter'
import { MAX_CONFIG_SIZE_FACTOR, MAX_PENDING_SLOW_SIGNATURES } from '@heddle/api/internal/ordering/limits'
import { costRefusal, envelopeSize } from '@heddle/api/internal/ordering/submission'
import { coreToken } from '@heddle/api/internal/ports/tokens'
import type { EnvelopeView } from '@heddle/api/ledger'
import { DecodeError, HeaderType, transactionId } from '@heddle/api/model'
import { OrderError } from '@heddle/api/ordering-service'
import type { Clock } from '@heddle/api/utilities'
import { InFlightMap, InFlightSet, microtask } from '@heddle/api/utilities'
import type { ChannelConfig } from '../channel/config/channel-config.ts'
import { transactionVerifier } from '../channel/policy/transaction-signatures.ts'
import { isOverfull } from '../channel/update/organization-quota.ts'
import { memberOf, preverifyCaller, refusalOfContents } from './member-of.ts'

/** The length of a hex-encoded SHA-256 hash. */
const TRANSACTION_ID_LENGTH = 64

/** Whether an envelope is a normal transaction or a config update. */
export type EnvelopeClass = 'normal' | 'config-update'

/** Whether the sender's certificate must be valid by this node's clock. A verdict that orderers must agree on cannot depend on it. */
export type ExpiryRule = 'check-expiry' | 'ignore-expiry'

interface SignatureCheck {
  readonly envelope: EnvelopeView
  readonly config: ChannelConfig
  readonly key: PublicKey
  readonly data: Uint8Array
  readonly signature: Uint8Array
  readonly done: (error: Error | undefined) => void
}

interface QueuedCheck {
  readonly done: SignatureCheck['done']
  hasPassed: boolean
}

/**
 * The filters that an envelope must pass before it reaches consensus. They follow the rules and order of Fabric's
 * orderer/common/msgprocessor: format, size and cost, expiry of the sender's certificate, signature and Writers policy.
 *
 * Signature checks that start in the same tick go to the identity provider as one batch for each kind of key. Hundreds may be in flight.
 */
export class IngressFilters {
  private readonly channel: string
  private readonly provider: IdentityProvider
  private readonly clock: Clock
  private checks: SignatureCheck[] = []
  /** The unfinished calls of `check`, by sender. */
  private readonly senders = new InFlightMap<string, InFlightSet<QueuedCheck>>()
  /** How many of those calls wait for the verification of a slow key. */
  private slowChecks = 0
  private cachedConfig: ChannelConfig | undefined
  /** Caches whether an identity satisfies the Writers policy of `cachedConfig`. */
  private verdicts = new WeakMap<Identity, boolean>()
  /** On a BFT channel, the configuration under which a transaction has passed all filters. A proposal repeats the transaction. */
  private readonly passed = new WeakMap<EnvelopeView, ChannelConfig>()

  constructor(channel: string, provider: IdentityProvider, clock: Clock) {
    this.channel = channel
    this.provider = provider
    this.clock = clock
  }

  /**
   * Applies the filters that do not depend on the configuration.
   *
   * @throws OrderError
   */
  classify(envelope: EnvelopeView): EnvelopeClass {
    const { type, isOwnId } = this.readHeader(envelope)
    if (type === HeaderType.CONFIG_UPDATE) return 'config-update'
    if (type === HeaderType.CONFIG || type === HeaderType.ORDERER_TRANSACTION) {
      throw new OrderError('ORDER_UNSUPPORTED_TYPE', `only orderers may create envelopes of type ${type}`, { type })
    }
    if (!isOwnId) throw foreignId(envelope)
    return 'normal'
  }

  /**
   * Like `classify`, for an envelope that another orderer presents as a normal transaction.
   *
   * @throws OrderError
   */
  assertNormal(envelope: EnvelopeView): void {
    if (this.classify(envelope) === 'normal') return
    throw new OrderError('ORDER_UNSUPPORTED_TYPE', 'a config update cannot be ordered as a transaction', { type: envelope.type })
  }

  /**
   * Checks the envelope in which another orderer wrapped a config update, as a peer will. A peer that flags the envelope
   * keeps the old configuration, while the orderers move on to the new one.
   *
   * @throws OrderError
   */
  async passConfig(config: ChannelConfig, envelope: EnvelopeView): Promise<void> {
    this.assertConfig(config, envelope)
    await config.membership.preverify?.(envelope.creator, 'ledger')
    const identity = memberOf(config, envelope.creator, 'sender', Number.NEGATIVE_INFINITY)
    await checked((done) => this.checkSignature(config, envelope, identity, done))
  }

  /**
   * Applies the checks of `passConfig` that precede the signature.
   *
   * @throws OrderError
   */
  assertConfig(config: ChannelConfig, envelope: EnvelopeView): void {
    const { type, isOwnId } = this.readHeader(envelope)
    if (type !== HeaderType.CONFIG)
      throw new OrderError('ORDER_UNSUPPORTED_TYPE', `a config batch holds an envelope of type ${type}`, { type })
    if (envelope.channelHeader.epoch !== 0 || envelope.nonce.length === 0)
      throw new OrderError('ORDER_MALFORMED_ENVELOPE', 'the config envelope has an epoch or lacks a nonce')
    if (!isOwnId) throw foreignId(envelope)
    this.assertConfigSize(config, envelope)
  }

  private readHeader(envelope: EnvelopeView): { readonly type: number; readonly isOwnId: boolean } {
    if (envelope.bytes.length === 0) throw new OrderError('ORDER_EMPTY_ENVELOPE', 'the envelope is empty')
    if (!envelope.isCanonical) {
      throw new OrderError(
        'ORDER_MALFORMED_ENVELOPE',
        'the outer envelope is not in canonical encoding, or has no payload or signature',
      )
    }
    let type: number
    let channel: string
    let isOwnId: boolean
    try {
      type = envelope.type
      channel = envelope.channelId
      // This decodes the signature header, so that no later step can hit a decode error.
      isOwnId = hasOwnId(envelope)
    } catch (cause) {
      if (!(cause instanceof DecodeError)) throw cause
      throw new OrderError('ORDER_MALFORMED_ENVELOPE', `the envelope cannot be decoded: ${cause.message}`, {}, { cause })
    }
    if (channel !== this.channel) {
      throw new OrderError(
        'ORDER_WRONG_CHANNEL',
        `envelope for channel ${JSON.stringify(channel)} at an orderer of ${this.channel}`,
        {
          channel,
        },
      )
    }
    return { type, isOwnId }
  }

  /**
   * Applies the filters that depend on the configuration, and calls `done` once, possibly synchronously. The result is
   * valid only for `config`; check again if the configuration has changed. One sender's envelopes pass in the order of the calls.
   * `done` must not throw.
   */
  check(config: ChannelConfig, envelope: EnvelopeView, kind: EnvelopeClass, done: SignatureCheck['done']): void {
    const pending = preverifyCaller(config, envelope.creator, 'sender')
    if (pending === undefined) this.checkPreverified(config, envelope, kind, done)
    else
      this.whileSlow(
        (end) => void pending.then(() => end(undefined), end),
        (error) => (error === undefined ? this.checkPreverified(config, envelope, kind, done) : done(error)),
      )
  }

  /** Runs a check that waits for a slow key, the sender's or its CA's, unless too many do. */
  private whileSlow(check: (done: SignatureCheck['done']) => void, done: SignatureCheck['done']): void {
    if (this.slowChecks >= MAX_PENDING_SLOW_SIGNATURES) {
      done(new OrderError('ORDERER_OVERLOADED', 'too many signatures by slow keys await verification'))
      return
    }
    this.slowChecks++
    check((error) => {
      this.slowChecks--
      done(error)
    })
  }

  private checkPreverified(
    config: ChannelConfig,
    envelope: EnvelopeView,
    kind: EnvelopeClass,
    done: SignatureCheck['done'],
  ): void {
    let identity: Identity
    try {
      identity = this.admit(config, envelope, kind, 'check-expiry')
    } catch (error) {
      done(error as Error)
      return
    }
    const finish = this.inSenderOrder(identity, (error) => done(error ?? this.checkLast(config, envelope, kind)))
    if (identity.publicKey.isSlow !== true) this.checkSignature(config, envelope, identity, finish)
    else this.whileSlow((end) => this.checkSignature(config, envelope, identity, end), finish)
  }

  /** Applies the filters of `check`, without waiting for the sender's other envelopes, which must not delay consensus. */
  pass(config: ChannelConfig, envelope: EnvelopeView, kind: EnvelopeClass, expiry: ExpiryRule = 'check-expiry'): Promise<void> {
    const proceed = (): Promise<void> =>
      checked((done) => {
        const sender = this.admit(config, envelope, kind, expiry)
        this.checkSignature(config, envelope, sender, (error) => done(error ?? this.checkLast(config, envelope, kind)))
      })
    return config.membership.preverify?.(envelope.creator, 'ledger')?.then(proceed) ?? proceed()
  }

  /** Returns whether this very view is a transaction that has passed all filters under a BFT configuration, except perhaps for expiry. */
  hasPassed(config: ChannelConfig, envelope: EnvelopeView): boolean {
    return this.passed.get(envelope) === config
  }

  /** Applies the filter that follows signature verification, and returns its refusal. */
  private checkLast(config: ChannelConfig, envelope: EnvelopeView, kind: EnvelopeClass): Error | undefined {
    const refusal = refusalOfContents(config, envelope)
    if (refusal === undefined && kind === 'normal' && config.ordering.quorum > 0) this.passed.set(envelope, config)
    return refusal
  }

  /** Applies the filters that precede signature verification, and returns the sender. */
  private admit(config: ChannelConfig, envelope: EnvelopeView, kind: EnvelopeClass, expiry: ExpiryRule): Identity {
    if (kind === 'normal' && config.ordering.maintenance) {
      throw new OrderError('ORDER_MAINTENANCE', `channel ${this.channel} is in maintenance mode`, { channel: this.channel })
    }
    this.assertAffordable(config, envelope)
    const sender = this.sender(config, envelope, expiry === 'check-expiry' ? this.clock.now() : Number.NEGATIVE_INFINITY)
    if (this.verifierOf(config, envelope).isCanonicalSignature?.(sender.publicKey, envelope.signature) !== false) return sender
    // Anybody can add bytes to a signature, which would be ordered at the expense of its signer.
    throw new OrderError('ORDER_FORBIDDEN', 'the envelope signature is invalid, or is not in its canonical encoding', {
      signatureBytes: envelope.signature.length,
    })
  }

  /**
   * Defers a success until the sender's earlier checks have ended, because batches are verified in parallel and finish in any
   * order. With a single queue, one sender's slow keys would delay everyone. A failure is reported at once, so that forged
   * envelopes cannot pile up in their victim's queue.
   */
  private inSenderOrder({ mspId, id }: Identity, done: SignatureCheck['done']): SignatureCheck['done'] {
    const key = `${mspId} ${id}`
    const queue = this.senders.get(key) ?? new InFlightSet<QueuedCheck>()
    if (queue.size === 0) this.senders.set(key, queue)
    const handle = queue.add({ done, hasPassed: false })
    const finish = (check: typeof handle, error?: Error): void => {
      queue.delete(check)
      if (queue.size === 0) this.senders.delete(key)
      check.entry.done(error)
    }
    return (error) => {
      if (error === undefined) handle.entry.hasPassed = true
      else finish(handle, error)
      while (queue.oldest?.entry.hasPassed) finish(queue.oldest)
    }
  }

  private checkSignature(config: ChannelConfig, envelope: EnvelopeView, identity: Identity, done: SignatureCheck['done']): void {
    if (this.checks.length === 0) microtask(() => this.flush())
    this.checks.push({ envelope, config, key: identity.publicKey, data: envelope.payload, signature: envelope.signature, done })
  }

  private verifierOf(config: ChannelConfig, { type }: EnvelopeView): SignatureVerifier {
    return type === HeaderType.ENDORSER_TRANSACTION ? transactionVerifier(this.provider, config) : this.provider
  }

  /**
   * Checks the size of a CONFIG envelope, which holds the whole configuration and the update. While an organization exceeds its
   * quota, the limit is higher, so that it cannot keep the others from changing the channel. Peers accept a block of any batch size.
   */
  assertConfigSize(config: ChannelConfig, envelope: EnvelopeView): void {
    const needsRoom = envelopeSize(envelope) > config.ordering.batchSize.absoluteMaxBytes && isOverfull(config)
    this.assertSize(config, envelope, needsRoom ? MAX_CONFIG_SIZE_FACTOR : 1)
  }

  /**
   * Checks the size and the cost of a transaction or config update.
   *
   * @throws OrderError ORDER_TOO_LARGE
   */
  assertAffordable(config: ChannelConfig, envelope: EnvelopeView): void {
    this.assertSize(config, envelope)
    const refusal = costRefusal(envelope.cost, config)
    if (refusal !== undefined) throw refusal
  }

  private assertSize(config: ChannelConfig, envelope: EnvelopeView, factor = 1): void {
    const size = envelopeSize(envelope)
    const limit = Math.min(factor * config.ordering.batchSize.absoluteMaxBytes, BATCH_CEILING.absoluteMaxBytes)
    if (size > limit) {
      throw new OrderError('ORDER_TOO_LARGE', `payload and signature are ${size} bytes; the limit is ${limit}`, { size, limit })
    }
  }

  /**
   * Returns the sender if it may write. This runs before signature verification, so that unauthorized senders cost no
   * signature check.
   */
  private sender(config: ChannelConfig, envelope: EnvelopeView, now: number): Identity {
    const identity = memberOf(config, envelope.creator, 'sender', now)
    if (!this.mayWrite(config, identity)) {
      const policy = writersPolicy(config)
      throw new OrderError('ORDER_FORBIDDEN', `the sender (${identity.mspId}) does not satisfy ${policy}`, {
        mspId: identity.mspId,
        policy,
      })
    }
    return identity
  }

  private mayWrite(config: ChannelConfig, identity: Identity): boolean {
    if (this.cachedConfig !== config) {
      this.cachedConfig = config
      this.verdicts = new WeakMap()
    }
    let allowed = this.verdicts.get(identity)
    if (allowed === undefined) {
      allowed = config.policies.policy(writersPolicy(config))?.evaluate([identity]) === true
      this.verdicts.set(identity, allowed)
    }
    return allowed
  }

  /** A batch ends with its slowest check. Among slow keys, one forged envelope would hold up the sender that it names. */
  private flush(): void {
    const byVerifier = Map.groupBy(this.checks, ({ config, envelope }) => this.verifierOf(config, envelope))
    this.checks = []
    for (const [verifier, all] of byVerifier)
      for (const checks of Map.groupBy(all, ({ key }) => key.provider).values()) this.verify(verifier, checks)
  }

  private verify(verifier: SignatureVerifier, checks: readonly SignatureCheck[]): void {
    let verdicts: readonly boolean[] | Promise<readonly boolean[]>
    try {
      verdicts = verifier.verifyAll(checks)
    } catch (error) {
      this.fail(checks, error)
      return
    }
    if (verdicts instanceof Promise)
      verdicts.then(
        (each) => this.settle(checks, each),
        (error) => this.fail(checks, error),
      )
    else this.settle(checks, verdicts)
  }

  private settle(checks: readonly SignatureCheck[], verdicts: readonly boolean[]): void {
    for (const [i, { done }] of checks.entries())
      done(verdicts[i] === true ? undefined : new OrderError('ORDER_FORBIDDEN', 'the envelope signature is invalid'))
  }

  /**
   * Handles an infrastructure failure, such as a closed signature pool. The envelopes may be valid, so the error allows
   * a retry elsewhere.
   */
  private fail(checks: readonly SignatureCheck[], cause: unknown): void {
    const error = new OrderError('ORDER_UNAVAILABLE', 'signature verification is unavailable', {}, { cause })
    for (const { done } of checks) done(error)
  }
}

/**
 * Returns whether the transaction ID belongs to the sender. A ledger indexes every envelope, valid or not, by the ID in
 * its header and accepts each ID once. An attacker who claimed the ID of another client's pending transaction could
 * therefore have it rejected as a duplicate. An ID of any other length cannot collide with a real one.
 */
function hasOwnId({ txId, nonce, creator }: EnvelopeView): boolean {
  return txId.length !== TRANSACTION_ID_LENGTH || transactionId(nonce, creator) === txId
}

function foreignId({ txId }: EnvelopeView): OrderError {
  return new OrderError('ORDER_FOREIGN_TRANSACTION_ID', `transaction ID ${txId} does not match the sender and nonce`, { txId })
}

/** In maintenance mode, only orderer organizations may write. */
function writersPolicy(config: ChannelConfig): string {
  return config.ordering.maintenance ? '/Channel/Orderer/Writers' : '/Channel/Writers'
}

/** Returns the result of a check as a promise. */
export function checked(check: (done: SignatureCheck['done']) => void): Promise<void> {
  return new Promise((resolve, reject) => check((error) => (error === undefined ? resolve() : reject(error))))
}

export const IngressFiltersToken = coreToken<IngressFilters>('IngressFilters')
