import { join } from 'node:path'
import { connect } from '@heddle/client'
import { expect, it, onTestFinished } from 'vitest'
import { Child } from '../../../packages/testkit/src/child.ts'
import { eventually } from '../support/eventually.ts'
import { at, CHANNEL, type NodeLayout } from './layout.ts'
import { first, upgraded } from './lots.ts'
import { MixedNetwork } from './mixed-network.ts'

const LOTS = JSON.stringify(join(import.meta.dirname, 'lots.ts'))
const SHIM = JSON.stringify(import.meta.resolve('fabric-shim'))
const ORGANIZATIONS = ['Org1', 'Org2']

it("a typed contract on Fabric's peers is refused a lossy change, upgrades its records and feeds its changes", async () => {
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

  let port = network.sparePort
  const install = async (version: string): Promise<string> => {
    const address = at(port++)
    await network.write(`${version}.mjs`, `export { ${version} as default } from ${LOTS}`)
    const options = `--server ${address} --label lots_${version} --contract ${version}.mjs -o ${version}.tgz --json`
    const { packageId } = JSON.parse(await network.heddle('', `chaincode package ${options}`))
    const code = `import shim from ${SHIM}; import { ${version} as contract } from ${LOTS}
      await shim.Shim.server(contract, ${JSON.stringify({ ccid: packageId, address })}).start(); console.log('listening')`
    const server = new Child(version, process.execPath, ['--input-type=module', '-e', code])
    onTestFinished(() => server.kill())
    await server.waitForLine((line) => line === 'listening', 240_000)
    for (const folder of ORGANIZATIONS)
      await eventually('the peer installs', () => network.heddle(folder, `chaincode install ../${version}.tgz`))
    return `--chaincode-version ${version} --package-id ${packageId}`
  }
  const deploy = async (version: string): Promise<void> => {
    const options = await install(version)
    for (const folder of ORGANIZATIONS) await network.heddle(folder, `chaincode approve lots ${options}`)
    await eventually('it commits', () => network.heddle('Org1', `chaincode commit lots --chaincode-version ${version}`))
  }
  await using gateway = await connect(
    { address: one.address, tls: { roots: join(one.keys, 'tls/ca.crt') } },
    { identity: { mspId: 'Org1MSP', mspFolder: join(network.user('Org1', 'User1'), 'msp') }, channel: CHANNEL },
  )

  await deploy('first')
  for (const id of ['a', 'b']) await eventually('it commits', () => gateway.contract(first).submit.put({ id, kilos: 2 }))
  await expect(network.heddle('Org1', `chaincode approve lots ${await install('lossy')}`)).rejects.toThrow(
    'table lots: field kilos is removed',
  )
  await deploy('upgraded')
  const lots = gateway.contract(upgraded)
  await eventually('both peers have the upgrade', () => lots.submit.remove('a'))
  expect(await lots.evaluate.get('b')).toEqual({ id: 'b', grams: 2000 })

  // Each change is read by a stream of its own, which resumes after the one before.
  const next = async (after: string | undefined) => {
    for await (const { changes } of lots.changes({ after, startBlock: 0 })) if (changes.length > 0) return changes[0]!
    throw new Error('the stream has ended')
  }
  const seen = [await next(undefined)]
  while (seen.length < 3) seen.push(await next(seen.at(-1)!.position))
  expect(seen).toMatchObject([
    { key: { id: 'a' }, value: { grams: 2000 }, caller: { mspId: 'Org1MSP' } },
    { key: { id: 'b' }, value: { grams: 2000 } },
    { key: { id: 'a' }, value: undefined },
  ])

  // Unlike Heddle's orderers, Fabric's accept several transactions with one ID.
  const repetitions: { transactionId: string; blockNumber: number }[] = []
  const remove = (id: string) => lots.submit.remove(id, { idempotencyKey: 'b', onRepetition: (each) => repetitions.push(each) })
  await Promise.all(['b', 'b', 'b'].map(remove))
  await remove('b')
  expect(repetitions).toHaveLength(3)
  await expect(remove('c')).rejects.toMatchObject({ code: 'IDEMPOTENCY_KEY_REUSED' })
  const { transactionId, blockNumber } = repetitions[0]!
  const channel = gateway.channel(CHANNEL)
  expect(await channel.transactionStatus(transactionId)).toMatchObject({ blockNumber, successful: true })
  expect(await channel.transactionStatus('0'.repeat(64))).toBeUndefined()
  expect(await channel.height()).toBeGreaterThan(blockNumber)
  expect(await lots.events({ startBlock: 0, endBlock: blockNumber }).next()).toMatchObject({ done: true })
  await expect(lots.evaluate.get('b', { asOfBlock: blockNumber - 1 })).rejects.toThrow('needs a peer of Heddle')
})
