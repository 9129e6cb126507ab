import { HeddleError } from '@heddle/api'
import { NetworkError } from '@heddle/api/internal/ports/network-errors'
import { contractChanges } from './contract-changes.ts'

/** An upgrade of a chaincode. Each function resolves like `LifecycleClient.contractMetadata`. */
export interface Upgrade {
  readonly chaincode: string
  deployed(): Promise<string | undefined>
  proposed(): Promise<string | undefined>
  readonly acceptDataLoss: boolean
}

/**
 * Compares a new version of a typed contract with the deployed one.
 *
 * @returns warnings about what it could not compare, and about an accepted loss
 * @throws NetworkError NETWORK_CHAINCODE_NOT_DEPLOYED, with `data.losses`, if the new version would hide or lose data
 */
export async function checkUpgrade({ chaincode, deployed, proposed, acceptDataLoss }: Upgrade): Promise<string[]> {
  const before = await deployed()
  const after = await proposed()
  // Nothing shows that either version is a typed contract.
  if (before === '' || (before === undefined && !after)) return []
  const unchecked = (why: string) => `cannot tell whether the new version of ${chaincode} fits the stored data: ${why}`
  if (before === undefined) return [unchecked('no peer has the schemas of the deployed version')]
  if (!after) return [unchecked(after === '' ? 'it is not a typed contract' : 'no peer has its schemas')]
  const { losses, unknown, cautions } = contractChanges(before, after)
  const undescribed = unknown.length === 0 ? [] : [`JSON Schema does not describe enough of ${unknown.join(', ')}`]
  const warnings = [...undescribed, ...cautions].map(unchecked)
  if (losses.length === 0) return warnings
  const report = `the new version of ${chaincode} would hide or lose stored data:\n${losses.map((each) => `- ${each}`).join('\n')}`
  if (acceptDataLoss) return [...warnings, report]
  const message = `${report}\nTo deploy it anyway, set acceptDataLoss, or pass --accept-data-loss`
  throw new NetworkError('NETWORK_CHAINCODE_NOT_DEPLOYED', message, { chaincode, losses })
}

/** Whether an error is the refusal of {@link checkUpgrade}, which comes before any approval. */
export function isDataLoss(error: unknown): boolean {
  return error instanceof HeddleError && error.data.losses !== undefined
}
