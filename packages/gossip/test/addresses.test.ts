import { createServer } from 'node:net'
import { createNetwork, type Network } from '@heddle/sdk'
import { afterEach, expect, it } from 'vitest'
import gossip, { type GossipOptions } from '../src/index.ts'
import type { Status } from './attacks/attacker.fixture.ts'

let network: Network | undefined
afterEach(async () => {
  await network?.stop()
  network = undefined
})

async function start(options: GossipOptions, more = {}): Promise<void> {
  network = await createNetwork({
    organizations: [{ name: 'Org1', peers: 1 }],
    base: import.meta.url,
    dissemination: { use: gossip, options },
    ...more,
    log: { level: 'silent' },
  })
}

it.each([
  ['listen', '/ip4/999.1.1.1/tcp/7060'],
  ['announce', '/dns4/peer0.example.com'],
  ['bootstrap', '/host/peer0.example.com/tcp/7060'],
])('rejects an invalid address in %s and names the option', async (option, address) => {
  await expect(start({ [option]: [address] })).rejects.toMatchObject({
    code: 'GOSSIP_BAD_OPTIONS',
    message: expect.stringContaining(address),
    data: { option, address },
  })
})

it('listens only on loopback if the keys come from a seed', async () => {
  await expect(start({ listen: ['/ip4/0.0.0.0/tcp/0'] }, { seed: 'x' })).rejects.toThrow('anyone can compute')
  await start({}, { seed: 'x' })
})

it('reports a port that is in use in one line', async () => {
  const server = createServer()
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  const { port } = server.address() as { port: number }
  const address = `/ip4/127.0.0.1/tcp/${port}`
  try {
    await expect(start({ listen: [address] })).rejects.toMatchObject({
      code: 'GOSSIP_LISTEN_FAILED',
      message: `cannot listen for gossip connections: ${address}: listen EADDRINUSE: address already in use 127.0.0.1:${port}`,
    })
  } finally {
    server.close()
  }
})

it('does not dial the generated anchor peers, which are the nodes’ service addresses', async () => {
  await start({ transport: 'memory' })
  const status = network!.peer('peer0.org1').status().channels[0]!.dissemination as unknown as Status
  expect(status.node.knownAddresses).toBe(0)
})
