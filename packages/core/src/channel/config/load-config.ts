import type { IdentityProvider } from '@heddle/api'
import { readConsenters } from '@heddle/api/internal/channel/consenters'
import { parseDuration } from '@heddle/api/internal/channel/duration'
import { channelGroupOf } from '@heddle/api/internal/channel/edit-tree'
import { ChannelError } from '@heddle/api/internal/channel/errors'
import { signatureLimit } from '@heddle/api/internal/model/signature-size'
import type { Block } from '@heddle/api/ledger'
import { compareUtf8 } from '@heddle/api/ledger'
import type { Capabilities } from '@heddle/api/model'
import { Config, ConfigEnvelope, type ConfigGroup, ConsensusTypeState, DecodeError, HeaderType } from '@heddle/api/model'
import type { OrderingConfig } from '@heddle/api/ordering-service'
import { policyManager } from '../policy/policy-manager.ts'
import { absoluteAcls } from './acls.ts'
import { type CapabilitySection, checkCapabilities, isCurrent } from './capabilities.ts'
import type { ChannelConfig } from './channel-config.ts'
import { configMap, ROOT } from './config-map.ts'
import { APPLICATION_VALUES, CHANNEL_VALUES, checkValue, groupValues, ORDERER_VALUES, required } from './group-values.ts'
import { checkChannelName } from './names.ts'
import { applicationOrganization, MspDefinitions, ordererOrganization } from './organizations.ts'

/** Fabric's names for the HashingAlgorithm value. Block hashes use SHA-256 regardless. */
const HASHING_ALGORITHMS: ReadonlySet<string> = new Set(['SHA256', 'SHA3_256'])
const BLOCK_WIDTH = 0xffffffff
/** Channel capabilities that allow per-organization orderer endpoints without global addresses. */
const ENDPOINTS_SINCE = ['V1_4_2', 'V1_4_3', 'V2_0', 'V3_0']
const GROUPS: ReadonlySet<string> = new Set(['Orderer', 'Application'])

type ConfigProvider = Pick<IdentityProvider, 'createMembership' | 'maxSignatureBytes' | 'signatureFormat'>

/**
 * Decodes and validates a configuration.
 *
 * @throws ChannelError
 */
export function channelConfigFrom(channel: string, config: Config, provider: ConfigProvider): ChannelConfig {
  checkChannelName(channel)
  const root = channelGroupOf(config)
  // Rejects illegal names anywhere in the tree.
  configMap(root)
  const { sequence } = config
  if (typeof sequence !== 'number') throw new ChannelError('CHANNEL_MALFORMED', `config sequence ${sequence}`)
  const channelSection = readChannel(root, provider.signatureFormat?.().capability)
  const msps = new MspDefinitions(provider, {
    ed25519: channelSection.capabilities.has('V3_0'),
    twoRoles: !isCurrent('channel', channelSection.capabilities),
  })
  const orderer = readOrderer(section(root, 'Orderer'), sequence, msps, channelSection.capabilities)
  const application = readApplication(section(root, 'Application'), msps)
  const membership = msps.membership()
  const perOrganization = orderer.organizations.flatMap(({ endpoints }) => endpoints)
  if (channelSection.capabilities.has('V3_0')) checkAddressesOfV3(channelSection.addresses, orderer.organizations)
  // Fabric peers crash on a configuration without orderer addresses.
  if (!ENDPOINTS_SINCE.some((name) => channelSection.capabilities.has(name)))
    checkValue(
      channelSection.addresses.length > 0,
      `/${ROOT}/OrdererAddresses`,
      'it is empty, and no capability enables per-organization endpoints',
    )
  return Object.freeze({
    channel,
    sequence,
    config,
    configBytes: Config.encode(config),
    membership,
    mspDefinitions: msps.byId,
    membershipRules: msps.rules,
    policies: policyManager(`/${ROOT}`, root, membership),
    ordering: orderer.ordering,
    ordererAddresses: [...new Set([...channelSection.addresses, ...perOrganization])],
    organizations: { application: application.organizations, orderer: orderer.organizations },
    capabilities: { channel: channelSection.capabilities, orderer: orderer.capabilities, application: application.capabilities },
    acls: application.acls,
    consortium: channelSection.consortium,
    consenters: orderer.consenters,
    kafkaBrokers: orderer.kafkaBrokers,
    maxChannels: orderer.maxChannels,
    maxSignatureBytes: signatureLimit(provider),
  })
}

