import { isAbsolute, resolve } from 'node:path'
import { fileURLToPath } from 'node:url'
import type { Plugin, PluginKind } from '@heddle/api'
import { checkShape, type Problem, pathText, pluginObject } from '@heddle/api/internal/config/check-shape'
import { ConfigError } from '@heddle/api/internal/config/errors'
import { scaledToMemory } from '@heddle/api/utilities'
import { DEFAULTS } from '@heddle/core/internal/config/defaults'
import type {
  AuthorityConfig,
  BatchConfig,
  ChaincodeConfig,
  ChaincodeDefinition,
  ChaincodeServerConfig,
  ChannelDefinition,
  ChannelMembers,
  Listener,
  NetworkConfig,
  NetworkDefinition,
  OrdererDefinition,
  OrdererOrganizationConfig,
  OrderingChoice,
  OrderingDefinition,
  OrganizationConfig,
  OrganizationDefinition,
  PluginChoice,
  PluginReference,
  ServiceConfig,
  ServiceDefinition,
} from '@heddle/core/internal/config/definition'
import { resolveFabricChannels } from '@heddle/core/internal/config/fabric-channel'
import { channelPolicyProblems } from './channel-rules.ts'
import { readCollectionsFile } from './collections.ts'
import { consortiumProblems, joinedChannelNames } from './consortium.ts'
import { contradictions, type Organizations, organizationProblems, sourceProblems } from './contradictions.ts'
import { chaincodePolicyProblems } from './endorsement-policy.ts'
import { resolveListener, resolveNode, resolveOperations } from './listeners.ts'
import { NETWORK_SCHEMA } from './schema.ts'

/** The origin of a definition, which determines some defaults. */
export interface ConfigOrigin {
  /** The file URL of the config file or calling module, against which relative paths and plugin names are resolved. */
  readonly base?: string | undefined
  /** `file` defaults to the process runtime and folder storage; `code` to the inline runtime and memory. */
  readonly from: 'code' | 'file'
  /** Returns the file position of a config path, for error messages. */
  readonly locate?: (path: readonly (string | number)[]) => string
}

/**
 * Validates a definition, fills in every default and freezes the result.
 *
 * @throws ConfigError CONFIG_INVALID for shapes and names, CONFIG_CONTRADICTION for relations between options
 */
