import { dirname, join } from 'node:path'
import { serveFabric } from '@heddle/fabric'
import type { Network } from '@heddle/sdk'
import { chaincodePackage } from '../../../core/test/support/lifecycle/packages/package.fixture.ts'
import { installPackage } from '../lifecycle.fixture.ts'
import { memberOf, ProtosClient } from '../protos-client.fixture.ts'

/** Installs a Node.js package on the only peer of a network, and returns its ID and the folder in which it was built. */
export async function installNode(
  network: Network,
  manifest: object,
  files: Readonly<Record<string, string>>,
): Promise<{ packageId: string; folder: string }> {
  const code = Object.entries({ 'package.json': JSON.stringify(manifest), ...files }).map(([name, text]) => [`src/${name}`, text])
  // A gateway would not wait as long as npm may take.
  await using services = await serveFabric(network)
  const client = new ProtosClient(services.address('peer0.org1')!)
  const bytes = chaincodePackage('cc', 'node', Object.fromEntries(code))
  const packageId = await installPackage(client, memberOf(network, 'Org1', 'admin'), bytes).finally(() => client.close())
  const node = dirname(dirname(network.peers[0]!.ledgerPath('main')!))
  return { packageId, folder: join(node, 'chaincodes/builds', packageId.slice('cc:'.length), 'work/src') }
}
