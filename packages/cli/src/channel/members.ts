import { join } from 'node:path'
import { configEdits, mspConfig, type NetworkConfig, serializeIdentity } from '@heddle/core'
import { channelAddresses, type OrganizationKind, organizationPath, readMspFolder } from '@heddle/core/host'
import { Config, ConsensusType, EtcdRaftConfigMetadata } from '@heddle/core/model'
import { CommandError } from '../errors.ts'
import { certificateOf } from '../network/client.ts'
import { withBftConsenter } from './bft-consenters.ts'

type Option = 'add' | 'authority' | 'addresses'

/**
 * Adds an organization or orderer from network.yaml, using its certificates from the data folder.
 *
 * @throws CommandError COMMAND_BAD_ARGUMENT
 */
export async function withMember(config: Config, name: string, network: NetworkConfig): Promise<Config> {
  const organization = network.organizations.find((each) => each.name === name)
  if (organization !== undefined) {
    const { group, mspId } = organization
    const maker = network.nodes.length > 0 ? '`heddle node prepare`' : 'the next start of the network'
    const { definition } = await mspOf(network, 'peer', { name, mspId }).catch((cause: Error) =>
      Promise.reject(bad('add', name, `${cause.message}; ${maker} creates its certificates`, cause)),
    )
    return configEdits.addOrganization(config, {
      name: group,
      mspConfig: mspConfig(definition),
      anchorPeers: channelAddresses(network, name).anchorPeers,
    })
  }
  const owner = network.orderers.find(({ nodes }) => nodes.includes(name))
  if (owner === undefined) {
    const names = [...network.organizations.map((each) => each.name), ...network.orderers.flatMap(({ nodes }) => nodes)]
    throw bad('add', name, `expected a bundle file, or one of ${names.join(', ')}`)
  }
  if (configEdits.readConsenterMapping(config).length > 0) return withBftConsenter(config, 'add', name, network)
  const address = network.nodes.find((each) => each.name === name)?.address
  const { addConsenter } = await import('@heddle/consensus-raft')
  const identity = serializeIdentity(
    owner.mspId,
    (await certificateOf(network.folder ?? '', 'orderer', owner.name, name)).toString(),
  )
  return addConsenter(config, { name, mspId: owner.mspId, identity, ...(address === undefined ? {} : { address }) })
}

/**
 * Rejects removing and re-adding an unchanged consenter in one update, because it would keep the Raft ID of the log
 * that it lost.
 *
 * @throws CommandError COMMAND_BAD_ARGUMENT
 */
export function checkReplaced(before: Config, after: Config, names: readonly string[]): void {
  if (names.length === 0) return
  if (configEdits.readConsenterMapping(before).length > 0)
    throw bad('add', names[0]!, `a BFT consenter keeps its ID; run \`--recertify ${names[0]}\` to apply its new certificate`)
  const old = consentersOf(before)
  const now = consentersOf(after)
  if (old.size !== now.size || ![...old].every((each) => now.has(each))) return
  const [name] = names
  const why = `it has the same key and address as before and would keep its ID; run \`--remove ${name}\` first, then \`--add ${name}\` in another update`
  throw bad('add', name!, why)
}

/** Returns the Raft consenters in a configuration. */
function consentersOf(config: Config): ReadonlySet<string> {
  const value = config.channelGroup?.groups.get('Orderer')?.values.get('ConsensusType')?.value
  const { metadata } = ConsensusType.decode(value ?? new Uint8Array(0))
  return new Set(EtcdRaftConfigMetadata.decode(metadata).consenters.map((each) => JSON.stringify(each)))
}

/**
 * Applies an organization's current CA certificates, as written by `ca renew-authority`. @throws CommandError
 * COMMAND_BAD_ARGUMENT
 */
export async function withAuthorityOf(config: Config, name: string, network: NetworkConfig): Promise<Config> {
  const { organizations, orderers } = network
  const found = [...organizations, ...orderers].find((each) => each.name === name)
  const names = [...organizations, ...orderers].map((each) => each.name)
  if (found === undefined) throw bad('authority', name, `expected one of ${names.join(', ')}`)
  const kind = orderers.some((each) => each.name === name) ? 'orderer' : 'peer'
  const { definition } = await mspOf(network, kind, found).catch((cause: Error) =>
    Promise.reject(bad('authority', name, cause.message, cause)),
  )
  const bytes = (pems: readonly string[] = []) => pems.map((each) => Buffer.from(each))
  return configEdits.renewAuthorities(config, found.mspId, {
    roots: bytes(definition.roots),
    tlsRoots: bytes(definition.tlsRoots),
  })
}

/**
 * Applies an organization's orderer or anchor peer addresses from network.yaml.
 *
 * @throws CommandError COMMAND_BAD_ARGUMENT
 */
export function withAddressesOf(config: Config, name: string, network: NetworkConfig): Config {
  const { organizations, orderers } = network
  const { anchorPeers, endpoints } = channelAddresses(network, name)
  const ordering = orderers.find((each) => each.name === name)
  if (ordering !== undefined) return configEdits.setEndpoints(config, ordering.group, endpoints)
  const organization = organizations.find((each) => each.name === name)
  if (organization !== undefined) return configEdits.setAnchorPeers(config, organization.group, anchorPeers)
  throw bad('addresses', name, `expected one of ${[...organizations, ...orderers].map((each) => each.name).join(', ')}`)
}

/** Returns the orderer organizations whose addresses in the channel differ from those in network.yaml. */
export function outdatedOrdererAddresses(config: Config, network: NetworkConfig): readonly string[] {
  const before = Config.encode(config)
  const known = config.channelGroup?.groups.get('Orderer')?.groups
  const names = network.orderers.filter(({ group }) => known?.has(group) === true).map(({ name }) => name)
  return names.filter((name) => Buffer.compare(Config.encode(withAddressesOf(config, name, network)), before) !== 0)
}

/** Reads an organization's MSP from the data folder. */
function mspOf(
  { folder = '' }: NetworkConfig,
  kind: OrganizationKind,
  { name, mspId }: { readonly name: string; readonly mspId: string },
) {
  return readMspFolder(join(organizationPath(folder, kind, name), 'msp'), mspId)
}

function bad(option: Option, name: string, why: string, cause?: unknown): CommandError {
  return new CommandError('COMMAND_BAD_ARGUMENT', `--${option} ${name}: ${why}`, { name }, { cause })
}