export function resolveConfig(definition: NetworkDefinition, origin: ConfigOrigin): NetworkConfig {
  throwIfAny('CONFIG_INVALID', checkShape(NETWORK_SCHEMA, definition), origin)
  const { consortium = DEFAULTS.consortium.value } = definition
  if (definition.organizations.length === 0 && !consortium)
    throwIfAny('CONFIG_INVALID', [{ path: ['organizations'], message: 'needs at least 1 element' }], origin)
  const folder = folderOf(definition, origin)
  const organizations = definition.organizations.map(organization)
  const orderers = consortium && definition.orderers === undefined ? [] : ordererOrganizations(definition.orderers, organizations)
  const given = consortium
    ? Object.fromEntries(joinedChannelNames(folder).map((name) => [name, definition.channels?.[name] ?? {}]))
    : (definition.channels ?? DEFAULTS.channels.value)
  const channels = Object.entries<ChannelDefinition>(given).map(([name, channel]): ChannelMembers => {
    const {
      organizations: members,
      peers,
      orderers: serving,
      batch,
      capabilities,
      policies,
      acls,
      snapshots = {},
      fork,
    } = channel ?? {}
    return {
      name,
      organizations: members ?? organizations.map((each) => each.name),
      ...(peers && { peers }),
      ...(serving && { orderers: serving }),
      batch: batchOf(batch),
      explicitBatch: batch ?? {},
      ...(capabilities && { capabilities }),
      policies: policies ?? {},
      acls: acls ?? {},
      fork: fork === undefined ? undefined : absolute(fork, origin),
      snapshots: Object.fromEntries(Object.entries(snapshots).map(([peer, path]) => [peer, absolute(path, origin)])),
    }
  })
  const chaincodes = Object.entries(definition.chaincodes ?? {}).map(([name, each]) =>
    chaincode(name, each ?? {}, channels, origin),
  )
  // A member of a consortium may configure a chaincode for a channel that it has not joined yet.
  if (consortium)
    for (const [index, each] of chaincodes.entries())
      chaincodes[index] = {
        ...each,
        channels: each.channels.filter((name) => Object.hasOwn(given, name)),
        intendedChannels: definition.chaincodes?.[each.name]?.channels ?? 'all',
      }
  const operations = resolveOperations(definition.operations)
  const isTest = origin.from === 'code' && folder === undefined
  const { debug = {} } = definition
  const isDebugged = (aid: 'traces' | 'determinism') => (typeof debug === 'boolean' ? debug : (debug[aid] ?? isTest))
  const config: NetworkConfig = {
    name: definition.name ?? DEFAULTS.name.value,
    base: origin.base,
    consortium,
    organizations,
    orderers,
    channels,
    chaincodes,
    ordering: reference(definition.ordering, DEFAULTS['ordering.use'].value),
    previousOrdering: definition.previousOrdering && orderingChoice(definition.previousOrdering, organizations),
    stateDb: reference(definition.stateDb, folder === undefined ? 'memory' : 'level'),
    stateDbByPeer: Object.fromEntries(
      Object.entries(definition.stateDbByPeer ?? {}).map(([peer, each]) => [peer, reference(each, '')]),
    ),
    identity: reference(definition.identity, DEFAULTS['identity.use'].value),
    chaincodeRuntime: reference(definition.chaincodeRuntime, origin.from === 'file' ? 'process' : 'inline'),
    externalChaincode: definition.externalChaincode === undefined ? undefined : reference(definition.externalChaincode, ''),
    processChaincode: reference(definition.processChaincode, DEFAULTS['processChaincode.use'].value),
    allowedChaincode: definition.allowedChaincode ?? DEFAULTS.allowedChaincode.value,
    requireTwoPrivateCopies: definition.requireTwoPrivateCopies ?? DEFAULTS.requireTwoPrivateCopies.value,
    debug: { traces: isDebugged('traces'), determinism: isDebugged('determinism') },
    dissemination: reference(definition.dissemination, DEFAULTS['dissemination.use'].value),
    blockStore: reference(definition.blockStore, DEFAULTS['blockStore.use'].value),
    folder,
    nodes: Object.entries(definition.nodes ?? {}).map(([name, given]) => resolveNode(name, given, operations)),
    services: Object.entries(definition.services ?? {}).map(([name, given]) => service(name, given, origin)),
    peerServices: Object.entries(definition.peerServices ?? {}).flatMap(([name, given]) =>
      given === undefined ? [] : { name, ...reference(given, ''), peers: (given as { peers?: readonly string[] }).peers },
    ),
    authorities: authorities(definition, operations),
    fabric: resolveFabricChannels(definition.channels),
    transport: reference(definition.transport, DEFAULTS['transport.use'].value),
    certificateAuthority: reference(definition.certificateAuthority, DEFAULTS['certificateAuthority.use'].value),
    certificates: {
      renewBeforeFraction: definition.certificates?.renewBeforeFraction ?? DEFAULTS['certificates.renewBeforeFraction'].value,
    },
    seed: definition.seed,
    log: { level: definition.log?.level ?? DEFAULTS['log.level'].value, subsystems: definition.log?.subsystems ?? {} },
    operations,
    limits: {
      concurrentEndorsements: definition.limits?.concurrentEndorsements ?? DEFAULTS['limits.concurrentEndorsements'].value,
      heldProposals: definition.limits?.heldProposals ?? DEFAULTS['limits.heldProposals'].value,
      holdLease: definition.limits?.holdLease ?? DEFAULTS['limits.holdLease'].value,
      concurrentSimulations: definition.limits?.concurrentSimulations ?? DEFAULTS['limits.concurrentSimulations'].value,
      concurrentGatewayCalls: definition.limits?.concurrentGatewayCalls ?? DEFAULTS['limits.concurrentGatewayCalls'].value,
      concurrentDeliverStreams: definition.limits?.concurrentDeliverStreams ?? DEFAULTS['limits.concurrentDeliverStreams'].value,
      readWriteSetBytes: definition.limits?.readWriteSetBytes,
      valueBytes: definition.limits?.valueBytes,
      responseBytes: definition.limits?.responseBytes ?? DEFAULTS['limits.responseBytes'].value,
      readBytes: definition.limits?.readBytes ?? DEFAULTS['limits.readBytes'].value,
      pendingBlocks: definition.limits?.pendingBlocks ?? DEFAULTS['limits.pendingBlocks'].value,
      privateDataTimeout: definition.limits?.privateDataTimeout ?? DEFAULTS['limits.privateDataTimeout'].value,
      transientStoreBytes: definition.limits?.transientStoreBytes ?? scaledToMemory(DEFAULTS['limits.transientStoreBytes'].value),
      stateCacheBytes: definition.limits?.stateCacheBytes ?? DEFAULTS['limits.stateCacheBytes'].value,
      scrubPercent: definition.limits?.scrubPercent ?? DEFAULTS['limits.scrubPercent'].value,
      scrubInterval: definition.limits?.scrubInterval ?? DEFAULTS['limits.scrubInterval'].value,
      proposalTimeWindow: definition.limits?.proposalTimeWindow ?? DEFAULTS['limits.proposalTimeWindow'].value,
    },
  }
  throwIfAny(
    'CONFIG_INVALID',
    [...channels.flatMap(channelPolicyProblems), ...chaincodes.flatMap(chaincodePolicyProblems)],
    origin,
  )
  if (consortium) throwIfAny('CONFIG_CONTRADICTION', consortiumProblems(definition, config), origin)
  throwIfAny('CONFIG_CONTRADICTION', contradictions(config), origin)
  return frozen(config)
}