/**
 * Returns the configuration in a genesis or config block. It does not check the signatures or the transition from the
 * previous configuration; see `validateConfigTransaction`.
 *
 * @throws ChannelError CHANNEL_NOT_A_CONFIG_BLOCK, or as `channelConfigFrom`
 */
export function channelConfigFromBlock(block: Block, provider: ConfigProvider): ChannelConfig {
  const { channel, config } = readConfigBlock(block)
  return channelConfigFrom(channel, config, provider)
}

/**
 * Returns the unvalidated config in a config block.
 *
 * @throws ChannelError
 */
export function readConfigBlock(block: Block): { channel: string; config: Config } {
  if (block.data.length !== 1) throw notAConfigBlock(block, `holds ${block.data.length} envelopes`)
  const envelope = block.envelope(0)
  try {
    if (envelope.type !== HeaderType.CONFIG) throw notAConfigBlock(block, `holds an envelope of type ${envelope.type}`)
    const { config } = ConfigEnvelope.decode(envelope.data)
    if (config === undefined) throw notAConfigBlock(block, 'holds an empty config envelope')
    return { channel: envelope.channelId, config }
  } catch (cause) {
    if (!(cause instanceof DecodeError)) throw cause
    throw notAConfigBlock(block, 'does not decode', cause)
  }
}

function notAConfigBlock(block: Block, reason: string, cause?: unknown): ChannelError {
  return new ChannelError('CHANNEL_NOT_A_CONFIG_BLOCK', `block ${block.number} ${reason}`, { block: block.number }, { cause })
}

function section(root: ConfigGroup, name: string): ConfigGroup {
  for (const group of root.groups.keys()) {
    if (!GROUPS.has(group)) {
      const path = `/${ROOT}/${group}`
      // Orderers up to Fabric 2.x store their consortiums in a system channel.
      const message =
        group === 'Consortiums' ? `${path}: the system channel of Fabric 1 and 2 is not supported` : `unknown group ${path}`
      throw new ChannelError('CHANNEL_UNKNOWN_GROUP', message, { path })
    }
  }
  const group = root.groups.get(name)
  if (group === undefined)
    throw new ChannelError('CHANNEL_MISSING_GROUP', `the channel configuration lacks the group /${ROOT}/${name}`, {
      path: `/${ROOT}/${name}`,
    })
  return group
}

function readChannel(root: ConfigGroup, providedCapability: string | undefined) {
  const values = groupValues(`/${ROOT}`, root, CHANNEL_VALUES)
  const hashing = required(values.HashingAlgorithm, `/${ROOT}/HashingAlgorithm`).name
  checkValue(HASHING_ALGORITHMS.has(hashing), `/${ROOT}/HashingAlgorithm`, `unknown algorithm '${hashing}'`)
  const { width } = required(values.BlockDataHashingStructure, `/${ROOT}/BlockDataHashingStructure`)
  checkValue(width === BLOCK_WIDTH, `/${ROOT}/BlockDataHashingStructure`, `width ${width}, must be ${BLOCK_WIDTH}`)
  return {
    capabilities: capabilitiesOf('channel', values.Capabilities, providedCapability),
    addresses: values.OrdererAddresses?.addresses ?? [],
    consortium: values.Consortium?.name ?? '',
  }
}

