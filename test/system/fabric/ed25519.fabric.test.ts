import { join } from 'node:path'
import { connect } from '@heddle/client'
import { expect, it, onTestFinished } from 'vitest'
import { eventually } from '../support/eventually.ts'
import { CHANNEL, type NodeLayout } from './layout.ts'
import { MixedNetwork } from './mixed-network.ts'

// Fabric's BFT orderers cannot have Ed25519 keys: `SanitizeX509Cert` expects ECDSA when they join a channel.
it("Fabric and Heddle accept each other's Ed25519 signatures", async () => {
  const network = await MixedNetwork.create({ consensus: 'etcdraft', orderers: 3, ed25519: true })
  onTestFinished(() => network.close())
  await network.found("AND('Org1MSP.member','Org2MSP.member')")
  const [ofFabric, , imported] = network.peers as [NodeLayout, NodeLayout, NodeLayout]
  /** Both peers endorse, and the given one validates the result. */
  const writeThrough = async ({ address, organization, keys }: NodeLayout, value: string): Promise<void> => {
    using gateway = await connect(
      { address, tls: { roots: join(keys, 'tls', 'ca.crt') } },
      {
        identity: { mspId: `${organization}MSP`, mspFolder: join(network.user(organization, 'User1'), 'msp') },
        channel: CHANNEL,
      },
    )
    const records = gateway.contract('records')
    await eventually(`${value} commits`, () => records.submit('put', value, value))
  }

  await network.replace(imported)
  await writeThrough(ofFabric, 'one')
  await writeThrough(imported, 'two')
  await network.replace(...network.orderers)
  await writeThrough(ofFabric, 'three')
  await writeThrough(imported, 'four')
  await network.kill(imported)
  await expect(network.heddle('Org2', `verify data/nodes/${imported.name}`)).resolves.toBeDefined()
})
