import { PolicyError } from '@heddle/api/internal/channel/errors'
import type { Problem } from '@heddle/api/internal/config/check-shape'
import { parseApplicationPolicy } from '@heddle/core/internal/channel/policy/application-policy'
import { collectionProblems } from '@heddle/core/internal/config/collections'
import type { ChaincodeConfig } from '@heddle/core/internal/config/definition'

/** Returns the problems in a chaincode's endorsement policy and collections. */
export function chaincodePolicyProblems(chaincode: ChaincodeConfig): Problem[] {
  return [
    ...endorsementProblems(chaincode),
    ...collectionProblems(chaincode.collections, ['chaincodes', chaincode.name, 'collections']),
  ]
}

function endorsementProblems({ name, endorsement }: ChaincodeConfig): Problem[] {
  try {
    parseApplicationPolicy(endorsement)
    return []
  } catch (error) {
    if (!(error instanceof PolicyError)) throw error
    return [
      {
        path: ['chaincodes', name, 'endorsement'],
        message: `is not a valid policy: ${error.message}; a policy looks like AND('Org1MSP.peer', 'Org2MSP.peer')`,
      },
    ]
  }
}

/** Returns the MSP ids in a signature policy that no organization has, and whose principals can never be satisfied. */
export function unknownMspsIn(
  endorsement: string,
  organizations: readonly { readonly mspId: string }[],
): { readonly mspId: string; readonly known: readonly string[] }[] {
  const known = organizations.map(({ mspId }) => mspId)
  const named = [...endorsement.matchAll(/(['"])([^'"]+)\.(?:member|admin|client|peer|orderer)\1/gi)].map(([, , mspId]) => mspId!)
  return [...new Set(named)].filter((mspId) => !known.includes(mspId)).map((mspId) => ({ mspId, known }))
}
