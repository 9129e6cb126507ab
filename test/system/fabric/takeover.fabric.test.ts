import { cpSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { eventually } from '../support/eventually.ts'
import { MixedNetwork } from './mixed-network.ts'

it("orderers that were ready to take over do not fork the chain after a return to Fabric's", async () => {
  const network = await MixedNetwork.create({ consensus: 'etcdraft', orderers: 3 })
  onTestFinished(() => network.close())
  await network.found()
  const { orderers } = network
  const { records } = network.client(network.peers[0]!)
  const write = () => eventually('a write commits', () => records.submitTransaction('put', 'key', 'value'))
  const allSay = (text: RegExp) => Promise.all(orderers.map((each) => expect.poll(() => network.readiness(each)).toMatch(text)))
  const restart = () => network.kill(...orderers).then(() => Promise.all(orderers.map((each) => network.startHeddle(each))))

  await network.replace(...orderers)
  await allSay(/^ready$/)
  await restart()
  await allSay(/^ready$/)
  await network.kill(...orderers)
  for (const each of orderers) network.startFabric(each)
  await write()
  await write()
  await restart()
  await allSay(/import it again/)
  await network.replace(...orderers)
  await write()
})

it("the last orderer does not take over until it has the blocks of Fabric's peers", async () => {
  const network = await MixedNetwork.create({ consensus: 'etcdraft', orderers: 3 })
  onTestFinished(() => network.close())
  await network.found()
  const [last, ...lost] = network.orderers
  const [peer] = network.peers
  const client = network.client(peer!)
  const write = () => eventually('a write commits', () => client.records.submitTransaction('put', 'key', 'value'))
  await network.kill(last!)
  await write()
  await network.kill(...lost)
  const recover = `channel recover --yes --node ${last!.name}.example.com --lost ${lost.map(({ name }) => `${name}.example.com`)}`
  const start = async (): Promise<void> => {
    await network.heddle('Orderer', `${recover} --peer-height ${await client.height()}`)
    await network.startHeddle(last!)
  }

  // After a rehearsal, this folder knows a lost orderer by another name than its host.
  await network.import(lost[0]!)
  await network.import(last!)
  await expect(network.heddle('Orderer', recover)).rejects.toThrow('--peer-height')
  await start()
  await expect.poll(() => network.readiness(last!)).toMatch(/it was told that a peer has \d+ blocks/)
  await network.kill(last!)
  const copy = join(network.root, 'copy')
  cpSync(join(peer!.home, 'data/ledgersData/chains'), copy, { recursive: true })
  await network.import(last!, `--mount ${last!.home}/data=${copy}`)
  await start()
  await write()
})
