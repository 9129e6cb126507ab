import { expect, it } from 'vitest'
import { hintOf } from '../hints.ts'
import { deliverError } from './chain.ts'
import type { NetworkClient } from './client.ts'
import { peerChain } from './peer-chain.ts'

/** A peer whose block streams fail with the client library's message. */
function refusing(error: Error): NetworkClient {
  const events = { [Symbol.asyncIterator]: () => ({ next: () => Promise.reject(error) }), close() {} }
  const gateway = { getNetwork: () => ({ getBlockEvents: async () => events }) }
  const readPeer = () => Promise.reject(new Error('the peer is stopping'))
  return { gateway, readPeer, channel: 'main', peer: 'peer0.org1' } as unknown as NetworkClient
}

it.each([
  ['Unexpected status response: 403', { code: 'COMMAND_REFUSED', message: expect.stringContaining('may not read') }],
  ['Unexpected status response: 503', { code: 'COMMAND_UNREACHABLE', data: { status: 503, node: 'peer0.org1' } }],
  ['something else', { message: 'something else' }],
])('maps the block stream error "%s" to the right command error', async (message, expected) => {
  await expect(
    peerChain(refusing(new Error(message)))
      .blocks(0, 1)
      .next(),
  ).rejects.toMatchObject(expected)
})

it('does not advise starting a node that has answered', () => {
  expect(hintOf(deliverError(503, 'orderer0.orderer', 'main'))).toContain('`heddle status`')
})
