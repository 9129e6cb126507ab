import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { expect, it, onTestFinished } from 'vitest'
import { eventually } from '../support/eventually.ts'
import { at, CHANNEL, type NodeLayout } from './layout.ts'
import { MixedNetwork } from './mixed-network.ts'
import { acquainted } from './questions/topics.ts'

const TRANSACTIONS = process.env.HEDDLE_TEST_FULL ? 20_000 : 2_000
const CLIENTS = 100

async function seconds(work: () => Promise<unknown>): Promise<number> {
  const start = performance.now()
  await work()
  return Math.round(performance.now() - start) / 1_000
}

it('a follower and an import reach the commit hash of a long chain; the times include the start of each process', async ({
  annotate,
}) => {
  const network = await MixedNetwork.create({ consensus: 'etcdraft', orderers: 1, batchSize: 50 })
  onTestFinished(() => network.close())
  await network.found("AND('Org1MSP.peer','Org2MSP.peer')")
  await acquainted(network)
  const [source, late] = network.peers as [NodeLayout, NodeLayout]
  const [orderer] = network.orderers as [NodeLayout]
  await network.kill(late)
  const client = network.client(source)
  let next = 0
  const load = async (): Promise<void> => {
    while (next < TRANSACTIONS) await client.records.submitTransaction('put', `key${next++}`, 'x'.repeat(200))
  }
  await Promise.all(Array.from({ length: CLIENTS }, load))
  const height = await client.height()
  const reached = (getHeight: () => Promise<number>) =>
    eventually('it catches up', async () => (await pause(100).then(getHeight)) === height)

  const ofLate = network.client(late)
  const fabric = await seconds(() => {
    network.startFabric(late)
    return reached(() => ofLate.height())
  })
  const follow = `follow ${orderer.address} --channel ${CHANNEL} --msp ${network.user('Org1', 'User1')}/msp --tls-root ${orderer.keys}/tls/ca.crt --port ${network.sparePort}`
  await network.heddle('follower', `${follow} --no-start`)
  const keys = join(network.root, 'follower/data/nodes/follower.org1')
  let compared: Promise<string> | undefined
  const heddle = await seconds(async () => {
    compared = (await network.serve('follower', 'follower', follow)).waitForLine(
      (line) => line.includes(`height ${height}; same commit hash`),
      120_000,
    )
    const ofFollower = network.client({ ...source, address: at(network.sparePort), keys })
    await reached(() => ofFollower.height())
  })
  await compared
  await network.kill(...network.nodes, { name: 'follower' })

  const verify = await seconds(() => network.heddle('', `verify ${source.home}/data/ledgersData/chains/chains/${CHANNEL}`))
  const imported = await seconds(async () => expect((await network.import(source)).channels).toMatchObject([{ height }]))
  await annotate(
    `${TRANSACTIONS} transactions in ${height} blocks. Seconds: Fabric's peer ${fabric}, follower ${heddle}; verify ${verify}, import ${imported}`,
  )
})
