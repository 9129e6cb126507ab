import { mkdtemp, readdir, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createNetwork } from '@heddle/sdk'
import { recoverChannel } from '@heddle/sdk/admin'
import { expect, it, onTestFinished } from 'vitest'

it('orderers that cannot begin a channel wait for its peers, although they were told that it is new', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'heddle-word-'))
  onTestFinished(() => rm(folder, { recursive: true }))
  const options = { ordering: 'bft', orderers: 4, storage: { folder }, log: { level: 'silent' }, base: import.meta.url } as const
  await using network = await createNetwork({ organizations: ['Org1'], ...options })
  const [peer, channel] = [network.peer('peer0.org1'), network.channel('main')]
  await channel.migrate({ ordering: 'raft', orderers: 4, allowWeakerFaultModel: true })
  const { blockNumber } = await channel.setBatchTimeout(123)
  await peer.stop()
  for (const orderer of network.orderers) {
    await orderer.stop()
    const own = join(folder, 'nodes', orderer.name)
    for (const entry of await readdir(own)) await rm(join(own, entry), { recursive: true })
  }
  await recoverChannel(network.config, 'main', { lost: [], peerHeight: 1 })
  await Promise.all(network.orderers.map((orderer) => orderer.start()))
  const awaited = () => network.orderers.map((orderer) => orderer.status().channels[0]!.recovery?.waitingFor)
  await expect.poll(awaited).toEqual(network.orderers.map(() => [peer.name]))
  await peer.start()
  await expect.poll(() => Math.min(...network.orderers.map((orderer) => orderer.height('main')!))).toBe(blockNumber + 1)
})
