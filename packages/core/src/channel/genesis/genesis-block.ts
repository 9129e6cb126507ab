import { formatDuration } from '@heddle/api/internal/channel/duration'
import { setBlockSigners } from '@heddle/api/internal/channel/edit-block-signers'
import { ChannelError } from '@heddle/api/internal/channel/errors'
import { Block } from '@heddle/api/ledger'
import {
  ACLs,
  BatchSize,
  BatchTimeout,
  BlockDataHashingStructure,
  BlockMetadataIndex,
  Capabilities,
  ChannelHeader,
  ChannelRestrictions,
  Config,
  ConfigEnvelope,
  type ConfigGroup,
  ConsensusType,
  Consortium,
  Envelope,
  HashingAlgorithm,
  HeaderType,
  KafkaBrokers,
  LastConfig,
  Metadata,
  OrdererAddresses,
  OrdererBlockMetadata,
  Payload,
  SignatureHeader,
  sha256,
  transactionId,
} from '@heddle/api/model'
import { checkNewCapabilities } from '../config/capabilities.ts'
import { checkChannelName } from '../config/names.ts'
import { setConsenterMapping } from '../update/edit-consenters.ts'
import { APPLICATION_POLICIES, CHANNEL_POLICIES } from './default-policies.ts'
import {
  type ApplicationDefinition,
  DEFAULT_BATCH_SIZE,
  DEFAULT_BATCH_TIMEOUT_MS,
  DEFAULT_CAPABILITIES,
  type GenesisDefinition,
  type GenesisOrdering,
} from './definition.ts'
import { addGroup, addPolicies, addValue, newGroup, ORDERER_ADMINS } from './group-builder.ts'
import { applicationOrganizationGroup, ordererOrganizationGroup, orderersOf } from './organization-group.ts'

/** The version that configtxgen writes into the channel header of a genesis block. */
const HEADER_VERSION = 1
const NONCE_BYTES = 24
const NONE = new Uint8Array(0)

/** The inputs that distinguish genesis blocks with the same definition. */
export interface GenesisOptions {
  /** Milliseconds since the Unix epoch, truncated to seconds. Default 0. */
  readonly timestamp?: number
  /** 24 bytes. Default: derived from the hash of the configuration. */
  readonly nonce?: Uint8Array
}

/**
 * Creates block 0 of a new channel, in the format of Fabric's configtxgen. Without options it is a pure function of the
 * definition, so every node can create it independently. Use `channelConfigFromBlock` to validate the configuration.
 *
 * @throws ChannelError CHANNEL_BAD_NAME, CHANNEL_BAD_POLICY, CHANNEL_BAD_DEFINITION
 */
export function genesisBlock(definition: GenesisDefinition, { timestamp = 0, nonce }: GenesisOptions = {}): Block {
  const config = genesisConfig(definition)
  const unique = nonce ?? sha256(Config.encode(config)).subarray(0, NONCE_BYTES)
  const payload = Payload.encode({
    header: {
      channelHeader: ChannelHeader.encode({
        type: HeaderType.CONFIG,
        version: HEADER_VERSION,
        timestamp: { seconds: Math.floor(timestamp / 1000), nanos: 0 },
        channelId: definition.channel,
        txId: transactionId(unique, NONE),
      }),
      signatureHeader: SignatureHeader.encode({ nonce: unique }),
    },
    data: ConfigEnvelope.encode({ config }),
  })
  return genesisBlockOf([Envelope.encode({ payload })])
}

/** Creates the genesis block with this data, and with the metadata that every genesis block has. */
export function genesisBlockOf(data: readonly Uint8Array[]): Block {
  return Block.create(0, NONE, data).withMetadata({
    [BlockMetadataIndex.SIGNATURES]: Metadata.encode({ value: OrdererBlockMetadata.encode({ lastConfig: { index: 0 } }) }),
    [BlockMetadataIndex.LAST_CONFIG]: Metadata.encode({ value: LastConfig.encode({ index: 0 }) }),
  })
}

