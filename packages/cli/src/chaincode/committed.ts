import {
  QueryChaincodeDefinitionArgs,
  QueryChaincodeDefinitionResult,
  QueryChaincodeDefinitionsArgs,
  QueryChaincodeDefinitionsResult,
} from '@heddle/core/model'
import type { NetworkClient } from '../network/client.ts'

/** The system chaincode that manages chaincode definitions. */
export const LIFECYCLE = '_lifecycle'

/** Evaluates a lifecycle function on a peer of the client's organization. */
export async function evaluate(client: NetworkClient, name: string, args: Uint8Array): Promise<Uint8Array> {
  const { gateway, channel, mspId } = client
  const proposal = gateway
    .getNetwork(channel)
    .getContract(LIFECYCLE)
    .newProposal(name, { arguments: [args], endorsingOrganizations: [mspId] })
  return client.evaluate(proposal)
}

/** Returns the definitions committed to the channel. */
export async function committedDefinitions(client: NetworkClient) {
  const bytes = await evaluate(client, 'QueryChaincodeDefinitions', QueryChaincodeDefinitionsArgs.encode({}))
  return QueryChaincodeDefinitionsResult.decode(bytes).chaincodeDefinitions
}

/** Returns one committed definition with its approvals. */
export async function definitionWithApprovals(client: NetworkClient, name: string): Promise<QueryChaincodeDefinitionResult> {
  const bytes = await evaluate(client, 'QueryChaincodeDefinition', QueryChaincodeDefinitionArgs.encode({ name }))
  return QueryChaincodeDefinitionResult.decode(bytes)
}

/** Returns the committed chaincodes that an organization has not approved, which its peers do not run. */
export async function notApprovedBy(client: NetworkClient, mspId: string): Promise<readonly string[]> {
  const missing: string[] = []
  for (const { name } of await committedDefinitions(client))
    if ((await definitionWithApprovals(client, name)).approvals.get(mspId) !== true) missing.push(name)
  return missing
}
