import { join } from 'node:path'
import { connect } from '@heddle/client'
import { it, onTestFinished } from 'vitest'
import { checkDeal } from '../../../packages/contract/test/deals.ts'
import { Child } from '../../../packages/testkit/src/child.ts'
import { root } from '../../source-tree.ts'
import { eventually } from '../support/eventually.ts'
import { at, CHANNEL, type NodeLayout } from './layout.ts'
import { MixedNetwork } from './mixed-network.ts'

const CONTRACT = JSON.stringify(join(root, 'packages/contract/test/deals.fixture.ts'))
const SHIM = JSON.stringify(import.meta.resolve('fabric-shim'))
const ORGANIZATIONS = ['Org1', 'Org2']

it("a peer of Fabric and one of Heddle agree on the salts and reads of their parties' record", async () => {
  const network = await MixedNetwork.create({ consensus: 'etcdraft', orderers: 1 })
  onTestFinished(() => network.close())
  await network.found()
  const [one, , two] = network.peers as [NodeLayout, NodeLayout, NodeLayout]
  await network.kill(...network.peers)
  for (const peer of [one, two]) await network.import(peer)
  network.startFabric(two)
  await network.startHeddle(one)
  // Each organization has its own server, because fabric-shim learns the peer's MSP ID from its environment.
  for (const [i, folder] of ORGANIZATIONS.entries()) {
    const address = at(network.sparePort + i)
    const { packageId } = JSON.parse(
      await network.heddle(folder, `chaincode package --server ${address} --label deals -o deals.tgz --json`),
    )
    const code = `import shim from ${SHIM}; import contract from ${CONTRACT}
      await shim.Shim.server(contract, ${JSON.stringify({ ccid: packageId, address })}).start(); console.log('listening')`
    const server = new Child(folder, process.execPath, ['--input-type=module', '-e', code], {
      env: { CORE_PEER_LOCALMSPID: `${folder}MSP` },
    })
    onTestFinished(() => server.kill())
    await server.waitForLine((line) => line === 'listening', 240_000)
    await eventually('the peer installs', () => network.heddle(folder, 'chaincode install deals.tgz'))
    await eventually('it approves', () =>
      network.heddle(folder, `chaincode approve deals --chaincode-version 1 --package-id ${packageId}`),
    )
  }
  await eventually('it commits', () => network.heddle('Org1', 'chaincode commit deals --chaincode-version 1'))
  await using gateway = await connect(
    { address: one.address, tls: { roots: join(one.keys, 'tls/ca.crt') } },
    { identity: { mspId: 'Org1MSP', mspFolder: join(network.user('Org1', 'User1'), 'msp') }, channel: CHANNEL },
  )
  const ask = (mspId: string) =>
    gateway.contract('deals').evaluate('org.hyperledger.fabric:GetMetadata', { endorsingOrganizations: [mspId] })
  for (const folder of ORGANIZATIONS) await eventually(`${folder} runs the contract`, () => ask(`${folder}MSP`))
  await checkDeal(gateway)
})
