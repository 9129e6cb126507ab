import type { Network } from '@heddle/sdk'
import { peer } from '@hyperledger/fabric-protos'
import type { ProtosClient, SigningIdentity } from './protos-client.fixture.ts'

const { lifecycle } = peer

/** Installs a package on a peer and returns the package ID. */
export async function installPackage(client: ProtosClient, as: SigningIdentity, bytes: Uint8Array): Promise<string> {
  const args = new lifecycle.InstallChaincodeArgs()
  args.setChaincodeInstallPackage(bytes)
  const invocation = { chaincode: '_lifecycle', args: ['InstallChaincode', args.serializeBinary()], as }
  const response = (await client.processProposal(invocation)).getResponse()!
  if (response.getStatus() !== 200) throw new Error(response.getMessage())
  return lifecycle.InstallChaincodeResult.deserializeBinary(response.getPayload_asU8()).getPackageId()
}

/** Approves a first definition for an installed package in each organization, and commits it on channel `main`. */
export async function deployInstalled(
  network: Network,
  packageId: string,
  name: string,
  organizations: readonly string[],
): Promise<void> {
  const contract = (organization: string) =>
    network.organization(organization).gateway('admin').channel('main').contract('_lifecycle')
  for (const organization of organizations) {
    const local = new lifecycle.ChaincodeSource.Local()
    local.setPackageId(packageId)
    const source = new lifecycle.ChaincodeSource()
    source.setLocalPackage(local)
    const approval = new lifecycle.ApproveChaincodeDefinitionForMyOrgArgs()
    approval.setSequence(1)
    approval.setName(name)
    approval.setVersion('1')
    approval.setSource(source)
    const endorsingOrganizations = [network.organization(organization).mspId]
    await contract(organization).submit('ApproveChaincodeDefinitionForMyOrg', approval.serializeBinary(), {
      endorsingOrganizations,
    })
  }
  const commit = new lifecycle.CommitChaincodeDefinitionArgs()
  commit.setSequence(1)
  commit.setName(name)
  commit.setVersion('1')
  await contract(organizations[0]!).submit('CommitChaincodeDefinition', commit.serializeBinary())
  await network.channel('main').synchronize()
}
