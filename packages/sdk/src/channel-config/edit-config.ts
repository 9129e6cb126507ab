import { ETCDRAFT } from '@heddle/api/internal/channel/consensus-metadata'
import { formatDuration } from '@heddle/api/internal/channel/duration'
import { addBlockSigners, removeBlockSigner } from '@heddle/api/internal/channel/edit-block-signers'
import {
  ADMINS,
  change,
  channelGroupOf,
  editConfig,
  editConsensus,
  groupAt,
  notFound,
} from '@heddle/api/internal/channel/edit-tree'
import { ChannelError } from '@heddle/api/internal/channel/errors'
import { fabricMspOf } from '@heddle/api/internal/channel/fabric-msp'
import { OrdererList, PeerList } from '@heddle/api/internal/model/messages/node-list'
import { splitRevocationLists } from '@heddle/api/internal/model/revocation-lists'
import type { Config, ConfigGroup } from '@heddle/api/model'
import {
  ACLs,
  BatchSize,
  BatchTimeout,
  Capabilities,
  ConsensusType,
  ConsensusTypeState,
  FabricMSPConfig,
  type FabricOUIdentifier,
  MSPConfig,
} from '@heddle/api/model'
import type { ListedNode } from '@heddle/core/internal/channel/config/channel-config'
import {
  anchorPeersOf,
  endpointsOf,
  listFields,
  mergeAddresses,
  readListedNodes,
} from '@heddle/core/internal/channel/config/listed-nodes'
import type {
  ApplicationOrganizationDefinition,
  BatchLimits,
  OrdererOrganizationDefinition,
  PolicyDefinition,
} from '@heddle/core/internal/channel/genesis/definition'
import { addGroup, policyMessage } from '@heddle/core/internal/channel/genesis/group-builder'
import {
  applicationOrganizationGroup,
  ordererOrganizationGroup,
  orderersOf,
} from '@heddle/core/internal/channel/genesis/organization-group'
import { aclResourceProblem } from './setting-problems.ts'
import { trustAnchorOf } from './trust-anchor.ts'

// Each function returns a changed copy of a configuration, for `computeConfigUpdate`. The result is validated only when
// the update is applied.

export { setConsensusMetadata } from '@heddle/api/internal/channel/consensus-metadata'
export { setBlockSigners } from '@heddle/api/internal/channel/edit-block-signers'
export {
  addConsenter,
  readConsenterMapping,
  removeConsenter,
  setConsenterIdentity,
  setConsenterMapping,
} from '@heddle/core/internal/channel/update/edit-consenters'
/** @public Users reach these through `configEdits`. */
export { addBlockSigners, editConfig, removeBlockSigner }

/** Adds a peer organization to the channel. */
export function addOrganization(config: Config, organization: ApplicationOrganizationDefinition): Config {
  const path = '/Channel/Application'
  return editConfig(config, (root) =>
    addGroup(
      path,
      groupAt(root, path),
      organization.name,
      applicationOrganizationGroup(`${path}/${organization.name}`, organization),
    ),
  )
}

/** Adds an orderer organization to the channel. With Raft or BFT, its orderers may sign blocks only once they are consenters. */
export function addOrdererOrganization(config: Config, organization: OrdererOrganizationDefinition): Config {
  const path = '/Channel/Orderer'
  const edited = editConfig(config, (root) =>
    addGroup(
      path,
      groupAt(root, path),
      organization.name,
      ordererOrganizationGroup(`${path}/${organization.name}`, organization),
    ),
  )
  const { type } = ConsensusType.decode(groupAt(channelGroupOf(config), path).values.get('ConsensusType')!.value)
  return type === ETCDRAFT ? edited : addBlockSigners(edited, orderersOf(organization))
}

/** Removes an organization from a section of the channel. An orderer organization can then no longer sign blocks. */
export function removeOrganization(config: Config, section: 'application' | 'orderer', name: string): Config {
  const path = section === 'application' ? '/Channel/Application' : '/Channel/Orderer'
  const edited = editConfig(config, (root) => {
    if (!groupAt(root, path).groups.delete(name)) throw notFound(`${path}/${name}`)
  })
  if (section === 'application') return edited
  const msp = groupAt(channelGroupOf(config), `${path}/${name}`).values.get('MSP')!.value
  return removeBlockSigner(edited, fabricMspOf(msp, name)?.name ?? name)
}

