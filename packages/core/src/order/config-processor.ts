import type { IdentityProvider } from '@heddle/api'
import type { Signer } from '@heddle/api/identity'
import { extractConfigUpdate } from '@heddle/api/internal/channel/config-envelope'
import { isVerdict } from '@heddle/api/internal/model/errors'
import { rolePrincipal } from '@heddle/api/internal/model/messages/msp-principal'
import { submissionOf } from '@heddle/api/internal/ordering/submission'
import { coreToken } from '@heddle/api/internal/ports/tokens'
import { EnvelopeView } from '@heddle/api/ledger'
import { ConfigUpdate, ConfigUpdateEnvelope, HeaderType, MSPRoleType } from '@heddle/api/model'
import type { ConfigSubmission, Consenter } from '@heddle/api/ordering-service'
import { OrderError } from '@heddle/api/ordering-service'
import type { Clock, Random } from '@heddle/api/utilities'
import { messageOf } from '@heddle/api/utilities'
import type { ChannelConfig } from '../channel/config/channel-config.ts'
import { admitConfigUpdate, checkNotStale } from '../channel/update/admit-update.ts'
import { type AppliedUpdate, validateConfigTransaction } from '../channel/update/config-transaction.ts'
import { isForced } from '../channel/update/force.ts'
import { MAX_UPDATE_FRAMING_BYTES } from '../channel/update/limits.ts'
import { configEnvelope } from '../channel/update/sign-update.ts'
import type { ConfigReview } from '../extension-points/config-review.ts'
import type { MigrationSupport } from '../extension-points/migration-support.ts'
import { withinEpoch } from './epoch.ts'
import { checked, type IngressFilters } from './ingress-filters.ts'

const NONCE_BYTES = 24

export interface ConfigProcessorDeps {
  readonly channel: string
  readonly signer: Signer
  readonly provider: IdentityProvider
  readonly filters: IngressFilters
  readonly consenter: Consenter
  readonly migration: MigrationSupport
  readonly clock: Clock
  readonly random: Random
  /** Returns the current configuration. */
  readonly config: () => ChannelConfig
  /** See `checkQuorumRemains`. */
  readonly checkQuorum: (current: ChannelConfig, next: ChannelConfig) => Promise<void>
  readonly review: ConfigReview
}

export const ConfigProcessorToken = coreToken<ConfigProcessor>('ConfigProcessor')

/** Converts config updates into CONFIG envelopes for ordering, and recomputes them when the configuration has changed. */
export class ConfigProcessor {
  private readonly deps: ConfigProcessorDeps

  constructor(deps: ConfigProcessorDeps) {
    this.deps = deps
  }

  /**
   * Authenticates a CONFIG_UPDATE envelope, and returns the name of its queue. Clients cannot crowd out their administrators. A stale update
   * is refused here, because anybody can copy one from a config block, and it would use up the turns of its signer.
   */
  async submitterOf(update: EnvelopeView): Promise<string> {
    const current = this.deps.config()
    await checked((done) => this.deps.filters.check(current, update, 'config-update', done))
    await asOrderError(async () => checkNotStale(current, update))
    const identity = current.membership.identity(update.creator)
    const isAdmin = current.membership.satisfies(identity, rolePrincipal(identity.mspId, MSPRoleType.ADMIN))
    return `${identity.mspId}.${isAdmin ? 'admin' : 'member'}`
  }

  /** Returns the submission for a CONFIG_UPDATE envelope that a client has broadcast. */
  async propose(update: EnvelopeView): Promise<ConfigSubmission> {
    return this.compute(update, async (current, next) => {
      const isForced = isForcedIn(update)
      await this.deps.review(current, next, isForced)
      if (current.ordering.consensusType !== next.ordering.consensusType) await this.deps.migration.checkTakeover(next)
      else if (!isForced) await this.deps.checkQuorum(current, next)
    })
  }

  /**
   * Filters a CONFIG_UPDATE envelope, applies it to the current configuration, and returns the result signed by this
   * orderer. It starts over if the configuration changes in the meantime.
   *
   * @param check the further rules for an update that comes from a client.
   */
  private async compute(
    update: EnvelopeView,
    check?: (current: ChannelConfig, next: ChannelConfig) => Promise<void>,
  ): Promise<ConfigSubmission> {
    const { deps } = this
    for (;;) {
      const current = deps.config()
      // The consenters of a BFT channel must agree on what waits in their pools, whatever their clocks say.
      const isAgreed = check === undefined && current.ordering.quorum > 0
      await deps.filters.pass(current, update, 'config-update', isAgreed ? 'ignore-expiry' : 'check-expiry')
      const { next, configEnvelope: data } = await this.apply(current, update)
      if (check !== undefined) await check(current, next)
      const envelope = await this.wrap(data)
      deps.filters.assertConfigSize(current, envelope)
      if (deps.config() !== current) continue
      return {
        ...submissionOf(envelope, current.sequence),
        next: withinEpoch(current.ordering, next.ordering),
        isForced: isForcedIn(update),
      }
    }
  }

