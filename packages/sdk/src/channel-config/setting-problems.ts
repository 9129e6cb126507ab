// Settings of a channel that are valid, as in Fabric, but cannot be what their author meant. network.yaml and the tools that sign an update
// refuse them; orderers and peers accept them. Each function returns the rest of a sentence about the setting, or undefined.

import { distance, suggestion } from '@heddle/api/internal/config/nearest'
import { aclResources, isLegacyAclResource } from '@heddle/core/internal/channel/config/acls'
import { APPLICATION_POLICIES } from '@heddle/core/internal/channel/genesis/default-policies'

export function aclResourceProblem(resource: string): string | undefined {
  if (aclResources.includes(resource) || isLegacyAclResource(resource)) return undefined
  return `is not a known ACL resource${suggestion(resource, aclResources)}`
}

/**
 * Finds a typo of a standard policy of the application, like `Endorsment`. More distant names (Traders, Leaders, Readers2) are custom
 * policies, which a chaincode deployed later may use.
 *
 * @param references the policies that ACLs and chaincodes name
 */
export function policyNameProblem(name: string, references: readonly string[]): string | undefined {
  const standard = Object.keys(APPLICATION_POLICIES)
  if (standard.includes(name) || references.some((each) => each.slice(each.lastIndexOf('/') + 1) === name)) return undefined
  const given = name.toLowerCase()
  const intended = standard.find((each) => {
    const lower = each.toLowerCase()
    return given[0] === lower[0] && !/\d/.test(given) && distance(given, lower) <= 1
  })
  return intended && `is a policy that nothing refers to; did you mean '${intended}'?`
}
