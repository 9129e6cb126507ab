import type { Dissemination } from '@heddle/api/dissemination'
import type { Signer } from '@heddle/api/identity'
import { ManualClock } from '@heddle/api/internal/environment/clock'
import type { Consenter } from '@heddle/api/ordering-service'
import { expect, it } from 'vitest'
import type { Endorser } from '../endorse/endorser.ts'
import { OrdererNode } from './orderer-node.ts'
import type { PeerChannel } from './peer/peer-channel.ts'
import { PeerNode } from './peer/peer-node.ts'

/** Returns a plugin that has something to close only after its start has finished, like one that opens a file. */
function slowPlugin() {
  const opening = Promise.withResolvers<void>()
  const plugin = {
    isOpen: false,
    async start(): Promise<void> {
      await opening.promise
      plugin.isOpen = true
    },
    async stop(): Promise<void> {
      plugin.isOpen = false
    },
  }
  return { plugin, opening }
}

function peerWith(dissemination: unknown): PeerNode {
  return new PeerNode(
    'peer0',
    { mspId: 'Org1MSP' } as Signer,
    { clock: new ManualClock() },
    { stop: async () => {} } as Endorser,
    dissemination as Dissemination,
    new Map(),
    { isOutage: false },
  )
}

it.each(['an orderer', 'a peer'])('closes what the plugin of %s opens after the node was stopped', async (role) => {
  const { plugin, opening } = slowPlugin()
  const node =
    role === 'an orderer'
      ? new OrdererNode('orderer0', { mspId: 'OrdererMSP' }, plugin as unknown as Consenter)
      : peerWith(plugin)
  const starting = node.start()
  await node.stop()
  opening.resolve()
  await starting
  expect([plugin.isOpen, node.alive]).toEqual([false, false])
})

it('stops a dissemination join in flight before the stop of the peer resolves', async () => {
  const entering = Promise.withResolvers<void>()
  const pulled = new Set<string>()
  const peer = peerWith({
    start: async () => {},
    stop: async () => pulled.clear(),
    join: async ({ channel }: PeerChannel) => {
      await entering.promise
      pulled.add(channel)
    },
  })
  await peer.start()
  const ended: string[] = []
  const channelOf = (channel: string) =>
    ({
      channel,
      host: { channel },
      forEndorser: () => ({}),
      stop: async () => void ended.push(channel),
    }) as unknown as PeerChannel
  const joining = peer.join(channelOf('main')).catch((error) => error.code)
  const stopping = peer.stop()
  entering.resolve()
  await stopping
  expect([...pulled]).toEqual([])
  expect(await joining).toBe('NODE_STOPPED')
  await expect(peer.join(channelOf('late'))).rejects.toMatchObject({ code: 'NODE_STOPPED' })
  expect([[...pulled], peer.channelNames, ended.at(-1)]).toEqual([[], [], 'late'])
})
