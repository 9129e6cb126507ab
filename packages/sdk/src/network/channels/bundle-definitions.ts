// What a channel config says about an organization that is known by its bundle.

import { parseAddress } from '@heddle/api/internal/model/address'
import type { ListedNode } from '@heddle/core/internal/channel/config/channel-config'
import type {
  ApplicationOrganizationDefinition,
  OrdererOrganizationDefinition,
} from '@heddle/core/internal/channel/genesis/definition'
import { mspConfig } from '@heddle/identity-x509/internal/ca/msp-definition'
import type { BundleNode, OrganizationBundle } from '../../pki/bundle.ts'

/** Returns an organization's entry in the Application section, for `configEdits.addOrganization`. */
export function applicationOrganizationOf(bundle: OrganizationBundle): ApplicationOrganizationDefinition {
  return { name: bundle.group, mspConfig: mspConfig(bundle.msp), nodes: nodesOf(bundle, 'peer') }
}

/** Returns an organization's entry in the Orderer section. */
export function ordererOrganizationOf(bundle: OrganizationBundle): OrdererOrganizationDefinition {
  return { name: bundle.group, mspConfig: mspConfig(bundle.msp), nodes: nodesOf(bundle, 'orderer') }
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