const BATCH_LIMITS: readonly string[] = [
  'maxMessageCount',
  'absoluteMaxBytes',
  'preferredMaxBytes',
] satisfies (keyof BatchLimits)[]

/** Changes some of the batch limits. Throws CHANNEL_BAD_DEFINITION unless each is a known limit and a positive integer. */
export function setBatchSize(config: Config, limits: Partial<BatchLimits>): Config {
  checkObject('batch limits', limits)
  for (const [name, limit] of Object.entries(limits)) {
    if (!BATCH_LIMITS.includes(name))
      throw badDefinition(`unknown batch limit '${name}'; expected one of ${BATCH_LIMITS.join(', ')}`, name)
    if (!Number.isSafeInteger(limit) || limit <= 0) throw badDefinition(`${name} must be a positive integer, not ${limit}`, name)
  }
  return editConfig(config, (root) =>
    change(groupAt(root, '/Channel/Orderer'), 'BatchSize', BatchSize, (current) => ({ ...current, ...limits })),
  )
}

/** Sets the batch timeout in milliseconds. Throws CHANNEL_BAD_DEFINITION unless it is positive. */
export function setBatchTimeout(config: Config, timeout: number): Config {
  if (!Number.isFinite(timeout) || timeout <= 0)
    throw badDefinition(`the timeout must be a positive number of milliseconds, not ${timeout}`, 'timeout')
  return editConfig(config, (root) =>
    change(groupAt(root, '/Channel/Orderer'), 'BatchTimeout', BatchTimeout, () => ({ timeout: formatDuration(timeout) })),
  )
}

/**
 * Replaces the peers or orderers that an organization lists, and the anchor peers or endpoints that follow from them. It keeps those
 * that another tool has added. The nodes of all organizations use the list as soon as they have the config block. The update needs only
 * that organization's administrator.
 *
 * @param organization the name of its group
 * @param earlier its current list, from `ChannelConfig.organizations`. Default: the one in `config`, which Fabric's tools may have dropped.
 * @throws ChannelError CHANNEL_BAD_DEFINITION for an invalid name or address, a repeated name, or more than 64 nodes
 */
export function setNodes(
  config: Config,
  section: 'application' | 'orderer',
  organization: string,
  nodes: readonly ListedNode[],
  earlier?: readonly ListedNode[],
): Config {
  const list = listFields(nodes)
  return editConfig(config, (root) => {
    const group = groupAt(root, `/Channel/${section === 'application' ? 'Application' : 'Orderer'}/${organization}`)
    const before = earlier ?? readListedNodes(group, section === 'application' ? 'AnchorPeers' : 'Endpoints')
    if (section === 'application')
      change(group, 'AnchorPeers', PeerList, ({ anchorPeers }) => ({
        ...list,
        anchorPeers: mergeAddresses(anchorPeers, anchorPeersOf(before), anchorPeersOf(nodes)),
      }))
    else
      change(group, 'Endpoints', OrdererList, ({ addresses }) => ({
        ...list,
        addresses: mergeAddresses(addresses, endpointsOf(before), endpointsOf(nodes)),
      }))
  })
}

/** Replaces the anchor peers of an organization. Throws CHANNEL_BAD_DEFINITION for an invalid address. */
export function setAnchorPeers(
  config: Config,
  organization: string,
  anchorPeers: readonly { readonly host: string; readonly port: number }[],
): Config {
  for (const { host, port } of anchorPeers) checkAddress(`${host}:${port}`)
  return editConfig(config, (root) =>
    change(groupAt(root, `/Channel/Application/${organization}`), 'AnchorPeers', PeerList, (current) => ({
      ...current,
      anchorPeers: [...anchorPeers],
    })),
  )
}

/**
 * Replaces an organization's orderer endpoints (`host:port`). Throws CHANNEL_BAD_DEFINITION for an invalid one, because
 * Fabric peers could then no longer reach the orderers, even to receive a fix.
 */
