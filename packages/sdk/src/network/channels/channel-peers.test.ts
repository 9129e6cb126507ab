import type { PeerChannel } from '@heddle/core/internal/node/peer/peer-channel'
import { expect, it } from 'vitest'
import { committedDefinition } from './channel-peers.ts'

/** Returns a peer without chaincode definitions that calls `read` on each state access. */
function peerWith(committed: number, read: (peer: { running: boolean }) => undefined): PeerChannel {
  const peer = { committed, running: true, ledger: { state: { get: () => read(peer), getMany: () => [read(peer)] } } }
  return peer as unknown as PeerChannel
}

it('reads a definition from the next peer if the first one stops during the read', async () => {
  let asked = 0
  const ending = peerWith(9, (peer) => {
    peer.running = false
    throw new Error('the state database is closed')
  })
  const other = peerWith(8, () => void asked++)
  const running = () => [ending, other].filter((peer) => peer.running)
  expect(await committedDefinition(running, 'asset')).toBeUndefined()
  expect(asked).toBeGreaterThan(0)
})

it('reports a failed state read on a running peer', async () => {
  const broken = peerWith(9, () => {
    throw new Error('the disk is gone')
  })
  await expect(committedDefinition(() => [broken], 'asset')).rejects.toThrow('the disk is gone')
})
