import type { IdentityProvider } from '@heddle/api'
import type { Identity } from '@heddle/api/identity'
import { decodingUpdate } from '@heddle/api/internal/channel/config-envelope'
import { ChannelError, ConfigUpdateError } from '@heddle/api/internal/channel/errors'
import { extraSignatureBytes } from '@heddle/api/internal/model/signature-size'
import type { EnvelopeView } from '@heddle/api/ledger'
import { type ConfigGroup, type ConfigUpdate, ConfigUpdateEnvelope } from '@heddle/api/model'
import { pluginCapabilities } from '../config/capabilities.ts'
import type { ChannelConfig } from '../config/channel-config.ts'
import { type ConfigElement, type ConfigMap, configMap } from '../config/config-map.ts'
import { checkConsensusMigration } from '../config/config-transition.ts'
import { hasUnsupportedKey } from '../policy/signed-data.ts'
import { changesOf, signedData } from './authorize-update.ts'
import { checkConsenters } from './check-consenters.ts'
import { checkMspCosts, checkSignerCosts } from './check-cost.ts'
import { computeConfigUpdate } from './compute-update.ts'
import { type AppliedUpdate, authorizeEnvelope, loadUpdate, readUpdate } from './config-transaction.ts'
import { MAX_UPDATE_FRAMING_BYTES, MAX_UPDATE_FRAMING_BYTES_PER_ORGANIZATION, SIGNATURES_PER_ORGANIZATION } from './limits.ts'
import { checkQuotas, organizationGroups } from './organization-quota.ts'
import { checkPrecondition } from './precondition.ts'

const NONE = new Uint8Array(0)

/**
 * Applies a config update that is not ordered yet, with every rule that orderers enforce in addition to those of
 * `applyConfigUpdate`. Ingress, a Raft leader and BFT consenters call it before they propose or vote. It must never judge a decided
 * block: Fabric and earlier releases order updates that it refuses.
 *
 * @throws ConfigUpdateError, ChannelError, IdentityError
 */
export async function admitConfigUpdate(
  current: ChannelConfig,
  envelope: EnvelopeView,
  provider: IdentityProvider,
): Promise<AppliedUpdate> {
  decodingUpdate(() => checkSignerCosts(current, signedData(ConfigUpdateEnvelope.decode(envelope.data))))
  const authorized = await authorizeEnvelope(current, envelope, provider)
  const { update, changes, signers, channelGroup } = authorized
  // An organization can give its own elements a mod_policy that no signature is needed for.
  if (signers.length === 0)
    throw new ConfigUpdateError('CONFIG_UPDATE_NOT_AUTHORIZED', 'no member of the channel has signed the update', { signers: [] })
  checkPrecondition(update, authorized)
  checkAllApplied(update, changes, configMap(channelGroup))
  // This throws CONFIG_UPDATE_NO_CHANGE if only versions differ.
  computeConfigUpdate(current.channel, current.config, { ...current.config, channelGroup })
  checkFraming(envelope, changes, framingLimit(channelGroup, current))
  // The quotas bound the work of loading the result.
  decodingUpdate(() => checkQuotas(current, channelGroup))
  checkMspCosts(current, channelGroup, provider)
  const applied = loadUpdate(current, authorized, provider)
  checkConsensusMigration(current, applied.next, update)
  checkConsenters(current, applied.next)
  checkCapabilitiesKept(current, applied.next)
  checkSignersKept(current, applied.next, signers)
  return applied
}

/**
 * Rejects an update that refers to versions which the channel has left behind. It verifies no signature. An update with versions that the
 * channel has not reached passes, because it may follow one that is still being ordered.
 *
 * @throws ConfigUpdateError, ChannelError
 */
export function checkNotStale(current: ChannelConfig, envelope: EnvelopeView): void {
  try {
    changesOf(current, readUpdate(envelope).update)
  } catch (error) {
    if (!(error instanceof ConfigUpdateError) || error.data.isAhead !== true) throw error
  }
}

/** A node may start from a snapshot or a later config block, and must still learn that it needs a plugin for the blocks before. */
function checkCapabilitiesKept(current: ChannelConfig, next: ChannelConfig): void {
  const [capability] = pluginCapabilities(current.capabilities.channel).filter((name) => !next.capabilities.channel.has(name))
  if (capability === undefined) return
  const message = `the capability ${capability} cannot be removed, because the ledger may have signatures that need it`
  throw new ConfigUpdateError('CONFIG_UPDATE_FORBIDDEN', message, { capability })
}

/** Without V3_0, administrators with Ed25519 keys could not sign the update that adds it again. */
function checkSignersKept(current: ChannelConfig, next: ChannelConfig, signers: readonly Identity[]): void {
  if (!current.capabilities.channel.has('V3_0') || next.capabilities.channel.has('V3_0')) return
  const mspId = signers.find(({ bytes }) => hasUnsupportedKey(next.membership, bytes))?.mspId
  if (mspId === undefined) return
  const message = `the capability V3_0 cannot be removed, because a signer of ${mspId} has an Ed25519 key and could not undo the update`
  throw new ConfigUpdateError('CONFIG_UPDATE_LOCKS_OUT', message, { capability: 'V3_0', mspId })
}

function framingLimit(root: ConfigGroup, { maxSignatureBytes }: ChannelConfig): number {
  const extra = SIGNATURES_PER_ORGANIZATION * extraSignatureBytes(maxSignatureBytes)
  return MAX_UPDATE_FRAMING_BYTES + organizationGroups(root).size * (MAX_UPDATE_FRAMING_BYTES_PER_ORGANIZATION + extra)
}

/**
 * Rejects what the update writes but the result lacks. No policy is evaluated for such an element: a new one is authorized by the
 * mod_policy of its group, and only if the group's version changes.
 */
function checkAllApplied({ writeSet }: ConfigUpdate, changes: ConfigMap, result: ConfigMap): void {
  for (const [key, written] of configMap(writeSet)) {
    const kept = result.get(key)
    const content = contentOf(written)
    // An unchanged element is listed by its version alone, or as it is.
    if (kept !== undefined && (content.length === 0 || Buffer.compare(content, contentOf(kept)) === 0)) continue
    const reason = changes.has(key) ? 'the version of its group' : 'its version'
    const message = `no policy authorizes writing ${key}, because the update does not raise ${reason}`
    throw new ConfigUpdateError('CONFIG_UPDATE_NOT_AUTHORIZED', message, { element: key })
  }
}

/** Rejects padding, such as unknown fields and surplus signatures. The envelope stays in a config block, which every node keeps. */
function checkFraming(envelope: EnvelopeView, changes: ConfigMap, limit: number): void {
  const changed = [...changes.values()].reduce((sum, each) => sum + contentOf(each).length + each.item.modPolicy.length, 0)
  const found = envelope.bytes.length - changed
  if (found <= limit) return
  const message = `the update has ${found} bytes apart from the values and policies that it changes; the maximum is ${limit}`
  throw new ChannelError('CHANNEL_TOO_LARGE', message, { found, limit })
}

function contentOf({ kind, item }: ConfigElement): Uint8Array {
  if (kind === 'group') return NONE
  return kind === 'value' ? item.value : (item.policy?.value ?? NONE)
}