export function setEndpoints(config: Config, organization: string, endpoints: readonly string[]): Config {
  for (const endpoint of endpoints) checkAddress(endpoint)
  return editConfig(config, (root) =>
    change(groupAt(root, `/Channel/Orderer/${organization}`), 'Endpoints', OrdererList, (current) => ({
      ...current,
      addresses: [...endpoints],
    })),
  )
}

/**
 * Adds a revocation list (X.509 CRL, PEM or DER) to an MSP, in each section where its organization appears. The
 * certificates are revoked from the config block that carries the update.
 *
 * @param isSuperseded whether the new list replaces an older one, which is then removed; by default all are kept
 * @throws ChannelError CHANNEL_BAD_DEFINITION if no organization has this MSP
 */
export function revokeCertificates(
  config: Config,
  mspId: string,
  revocationList: Uint8Array | string,
  isSuperseded: (older: Uint8Array) => boolean = () => false,
): Config {
  return editMsp(config, mspId, (msp) => ({
    ...msp,
    revocationList: [...msp.revocationList.filter((older) => !isSuperseded(older)), ...splitRevocationLists(revocationList)],
  }))
}

/**
 * Updates an MSP's root CA certificates (PEM), in each section where its organization appears. Each certificate
 * replaces an older one with the same subject and key; certificates of other CAs are kept.
 *
 * @throws ChannelError CHANNEL_BAD_DEFINITION if no organization has this MSP
 */
export function renewAuthorities(
  config: Config,
  mspId: string,
  certificates: { readonly roots: readonly Uint8Array[]; readonly tlsRoots: readonly Uint8Array[] },
): Config {
  const renewed = (old: readonly Uint8Array[], given: readonly Uint8Array[]): Uint8Array[] => {
    const anchors = given.map(trustAnchorOf)
    return [...old.filter((each) => !anchors.includes(trustAnchorOf(each))), ...given]
  }
  // An organizational unit may refer to its issuing CA by certificate.
  const renewedUnit = (unit: FabricOUIdentifier): FabricOUIdentifier => {
    const anchor = trustAnchorOf(unit.certificate)
    return { ...unit, certificate: certificates.roots.find((each) => trustAnchorOf(each) === anchor) ?? unit.certificate }
  }
  return editMsp(config, mspId, (msp) => {
    const { clientOuIdentifier, peerOuIdentifier, adminOuIdentifier, ordererOuIdentifier } = msp.fabricNodeOus ?? {}
    return {
      ...msp,
      rootCerts: renewed(msp.rootCerts, certificates.roots),
      tlsRootCerts: renewed(msp.tlsRootCerts, certificates.tlsRoots),
      organizationalUnitIdentifiers: msp.organizationalUnitIdentifiers.map(renewedUnit),
      fabricNodeOus: msp.fabricNodeOus && {
        ...msp.fabricNodeOus,
        clientOuIdentifier: clientOuIdentifier && renewedUnit(clientOuIdentifier),
        peerOuIdentifier: peerOuIdentifier && renewedUnit(peerOuIdentifier),
        adminOuIdentifier: adminOuIdentifier && renewedUnit(adminOuIdentifier),
        ordererOuIdentifier: ordererOuIdentifier && renewedUnit(ordererOuIdentifier),
      },
    }
  })
}

/** Edits an X.509 MSP in each section where its organization appears. Throws CHANNEL_BAD_DEFINITION if there is none. */
function editMsp(config: Config, mspId: string, edit: (msp: FabricMSPConfig) => FabricMSPConfig): Config {
  return editConfig(config, (root) => {
    let found = false
    for (const section of ['/Channel/Application', '/Channel/Orderer']) {
      for (const organization of groupAt(root, section).groups.values()) found = editMspOf(organization, mspId, edit) || found
    }
    if (!found) throw notFound(`an organization of ${mspId}`)
  })
}