  /** Applies an update, with the rules that orderers enforce in addition to those that peers do. */
  private async apply(current: ChannelConfig, update: EnvelopeView): Promise<AppliedUpdate> {
    const applied = await asOrderError(() => admitConfigUpdate(current, update, this.deps.provider))
    if (current.ordering.consensusType === applied.next.ordering.consensusType) this.validateMetadata(current, applied.next)
    return applied
  }

  /** Any error that the plugin throws counts as a rejection of the update. */
  private validateMetadata(current: ChannelConfig, next: ChannelConfig): void {
    try {
      this.deps.consenter.validateMetadata(current.ordering, next.ordering)
    } catch (cause) {
      if (cause instanceof OrderError) throw cause
      const reason = messageOf(cause)
      throw new OrderError('ORDER_CONFIG_REFUSED', `the ordering plugin rejected the config update: ${reason}`, {}, { cause })
    }
  }

  /** Reapplies an update, or the one inside a CONFIG envelope, to the current configuration. */
  async recompute(envelope: EnvelopeView): Promise<ConfigSubmission> {
    const isUpdate = envelope.type === HeaderType.CONFIG_UPDATE
    if (isUpdate) this.deps.filters.classify(envelope)
    return this.compute(isUpdate ? envelope : new EnvelopeView(extractConfigUpdate(envelope)))
  }

  /**
   * Validates a CONFIG envelope from another orderer by every rule of `propose` except expiry and the checks of the handover and the quorum.
   *
   * @throws OrderError
   */
  async verify(envelope: EnvelopeView): Promise<ConfigSubmission> {
    const { filters, provider } = this.deps
    const current = this.deps.config()
    await filters.passConfig(current, envelope)
    const update = new EnvelopeView(await asOrderError(async () => extractConfigUpdate(envelope)))
    filters.classify(update)
    await filters.pass(current, update, 'config-update', 'ignore-expiry')
    // The quotas come first, because they bound the work of loading the result.
    const { next, configEnvelope: data } = await this.apply(current, update)
    assertUnpadded(envelope, data)
    await asOrderError(() => validateConfigTransaction(current, envelope, provider))
    return {
      ...submissionOf(envelope, current.sequence),
      next: withinEpoch(current.ordering, next.ordering),
      isForced: isForcedIn(update),
    }
  }

  private async wrap(data: Uint8Array): Promise<EnvelopeView> {
    const { signer, channel, clock, random } = this.deps
    return new EnvelopeView(
      await configEnvelope(channel, data, signer, { timestamp: clock.now(), nonce: random.bytes(NONCE_BYTES) }),
    )
  }
}

function isForcedIn({ data }: EnvelopeView): boolean {
  return isForced(ConfigUpdate.decode(ConfigUpdateEnvelope.decode(data).configUpdate))
}

/** Compares sizes, not bytes, because another implementation may encode the same maps in another order. */
function assertUnpadded(envelope: EnvelopeView, data: Uint8Array): void {
  const [found, limit] = [envelope.bytes.length - data.length, MAX_UPDATE_FRAMING_BYTES]
  if (found <= limit) return
  const message = `the config transaction has ${found} bytes apart from its configuration and its update; the maximum is ${limit}`
  throw new OrderError('ORDER_CONFIG_REFUSED', message, { reason: 'CHANNEL_TOO_LARGE', found, limit })
}

/** Runs a config rule and converts its rejection, of any error family, into an OrderError for the sender. */
async function asOrderError<T>(rule: () => Promise<T>): Promise<T> {
  try {
    return await rule()
  } catch (cause) {
    if (!isVerdict(cause) || cause instanceof OrderError) throw cause
    // The sender may have read config blocks that this orderer has not received yet.
    if (cause.data.isAhead === true) {
      const message = `this orderer does not have the configuration that the update is based on yet, or the versions in the update are too high: ${messageOf(cause)}`
      throw new OrderError('ORDER_UNAVAILABLE', message, { reason: cause.code, ...cause.data }, { cause })
    }
    throw new OrderError('ORDER_CONFIG_REFUSED', messageOf(cause), { reason: cause.code, ...cause.data }, { cause })
  }
}