/** Resolves an organization given as a name or an object. */
function organization(given: string | OrganizationDefinition): OrganizationConfig {
  const { name, mspId, group, peers, clients, subjects, keyType, sharedImplicitCollections }: OrganizationDefinition =
    typeof given === 'string' ? { name: given } : given
  const domain = name.toLowerCase()
  const names =
    typeof peers === 'object'
      ? peers
      : Array.from({ length: peers ?? DEFAULTS['organizations.peers'].value }, (_, i) => `peer${i}`)
  return {
    name,
    mspId: mspId ?? `${name}MSP`,
    group: group ?? name,
    peers: names.map((peer) => `${peer}.${domain}`),
    ...(subjects === undefined ? {} : { subjects }),
    ...(keyType && { keyType }),
    clients: clients ?? DEFAULTS['organizations.clients'].value,
    ...(sharedImplicitCollections && { sharedImplicitCollections }),
  }
}

function ordererDefinitions(given: NetworkDefinition['orderers']): readonly OrdererDefinition[] {
  if (Array.isArray(given)) return given
  return typeof given === 'object' ? [given as OrdererDefinition] : [{ nodes: given ?? DEFAULTS.orderers.value }]
}

/** @param peers the application organizations, from which one that also runs orderers takes its MSP ID and group */
function ordererOrganizations(
  given: NetworkDefinition['orderers'],
  peers: readonly OrganizationConfig[],
): OrdererOrganizationConfig[] {
  return ordererDefinitions(given).map(
    ({
      organization: name = DEFAULTS['orderers.organization'].value,
      mspId,
      group,
      subjects,
      keyType,
      nodes = DEFAULTS['orderers.nodes'].value,
    }) => {
      const domain = name.toLowerCase()
      const names = typeof nodes === 'number' ? Array.from({ length: nodes }, (_, i) => `orderer${i}`) : nodes
      const same = peers.find((each) => each.name === name)
      return {
        name,
        mspId: mspId ?? same?.mspId ?? `${name}MSP`,
        group: group ?? same?.group ?? name,
        ...(subjects === undefined ? {} : { subjects }),
        ...(keyType && { keyType }),
        nodes: names.map((node) => `${node}.${domain}`),
      }
    },
  )
}

function batchOf(given: Partial<BatchConfig> | undefined): BatchConfig {
  return {
    maxMessageCount: given?.maxMessageCount ?? DEFAULTS['channels.batch.maxMessageCount'].value,
    preferredMaxBytes: given?.preferredMaxBytes ?? DEFAULTS['channels.batch.preferredMaxBytes'].value,
    absoluteMaxBytes: given?.absoluteMaxBytes ?? DEFAULTS['channels.batch.absoluteMaxBytes'].value,
    timeout: given?.timeout ?? DEFAULTS['channels.batch.timeout'].value,
  }
}