function checkAddressesOfV3(
  global: readonly string[],
  organizations: readonly { name: string; endpoints: readonly string[] }[],
): void {
  checkValue(global.length === 0, `/${ROOT}/OrdererAddresses`, 'global orderer addresses are not allowed with capability V3_0')
  for (const { name, endpoints } of organizations) {
    checkValue(
      endpoints.length > 0,
      `/${ROOT}/Orderer/${name}/Endpoints`,
      'capability V3_0 requires endpoints for each orderer organization',
    )
  }
}

function readOrderer(group: ConfigGroup, sequence: number, msps: MspDefinitions, channelCapabilities: ReadonlySet<string>) {
  const path = `/${ROOT}/Orderer`
  const values = groupValues(path, group, ORDERER_VALUES)
  const consensus = required(values.ConsensusType, `${path}/ConsensusType`)
  checkValue(consensus.type !== '', `${path}/ConsensusType`, 'the type is empty')
  const timeoutText = required(values.BatchTimeout, `${path}/BatchTimeout`).timeout
  const batchTimeout = parseDuration(timeoutText)
  checkValue(
    batchTimeout !== undefined && batchTimeout > 0,
    `${path}/BatchTimeout`,
    `'${timeoutText}' is not a positive duration`,
  )
  const consenters = values.Orderers?.consenterMapping ?? []
  const ordering: OrderingConfig = Object.freeze({
    sequence,
    consensusType: consensus.type,
    consensusMetadata: consensus.metadata,
    maintenance: consensus.state === ConsensusTypeState.STATE_MAINTENANCE,
    batchSize: batchSizeOf(`${path}/BatchSize`, required(values.BatchSize, `${path}/BatchSize`)),
    batchTimeout,
    ...readConsenters(consenters, group.policies.get('BlockValidation')?.policy, channelCapabilities),
  })
  return {
    ordering,
    capabilities: capabilitiesOf('orderer', values.Capabilities),
    organizations: byName(group).map(([name, each]) => ordererOrganization(`${path}/${name}`, name, each, msps)),
    consenters,
    kafkaBrokers: values.KafkaBrokers?.brokers ?? [],
    maxChannels: Number(values.ChannelRestrictions?.maxCount ?? 0),
  }
}

function batchSizeOf(path: string, size: OrderingConfig['batchSize']): OrderingConfig['batchSize'] {
  const { maxMessageCount, absoluteMaxBytes, preferredMaxBytes } = size
  checkValue(maxMessageCount > 0, path, 'maxMessageCount is 0')
  checkValue(absoluteMaxBytes > 0, path, 'absoluteMaxBytes is 0')
  checkValue(preferredMaxBytes > 0, path, 'preferredMaxBytes is 0')
  checkValue(
    preferredMaxBytes <= absoluteMaxBytes,
    path,
    `preferredMaxBytes ${preferredMaxBytes} is above absoluteMaxBytes ${absoluteMaxBytes}`,
  )
  return { maxMessageCount, absoluteMaxBytes, preferredMaxBytes }
}

function readApplication(group: ConfigGroup, msps: MspDefinitions) {
  const path = `/${ROOT}/Application`
  const values = groupValues(path, group, APPLICATION_VALUES)
  return {
    capabilities: capabilitiesOf('application', values.Capabilities),
    organizations: byName(group).map(([name, each]) => applicationOrganization(`${path}/${name}`, name, each, msps)),
    acls: absoluteAcls(values.ACLs),
  }
}

function capabilitiesOf(section: CapabilitySection, value: Capabilities | undefined, provided?: string): ReadonlySet<string> {
  const names = new Set([...(value?.capabilities.keys() ?? [])].sort(compareUtf8))
  checkCapabilities(section, names, provided)
  return names
}

function byName(group: ConfigGroup): [string, ConfigGroup][] {
  return [...group.groups].sort(([a], [b]) => compareUtf8(a, b))
}
