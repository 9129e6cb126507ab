// What a channel config says about an organization that is known by its bundle.

import type { ListedNode } from '../channel/config/channel-config.ts'
import type { ApplicationOrganizationDefinition, OrdererOrganizationDefinition } from '../channel/genesis/definition.ts'
import { parseAddress } from '../model/address.ts'
import { serializeIdentity } from '../model/messages/identities.ts'
import type { BundleNode, OrganizationBundle } from '../pki/bundle.ts'
import { mspConfig } from '../pki/ca/msp-definition.ts'
import type { GenesisNode } from '../ports/plugin.ts'

/** Returns an organization's entry in the Application section, for `configEdits.addOrganization`. */
export function applicationOrganizationOf(bundle: OrganizationBundle): ApplicationOrganizationDefinition {
  return { name: bundle.group, mspConfig: mspConfig(bundle.msp), nodes: nodesOf(bundle, 'peer') }
}

/** Returns an organization's entry in the Orderer section. */
export function ordererOrganizationOf(bundle: OrganizationBundle): OrdererOrganizationDefinition {
  return { name: bundle.group, mspConfig: mspConfig(bundle.msp), nodes: nodesOf(bundle, 'orderer') }
}

/** Returns an organization's orderers in the form from which consenters are made. */
export function genesisNodesOf(bundle: OrganizationBundle): readonly GenesisNode[] {
  const { mspId } = bundle.msp
  return nodesOf(bundle, 'orderer').map(({ name, address, certificate }) => ({
    name,
    mspId,
    identity: serializeIdentity(mspId, certificate),
    address,
  }))
}

function nodesOf({ nodes }: OrganizationBundle, wanted: BundleNode['role']): readonly ListedNode[] {
  return nodes
    .filter(({ role }) => role === wanted)
    .map(({ name, address, service, certificate }) => ({
      name,
      address: parseAddress(address),
      certificate,
      service: service === undefined ? undefined : parseAddress(service),
    }))
}