/** Creates the config tree of a new channel. Throws the same errors as {@link genesisBlock}. */
export function genesisConfig(definition: GenesisDefinition): Config {
  checkChannelName(definition.channel)
  const { capabilities = {}, ordererAddresses = [], consortium = '' } = definition
  const levels = { ...DEFAULT_CAPABILITIES, ...capabilities }
  for (const section of ['channel', 'orderer', 'application'] as const) checkNewCapabilities(section, levels[section])
  const root = newGroup()
  addPolicies('/Channel', root, { ...CHANNEL_POLICIES, ...definition.policies })
  addValue(root, 'HashingAlgorithm', HashingAlgorithm, { name: 'SHA256' })
  addValue(root, 'BlockDataHashingStructure', BlockDataHashingStructure, { width: 0xffffffff })
  if (ordererAddresses.length > 0)
    addValue(root, 'OrdererAddresses', OrdererAddresses, { addresses: ordererAddresses }, ORDERER_ADMINS)
  if (consortium !== '') addValue(root, 'Consortium', Consortium, { name: consortium })
  addCapabilities(root, levels.channel)
  root.groups.set('Orderer', ordererGroup(definition.ordering, levels.orderer))
  root.groups.set('Application', applicationGroup(definition.application, levels.application))
  const config = { sequence: 0, channelGroup: root }
  const { consenters = [], organizations, orderers = organizations.flatMap(orderersOf), policies } = definition.ordering
  if (consenters.length > 0) return setConsenterMapping(config, consenters)
  return policies?.BlockValidation === undefined ? setBlockSigners(config, orderers) : config
}

function ordererGroup(ordering: GenesisOrdering, capabilities: readonly string[]): ConfigGroup {
  const path = '/Channel/Orderer'
  const { organizations, type, metadata = NONE, kafkaBrokers = [] } = ordering
  if (organizations.length === 0) throw new ChannelError('CHANNEL_BAD_DEFINITION', 'the ordering service has no organization')
  const group = newGroup()
  addPolicies(path, group, { ...CHANNEL_POLICIES, ...ordering.policies })
  addValue(group, 'BatchSize', BatchSize, { ...DEFAULT_BATCH_SIZE, ...ordering.batchSize })
  addValue(group, 'BatchTimeout', BatchTimeout, { timeout: formatDuration(ordering.batchTimeout ?? DEFAULT_BATCH_TIMEOUT_MS) })
  addValue(group, 'ChannelRestrictions', ChannelRestrictions, { maxCount: ordering.maxChannels ?? 0 })
  addCapabilities(group, capabilities)
  if (kafkaBrokers.length > 0) addValue(group, 'KafkaBrokers', KafkaBrokers, { brokers: kafkaBrokers })
  addValue(group, 'ConsensusType', ConsensusType, { type, metadata })
  for (const each of organizations) addGroup(path, group, each.name, ordererOrganizationGroup(`${path}/${each.name}`, each))
  return group
}

function applicationGroup(application: ApplicationDefinition, capabilities: readonly string[]): ConfigGroup {
  const path = '/Channel/Application'
  const { organizations, policies, acls = {} } = application
  if (organizations.length === 0) throw new ChannelError('CHANNEL_BAD_DEFINITION', 'the channel has no organization with peers')
  const group = newGroup()
  addPolicies(path, group, { ...APPLICATION_POLICIES, ...policies })
  const entries = Object.entries(acls).map(([resource, policyRef]) => [resource, { policyRef }] as const)
  if (entries.length > 0) addValue(group, 'ACLs', ACLs, { acls: new Map(entries) })
  addCapabilities(group, capabilities)
  for (const each of organizations) addGroup(path, group, each.name, applicationOrganizationGroup(`${path}/${each.name}`, each))
  return group
}

function addCapabilities(group: ConfigGroup, names: readonly string[]): void {
  if (names.length > 0) addValue(group, 'Capabilities', Capabilities, { capabilities: new Map(names.map((name) => [name, {}])) })
}
