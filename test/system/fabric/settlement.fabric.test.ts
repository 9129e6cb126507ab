import { join } from 'node:path'
import { connect } from '@heddle/client'
import { it, onTestFinished } from 'vitest'
import { checkUnaidedSettlement, openAccounts } from '../../../packages/contract/test/settlement.ts'
import { Child } from '../../../packages/testkit/src/child.ts'
import { root } from '../../source-tree.ts'
import { eventually } from '../support/eventually.ts'
import { at, CHANNEL, type NodeLayout } from './layout.ts'
import { MixedNetwork } from './mixed-network.ts'

const CONTRACTS = JSON.stringify(join(root, 'packages/contract/test/settlement.fixture.ts'))
const SHIM = JSON.stringify(import.meta.resolve('fabric-shim'))
const ORGANIZATIONS = ['Org1', 'Org2']

it("typed contracts settle a trade on Fabric's peers, and refuse what those cannot make right", async () => {
  const network = await MixedNetwork.create({ consensus: 'etcdraft', orderers: 1 })
  onTestFinished(() => network.close())
  await network.found()
  // An import gives each organization a network.yaml for the CLI. The peers stay Fabric's.
  const [one, , two] = network.peers as [NodeLayout, NodeLayout, NodeLayout]
  await network.kill(...network.peers)
  for (const peer of [one, two]) {
    await network.import(peer)
    network.startFabric(peer)
  }
  for (const [i, name] of ['cash', 'bonds', 'trades'].entries()) {
    const address = at(network.sparePort + i)
    const { packageId } = JSON.parse(
      await network.heddle('', `chaincode package --server ${address} --label ${name} -o ${name}.tgz --json`),
    )
    const code = `import shim from ${SHIM}; import { ${name} as contract } from ${CONTRACTS}
      await shim.Shim.server(contract, ${JSON.stringify({ ccid: packageId, address })}).start(); console.log('listening')`
    const server = new Child(name, process.execPath, ['--input-type=module', '-e', code])
    onTestFinished(() => server.kill())
    await server.waitForLine((line) => line === 'listening', 240_000)
    for (const folder of ORGANIZATIONS) {
      await eventually('the peer installs', () => network.heddle(folder, `chaincode install ../${name}.tgz`))
      await network.heddle(folder, `chaincode approve ${name} --chaincode-version 1 --package-id ${packageId}`)
    }
    await eventually('it commits', () => network.heddle('Org1', `chaincode commit ${name} --chaincode-version 1`))
  }
  await using gateway = await connect(
    { address: one.address, tls: { roots: join(one.keys, 'tls/ca.crt') } },
    { identity: { mspId: 'Org1MSP', mspFolder: join(network.user('Org1', 'User1'), 'msp') }, channel: CHANNEL },
  )
  await eventually('both peers run all contracts', () => gateway.contract('trades').newProposal('totals').endorse())
  await openAccounts(gateway)
  await checkUnaidedSettlement(gateway)
})