function chaincode(
  name: string,
  given: ChaincodeDefinition,
  channels: readonly ChannelMembers[],
  origin: ConfigOrigin,
): ChaincodeConfig {
  return {
    name,
    chaincode: given.chaincode,
    module: given.module,
    export: given.export,
    project: given.project === undefined ? undefined : absolute(given.project, origin),
    version: given.version ?? DEFAULTS['chaincodes.version'].value,
    sequence: given.sequence,
    endorsement: given.endorsement ?? DEFAULTS['chaincodes.endorsement'].value,
    initRequired: given.initRequired ?? DEFAULTS['chaincodes.initRequired'].value,
    ...(given.acceptDataLoss === true && { acceptDataLoss: true }),
    collections:
      typeof given.collections === 'string'
        ? readCollectionsFile(absolute(given.collections, origin))
        : (given.collections ?? []),
    channels: given.channels ?? channels.map((channel) => channel.name),
    organizations: given.organizations,
    timeout: given.timeout ?? DEFAULTS['chaincodes.timeout'].value,
    indexes: given.indexes ?? [],
    server: given.server === undefined ? undefined : serverConfig(given.server),
    runtime: given.runtime === undefined ? undefined : reference(given.runtime, ''),
    unnamed: (['endorsement', 'initRequired', 'timeout', 'indexes'] as const).filter((key) => given[key] === undefined),
  }
}

function serverConfig(given: NonNullable<ChaincodeDefinition['server']>): ChaincodeServerConfig {
  const server = typeof given === 'string' ? { address: given } : given
  return { ...server, dialTimeout: server.dialTimeout ?? DEFAULTS['chaincodes.server.dialTimeout'].value }
}

/**
 * Validates and resolves an organization that joins a running network.
 *
 * @throws ConfigError CONFIG_INVALID
 */
export function resolveOrganization(given: string | OrganizationDefinition, others: Organizations): OrganizationConfig {
  throwIfAny('CONFIG_INVALID', checkShape(NETWORK_SCHEMA.properties!.organizations!, [given]), { from: 'code' })
  const resolved = organization(given)
  const known = others.organizations.find(({ name }) => name === resolved.name)
  if (known !== undefined) return known
  const all = { ...others, organizations: [...others.organizations, resolved] }
  const problems = organizationProblems(all)
  if (others.orderers.some(({ name }) => name === resolved.name))
    problems.push({ path: ['organizations'], message: `has the name '${resolved.name}' twice` })
  throwIfAny('CONFIG_CONTRADICTION', problems, { from: 'code' })
  return resolved
}

/**
 * Validates and resolves the target of a migration.
 *
 * @throws ConfigError CONFIG_INVALID, CONFIG_CONTRADICTION
 */
export function resolveOrdering(given: OrderingDefinition, organizations: readonly OrganizationConfig[]): OrderingChoice {
  throwIfAny('CONFIG_INVALID', checkShape(NETWORK_SCHEMA.properties!.previousOrdering!, given), { from: 'code' })
  const choice = orderingChoice(given, organizations)
  throwIfAny('CONFIG_CONTRADICTION', organizationProblems({ organizations, orderers: choice.orderers }), { from: 'code' })
  return choice
}

function orderingChoice(
  { ordering, orderers }: OrderingDefinition,
  organizations: readonly OrganizationConfig[],
): OrderingChoice {
  return { ordering: reference(ordering, ''), orderers: ordererOrganizations(orderers, organizations) }
}

/** Validates and resolves a chaincode that is deployed to a running network. */
export function resolveChaincode(
  name: string,
  given: ChaincodeDefinition,
  channels: readonly ChannelMembers[],
  base?: string,
): ChaincodeConfig {
  throwIfAny('CONFIG_INVALID', checkShape(NETWORK_SCHEMA.properties!.chaincodes!, { [name]: given }), { from: 'code' })
  const config = chaincode(name, given, channels, { from: 'code', base })
  throwIfAny('CONFIG_INVALID', chaincodePolicyProblems(config), { from: 'code' })
  throwIfAny('CONFIG_CONTRADICTION', sourceProblems(config), { from: 'code' })
  return config
}

