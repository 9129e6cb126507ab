import { fabricMspOf } from '@heddle/api/internal/channel/fabric-msp'
import { serializeIdentity } from '@heddle/api/internal/model/messages/identities'
import { OrdererList, PeerList } from '@heddle/api/internal/model/messages/node-list'
import type { ConfigGroup } from '@heddle/api/model'
import { MSPConfig } from '@heddle/api/model'
import { anchorPeersOf, endpointsOf, nodeEntries } from '../config/listed-nodes.ts'
import { applicationOrganizationPolicies, ordererOrganizationPolicies } from './default-policies.ts'
import type {
  ApplicationOrganizationDefinition,
  GenesisOrganization,
  OrdererOrganizationDefinition,
  PolicyDefinitions,
} from './definition.ts'
import { addPolicies, addValue, newGroup } from './group-builder.ts'

/** Creates the config group of a peer organization. */
export function applicationOrganizationGroup(path: string, organization: ApplicationOrganizationDefinition): ConfigGroup {
  const { mspConfig, nodes = [], anchorPeers = anchorPeersOf(nodes) } = organization
  const group = organizationGroup(path, organization, applicationOrganizationPolicies(mspIdOf(organization), mspConfig))
  if (anchorPeers.length + nodes.length > 0) addValue(group, 'AnchorPeers', PeerList, { anchorPeers, nodes: nodeEntries(nodes) })
  return group
}

/** Creates the config group of an orderer organization. */
export function ordererOrganizationGroup(path: string, organization: OrdererOrganizationDefinition): ConfigGroup {
  const { nodes = [], endpoints = endpointsOf(nodes) } = organization
  const group = organizationGroup(path, organization, ordererOrganizationPolicies(mspIdOf(organization), organization.mspConfig))
  if (endpoints.length + nodes.length > 0)
    addValue(group, 'Endpoints', OrdererList, { addresses: endpoints, nodes: nodeEntries(nodes) })
  return group
}

function organizationGroup(path: string, { mspConfig, policies }: GenesisOrganization, defaults: PolicyDefinitions): ConfigGroup {
  const group = newGroup()
  addPolicies(path, group, { ...defaults, ...policies })
  addValue(group, 'MSP', MSPConfig, MSPConfig.decode(mspConfig))
  return group
}

/** Returns the identities of the orderers that an organization lists, or else its MSP id. */
export function orderersOf(organization: OrdererOrganizationDefinition): readonly (Uint8Array | string)[] {
  const { nodes = [] } = organization
  const mspId = mspIdOf(organization)
  return nodes.length === 0 ? [mspId] : nodes.map(({ certificate }) => serializeIdentity(mspId, certificate))
}

/** Returns the organization's MSP id. */
export function mspIdOf({ name, mspConfig, mspId }: GenesisOrganization): string {
  return mspId ?? fabricMspOf(mspConfig, name)?.name ?? name
}
