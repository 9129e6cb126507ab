import { ChaincodeError } from '@heddle/api/chaincode-runtime'
import type { EndorserChannel } from '../../endorse/endorser-channel.ts'
import { type EndorsementDefinition, RunningDefinitions } from '../../endorse/running-definitions.ts'
import { TransactionSimulator } from '../../endorse/simulator.ts'
import { DefinitionFlow } from '../system-chaincode/definition-flow.ts'

/** The chaincodes that use a package, by channel. */
export type PackageReferences = Map<string, { readonly chaincodes: { readonly name: string; readonly version: string }[] }>

/**
 * Returns the committed definitions of a channel that a peer's organization approved.
 *
 * @param mspId the organization of the peer
 * @param definitions the cache of an earlier call
 */
export async function approvedDefinitions(
  channel: Pick<EndorserChannel, 'name' | 'config' | 'view' | 'packageIds'>,
  mspId: string,
  definitions = new RunningDefinitions(channel.name, mspId),
): Promise<readonly EndorsementDefinition[]> {
  const simulator = new TransactionSimulator(await channel.view(), { channel })
  try {
    const found: EndorsementDefinition[] = []
    for (const name of await new DefinitionFlow(simulator, channel.config, mspId).names()) {
      try {
        found.push(await definitions.find(simulator, name))
      } catch (error) {
        // This organization has not approved the definition.
        if (!(error instanceof ChaincodeError)) throw error
      }
    }
    return found
  } finally {
    simulator.release()
  }
}

/**
 * Finds the committed definitions that use each package on a peer: those that its organization approved with the
 * package's ID.
 *
 * @returns the references by package ID
 */
export async function packageReferences(
  channels: readonly EndorserChannel[],
  mspId: string,
): Promise<ReadonlyMap<string, PackageReferences>> {
  const found = new Map<string, PackageReferences>()
  for (const channel of channels) {
    for (const { name, version, packageId } of await approvedDefinitions(channel, mspId)) {
      if (packageId === undefined) continue
      const references: PackageReferences = found.get(packageId) ?? new Map()
      found.set(packageId, references)
      const { chaincodes } = references.get(channel.name) ?? { chaincodes: [] }
      references.set(channel.name, { chaincodes: [...chaincodes, { name, version }] })
    }
  }
  return found
}