export function reference<K extends PluginKind>(
  choice: PluginChoice<K> | Pick<PluginReference, 'options'> | undefined,
  fallback: string,
): PluginReference<K> {
  if (choice === undefined) return { use: fallback, options: {} }
  const plugin = (given: unknown) => (pluginObject(given) ?? given) as string | Plugin<K, never>
  if (typeof choice === 'object' && 'use' in choice)
    return { use: plugin(choice.use), options: (choice.options ?? {}) as PluginReference['options'] }
  if (typeof choice === 'object' && Object.keys(choice).every((key) => key === 'options'))
    return { use: fallback, options: {}, ...choice }
  return { use: plugin(choice), options: {} }
}

function folderOf({ storage }: NetworkDefinition, origin: ConfigOrigin): string | undefined {
  const folder =
    storage === undefined ? (origin.from === 'file' ? './data' : undefined) : storage === 'memory' ? undefined : storage.folder
  return folder === undefined ? undefined : absolute(folder, origin)
}

function absolute(path: string, { base }: ConfigOrigin): string {
  if (isAbsolute(path)) return path
  return base === undefined ? resolve(path) : resolve(fileURLToPath(new URL('.', base)), path)
}

function service(name: string, given: ServiceDefinition, origin: ConfigOrigin): ServiceConfig {
  const {
    aliases,
    tls,
    mutualTls,
    clientAuthorities = [],
    admin,
  }: Exclude<ServiceDefinition, string> = typeof given === 'string' ? { address: given } : given
  const listener = resolveListener(given, name)
  return {
    name,
    ...listener,
    ...(aliases && { aliases }),
    ...(tls === false && { tls }),
    mutualTls: mutualTls ?? DEFAULTS['services.mutualTls'].value,
    clientAuthorities: clientAuthorities.map((path) => absolute(path, origin)),
    admin: admin === undefined ? undefined : resolveListener(admin, listener.address.host),
  }
}

/** Returns the certificate authorities that have an address, named as in their certificates. */
function authorities(definition: NetworkDefinition, operations: Listener | undefined): AuthorityConfig[] {
  const kinds = [
    ...ordererDefinitions(definition.orderers).map((each, index) => {
      const { name, mspId } = ordererOrganizations(definition.orderers, definition.organizations.map(organization))[index]!
      return { name, mspId, ca: each.ca, kind: 'orderer' as const }
    }),
    ...definition.organizations.map((each) => {
      const { name, mspId } = organization(each)
      return { name, mspId, ca: typeof each === 'string' ? undefined : each.ca, kind: 'peer' as const }
    }),
  ]
  return kinds.flatMap(({ name, mspId, ca, kind }) =>
    ca === undefined ? [] : [{ ...resolveNode(`ca.${name.toLowerCase()}`, ca, operations), organization: name, mspId, kind }],
  )
}

/** @throws ConfigError with the position of each problem */
export function throwIfAny(
  code: 'CONFIG_INVALID' | 'CONFIG_CONTRADICTION',
  problems: readonly Problem[],
  origin: ConfigOrigin,
): void {
  if (problems.length === 0) return
  const lines = problems.map(({ path, message }) => {
    const place = origin.locate?.(path)
    return `${place === undefined ? '' : `${place}: `}${path.length === 0 ? 'the network' : pathText(path)} ${message}`
  })
  throw new ConfigError(code, lines.join('\n'), {
    problems: problems.map(({ path, message }) => ({ path: pathText(path), message, place: origin.locate?.(path) })),
  })
}

/**
 * Deep-copies plain objects and arrays and freezes the copies, so that the caller can modify and reuse the originals.
 * Other values, such as plugins and chaincode, are kept as they are.
 */
function frozen<T>(value: T): T {
  if (typeof value !== 'object' || value === null) return value
  if (Array.isArray(value)) return Object.freeze(value.map(frozen)) as T
  const prototype: unknown = Object.getPrototypeOf(value)
  // This test also accepts plain objects from another realm, such as a Jest test.
  if (prototype !== null && Object.getPrototypeOf(prototype) !== null) return value
  const copied = Object.entries(value).map(([key, item]) => [key, key === 'chaincode' || key === 'use' ? item : frozen(item)])
  return Object.freeze(Object.fromEntries(copied)) as T
}
