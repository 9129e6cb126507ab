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
