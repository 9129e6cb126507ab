import { HeddleError } from '@heddle/api'
import { NetworkError } from '@heddle/api/internal/ports/network-errors'
import { contractChanges, outputChanges } from './contract-changes.ts'

/** An upgrade of a chaincode. The first two functions resolve like `LifecycleClient.contractMetadata`. */
export interface Upgrade {
  readonly chaincode: string
  deployed(): Promise<string | undefined>
  proposed(): Promise<string | undefined>
  /** Resolves like `LifecycleClient.uncheckedCallers`. */
  callers?(): Promise<readonly string[]>
  readonly acceptDataLoss: boolean
}

/**
 * Compares a new version of a typed contract with the deployed one.
 *
 * @returns a warning if a loss is accepted
 * @throws NetworkError NETWORK_CHAINCODE_NOT_DEPLOYED, with `data.losses`, unless the new version can be shown to fit the stored data
 */
export async function checkUpgrade({ chaincode, deployed, proposed, callers, acceptDataLoss }: Upgrade): Promise<string[]> {
  const before = await deployed()
  const after = await proposed()
  // Nothing shows that either version is a typed contract.
  if (before === '' || (before === undefined && !after)) return []
  const losses = before && after ? contractChanges(before, after) : [missing(before, after)]
  const outputs = before && after ? outputChanges(before, after) : []
  const names = outputs.length === 0 ? '' : ((await callers?.()) ?? []).join(' and ')
  const advice = 'add a new function or error instead, or deploy a caller that no longer uses this one first'
  if (names !== '') losses.push(...outputs.map((each) => `${each} changes, which ${names} would misread; ${advice}`))
  if (losses.length === 0) return []
  const report = `the new version of ${chaincode} may hide or lose stored data:\n${losses.map((each) => `- ${each}`).join('\n')}`
  if (acceptDataLoss) return [report]
  const message = `${report}\nTo deploy it anyway, set acceptDataLoss, or pass --accept-data-loss`
  throw new NetworkError('NETWORK_CHAINCODE_NOT_DEPLOYED', message, { chaincode, losses })
}

function missing(before: string | undefined, after: string | undefined): string {
  if (before === undefined) return 'no peer has the schemas of the deployed version; compare the two versions yourself'
  if (after === '')
    return 'it is not a typed contract, as the deployed version is; make sure yourself that it reads the stored data'
  return "no peer has its schemas; install it, or start its server, and for Fabric's peers package it with --contract"
}

/** Whether an error is the refusal of {@link checkUpgrade}, which comes before any approval. */
export function isDataLoss(error: unknown): boolean {
  return error instanceof HeddleError && error.data.losses !== undefined
}
