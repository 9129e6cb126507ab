import { PolicyError } from '@heddle/api/internal/channel/errors'
import type { Problem } from '@heddle/api/internal/config/check-shape'
import { mspSuggestion } from '@heddle/api/internal/config/nearest'
import { parseApplicationPolicy } from '@heddle/core/internal/channel/policy/application-policy'
import type { ChaincodeConfig } from '@heddle/core/internal/config/definition'
import { collectionProblems } from './collections.ts'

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

/** The policies that a chaincode's definition names. */
export type NamedPolicies = { readonly endorsement?: string | undefined } & Pick<ChaincodeConfig, 'collections'>

/** The MSP IDs of the organizations with peers, and of those with orderers. */
export interface KnownMspIds {
  readonly application: readonly string[]
  readonly orderer: readonly string[]
}

type WithMspId = readonly { readonly mspId: string }[]

/** Returns the MSP IDs in networks or in the organizations of channels. */
export function knownMspIds(...all: readonly { readonly organizations: WithMspId; readonly orderers: WithMspId }[]): KnownMspIds {
  const mspIds = (key: 'organizations' | 'orderers') => all.flatMap((each) => each[key].map(({ mspId }) => mspId))
  return { application: mspIds('organizations'), orderer: mspIds('orderers') }
}

/**
 * Returns a problem for each MSP ID in a chaincode's policies that no organization has, and whose principals can never be satisfied.
 *
 * @param at the path of the chaincode
 * @param absence says where the MSP was looked for, such as `is not defined`
 */
export function unknownMspProblems(
  { endorsement = '', collections }: NamedPolicies,
  { application, orderer }: KnownMspIds,
  at: Problem['path'],
  absence: string,
): Problem[] {
  const problemsIn = (policy: string, known: readonly string[], ...path: Problem['path']): Problem[] => {
    const named = [...policy.matchAll(/(['"])([^'"]+)\.(?:member|admin|client|peer|orderer)\1/gi)].map(([, , mspId]) => mspId!)
    return [...new Set(named)]
      .filter((mspId) => !known.includes(mspId))
      .map((mspId) => ({
        path: [...at, ...path],
        message: `names the MSP '${mspId}', which ${absence}${mspSuggestion(mspId, known)}`,
      }))
  }
  return [
    ...problemsIn(endorsement, [...application, ...orderer], 'endorsement'),
    ...collections.flatMap(({ policy, endorsementPolicy }, index) =>
      problemsIn(`${policy} ${endorsementPolicy?.signaturePolicy}`, application, 'collections', index),
    ),
  ]
}
