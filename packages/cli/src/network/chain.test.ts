import { EventsError } from '@heddle/client'
import { expect, it } from 'vitest'
import { hintOf } from '../hints.ts'
import { deliverError } from './chain.ts'
import type { NetworkClient } from './client.ts'
import { peerChain } from './peer-chain.ts'

/** A peer whose block streams fail. */
function refusing(error: Error): NetworkClient {
  const events = { [Symbol.asyncIterator]: () => ({ next: () => Promise.reject(error) }) }
  const gateway = { channel: () => ({ blockEvents: () => events }) }
  const readPeer = () => Promise.reject(new Error('the peer is stopping'))
  return { gateway, readPeer, channel: 'main', peer: 'peer0.org1' } as unknown as NetworkClient
}

it.each([
  [403, { code: 'COMMAND_REFUSED', message: expect.stringContaining('may not read') }],
  [503, { code: 'COMMAND_UNREACHABLE', data: { status: 503, node: 'peer0.org1' } }],
  [undefined, { message: 'something else' }],
])('maps the status %s of a block stream to the right command error', async (status, expected) => {
  await expect(
    peerChain(refusing(new EventsError('EVENTS_REFUSED', 'something else', { status })))
      .blocks(0, 1)
      .next(),
  ).rejects.toMatchObject(expected)
})

it('does not advise starting a node that has answered', () => {
  expect(hintOf(deliverError(503, 'orderer0.orderer', 'main'))).toContain('`heddle status`')
})