function editMspOf(organization: ConfigGroup, mspId: string, edit: (msp: FabricMSPConfig) => FabricMSPConfig): boolean {
  const value = organization.values.get('MSP')
  if (value === undefined) return false
  const { type, config } = MSPConfig.decode(value.value)
  if (type !== 0) return false
  const msp = FabricMSPConfig.decode(config)
  if (msp.name !== mspId) return false
  organization.values.set('MSP', { ...value, value: MSPConfig.encode({ type, config: FabricMSPConfig.encode(edit(msp)) }) })
  return true
}

/**
 * Sets the policy at a path such as `/Channel/Application/Writers`. A new policy gets the mod_policy Admins. Throws
 * CHANNEL_BAD_DEFINITION for an invalid path.
 */
export function setPolicy(config: Config, path: string, definition: PolicyDefinition): Config {
  if (typeof path !== 'string' || !path.startsWith('/Channel/'))
    throw badDefinition(`a policy path must start with /Channel/, not '${path}'`, String(path))
  const cut = path.lastIndexOf('/')
  return editConfig(config, (root) => {
    const { policies } = groupAt(root, path.slice(0, cut))
    const name = path.slice(cut + 1)
    policies.set(name, { version: 0, modPolicy: ADMINS, ...policies.get(name), policy: policyMessage(path, definition) })
  })
}

/**
 * Replaces the ACLs, for example `{ 'peer/Propose': '/Channel/Application/Writers' }`. Throws CHANNEL_BAD_DEFINITION
 * for an unknown resource, because its policy would have no effect.
 */
export function setAcls(config: Config, acls: Readonly<Record<string, string>>): Config {
  checkObject('access rules', acls)
  for (const resource of Object.keys(acls)) {
    const problem = aclResourceProblem(resource)
    if (problem !== undefined) throw badDefinition(`${resource} ${problem}`, resource)
  }
  const entries = Object.entries(acls).map(([resource, policyRef]) => [resource, { policyRef }] as const)
  return editConfig(config, (root) =>
    change(groupAt(root, '/Channel/Application'), 'ACLs', ACLs, () => ({ acls: new Map(entries) })),
  )
}

/** Replaces the capabilities of a section. */
export function setCapabilities(
  config: Config,
  section: 'channel' | 'orderer' | 'application',
  names: readonly string[],
): Config {
  const path = { channel: '/Channel', orderer: '/Channel/Orderer', application: '/Channel/Application' }[section]
  const capabilities = new Map(names.map((name) => [name, {}]))
  return editConfig(config, (root) => change(groupAt(root, path), 'Capabilities', Capabilities, () => ({ capabilities })))
}

/** Adds a name to `/Channel/Capabilities`. Every node of the channel must know it, or halts there. */
export function addCapability(config: Config, name: string): Config {
  const known = Capabilities.decode(config.channelGroup?.values.get('Capabilities')?.value ?? new Uint8Array(0)).capabilities
  return setCapabilities(config, 'channel', [...known.keys(), name])
}

/** Sets the consensus type and its metadata. Orderers accept a new type only as part of a migration. */
export function setConsensusType(config: Config, type: string, metadata: Uint8Array): Config {
  return editConsensus(config, (current) => ({ ...current, type, metadata }))
}

/** Enters or leaves maintenance mode, in which only config updates by orderer administrators are ordered. */
export function setMaintenance(config: Config, on: boolean): Config {
  const state = on ? ConsensusTypeState.STATE_MAINTENANCE : ConsensusTypeState.STATE_NORMAL
  return editConsensus(config, (current) => ({ ...current, state }))
}

function checkAddress(address: string): void {
  const port = Number(/^[^\s/]+:(\d{1,5})$/.exec(address)?.[1])
  if (!(port > 0 && port < 65_536)) throw badDefinition(`an address must be host:port, not '${address}'`, address)
}

/**
 * Guards against non-objects from plain JavaScript.
 *
 * @throws ChannelError CHANNEL_BAD_DEFINITION
 */
function checkObject(what: string, value: unknown): void {
  if (typeof value !== 'object' || value === null) throw badDefinition(`${what} must be an object, not ${String(value)}`, what)
}

function badDefinition(message: string, name: string): ChannelError {
  return new ChannelError('CHANNEL_BAD_DEFINITION', message, { name })
}
