import type { Identity, IdentityProvider } from '@heddle/api'
import { checkType, decodingUpdate, malformed, readConfigEnvelope } from '@heddle/api/internal/channel/config-envelope'
import { ConfigUpdateError } from '@heddle/api/internal/channel/errors'
import { MAX_CONFIG_UPDATE_DECODED_ELEMENTS } from '@heddle/api/internal/model/protocol-limits'
import { EnvelopeView } from '@heddle/api/ledger'
import {
  Config,
  ConfigEnvelope,
  type ConfigGroup,
  ConfigUpdate,
  ConfigUpdateEnvelope,
  defaultDecodeLimits,
  Envelope,
  HeaderType,
} from '@heddle/api/model'
import type { ChannelConfig } from '../config/channel-config.ts'
import { type ConfigMap, configTree, nextVersion } from '../config/config-map.ts'
import { checkTransition } from '../config/config-transition.ts'
import { withEarlierLists } from '../config/listed-nodes.ts'
import { channelConfigFrom } from '../config/load-config.ts'
import { authorizeUpdate } from './authorize-update.ts'

const decodeLimits = { ...defaultDecodeLimits, maxElements: MAX_CONFIG_UPDATE_DECODED_ELEMENTS }

/** A validated config update and its result. */
export interface AppliedUpdate {
  /** Payload data of the CONFIG envelope that the ordering node wraps and signs. */
  readonly configEnvelope: Uint8Array
  readonly next: ChannelConfig
  readonly update: ConfigUpdate
}

/** A config update whose signatures satisfy the mod_policy of each element that it changes. */
export interface AuthorizedUpdate {
  readonly view: EnvelopeView
  readonly update: ConfigUpdate
  /** The elements before the update. */
  readonly elements: ConfigMap
  readonly changes: ConfigMap
  /** The members whose signatures verify. */
  readonly signers: readonly Identity[]
  /** The resulting tree, which is not validated yet. */
  readonly channelGroup: ConfigGroup
}

/**
 * Applies a CONFIG_UPDATE envelope to the current configuration. It checks versions, signatures, policies, the resulting
 * configuration and the transition. These rules decide whether a config block is valid; `admitConfigUpdate` has the rest.
 *
 * @throws ConfigUpdateError, ChannelError
 */
export async function applyConfigUpdate(
  current: ChannelConfig,
  updateEnvelope: EnvelopeView | Uint8Array,
  provider: IdentityProvider,
): Promise<AppliedUpdate> {
  const view = updateEnvelope instanceof Uint8Array ? new EnvelopeView(updateEnvelope) : updateEnvelope
  return loadUpdate(current, await authorizeEnvelope(current, view, provider), provider)
}

/** The first step of {@link applyConfigUpdate}: checks versions, signatures and policies. */
export async function authorizeEnvelope(
  current: ChannelConfig,
  view: EnvelopeView,
  provider: IdentityProvider,
): Promise<AuthorizedUpdate> {
  const { envelope, update } = readUpdate(view)
  const { elements, changes, signers } = await decodedAsync(() => authorizeUpdate(current, update, envelope, provider))
  const channelGroup = configTree(new Map([...elements, ...changes]))
  if (channelGroup === undefined)
    throw new ConfigUpdateError('CONFIG_UPDATE_INCOMPLETE', 'a group of the result lists an element that it lacks')
  return { view, update, elements, changes, signers, channelGroup }
}

/** The second step of {@link applyConfigUpdate}: validates the resulting configuration and the transition. */
export function loadUpdate(
  current: ChannelConfig,
  { view, update, channelGroup }: AuthorizedUpdate,
  provider: IdentityProvider,
): AppliedUpdate {
  const config: Config = { sequence: nextVersion(current.sequence), channelGroup }
  const next = withEarlierLists(channelConfigFrom(current.channel, config, provider), current)
  checkTransition(current, next)
  const lastUpdate: Envelope = { payload: view.payload, signature: view.signature }
  return { configEnvelope: ConfigEnvelope.encode({ config, lastUpdate }), next, update }
}

/**
 * Validates a CONFIG envelope from a block by reapplying its update, and returns the resulting configuration.
 *
 * @throws ConfigUpdateError, ChannelError
 */
export async function validateConfigTransaction(
  current: ChannelConfig,
  transaction: EnvelopeView | Uint8Array,
  provider: IdentityProvider,
): Promise<ChannelConfig> {
  const view = transaction instanceof Uint8Array ? new EnvelopeView(transaction) : transaction
  const { config, lastUpdate } = readConfigEnvelope(view)
  if (config === undefined || lastUpdate === undefined) {
    throw new ConfigUpdateError('CONFIG_UPDATE_MALFORMED', 'the config transaction lacks its configuration or its update')
  }
  const sequence = nextVersion(current.sequence)
  if (config.sequence !== sequence) {
    throw new ConfigUpdateError(
      'CONFIG_TRANSACTION_SEQUENCE',
      `config transaction of sequence ${config.sequence}, the next is ${sequence}`,
      {
        found: `${config.sequence}`,
        expected: `${sequence}`,
      },
    )
  }
  const { next } = await applyConfigUpdate(current, Envelope.encode(lastUpdate), provider)
  if (Buffer.compare(Config.encode(config), next.configBytes) !== 0) {
    throw new ConfigUpdateError(
      'CONFIG_TRANSACTION_DIFFERS',
      'the configuration in the config transaction differs from the result of its update',
      {
        sequence,
      },
    )
  }
  return next
}

/** @throws ConfigUpdateError CONFIG_UPDATE_MALFORMED */
export function readUpdate(view: EnvelopeView): { envelope: ConfigUpdateEnvelope; update: ConfigUpdate } {
  return decodingUpdate(() => {
    checkType(view, HeaderType.CONFIG_UPDATE)
    const envelope = ConfigUpdateEnvelope.decode(view.data)
    return { envelope, update: ConfigUpdate.decode(envelope.configUpdate, decodeLimits) }
  })
}

async function decodedAsync<T>(read: () => Promise<T>): Promise<T> {
  try {
    return await read()
  } catch (cause) {
    throw malformed(cause)
  }
}
