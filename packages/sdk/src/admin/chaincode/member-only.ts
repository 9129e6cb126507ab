// A new collection is for members only unless its definition says `false`. These functions explain the two cases in which that default
// surprises: the ledger already has the collection without it, or another organization's tools have another default.

import type { CollectionDefinition } from '@heddle/core/internal/config/collection-definition'
import type { DefinitionParameters } from './definition-parameters.ts'
import type { ApprovalStatus } from './lifecycle-client.ts'

const FIELDS = ['memberOnlyRead', 'memberOnlyWrite'] as const

/**
 * Returns a warning for each collection that stays open to outsiders although the configuration does not say so.
 *
 * @param named the collections as the configuration names them
 */
export function openCollections(parameters: DefinitionParameters, named: readonly CollectionDefinition[]): string[] {
  return named.flatMap((each) => {
    const effective = parameters.collections.find(({ name }) => name === each.name)
    const open = FIELDS.filter((field) => each[field] === undefined && effective?.[field] === false).join(' and ')
    return open === ''
      ? []
      : `collection ${each.name} of chaincode ${parameters.name} was committed without ${open}, so it is open to clients of other organizations. Write true in an upgrade to close it, or false to keep it open`
  })
}

/** Returns how to make the approvals of a definition agree, if the default may be why they differ. Other approvals are only hashes. */
export function approvalAdvice(parameters: DefinitionParameters, approvals: readonly ApprovalStatus[]): string | undefined {
  // Fabric adds an explanation to the name of each part.
  const differing = approvals.filter(({ differs }) => differs.some((part) => part.startsWith('Collections')))
  if (differing.length === 0 || parameters.collections.length === 0) return undefined
  const organizations = differing.map(({ mspId }) => mspId).sort()
  return `${organizations.join(', ')} approved other collections for chaincode ${parameters.name}. If a collection leaves out ${FIELDS.join(' or ')}, Heddle approves true, but Fabric's peer command and Heddle 0.5 may approve false. Write both fields in every organization's collections, and approve again`
}
