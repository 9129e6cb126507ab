import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, it, onTestFinished } from 'vitest'
import { twoPeers } from './two-peers.fixture.ts'

/** Returns an endpoint that forwards each connection to an address at the given bytes per millisecond. */
async function throttled(address: string, rates: { readonly up: number; readonly down: number }) {
  const forward = async (from: Socket, to: Socket, rate: number): Promise<void> => {
    for await (const chunk of from)
      for (let at = 0; at < chunk.length; at += 50 * rate) {
        to.write(chunk.subarray(at, at + 50 * rate))
        await sleep(Math.min(50, (chunk.length - at) / rate))
      }
  }
  const server = createServer((front) => {
    const back = connect(Number(address.split(':')[1]), '127.0.0.1')
    const close = () => [front, back].map((socket) => socket.destroy())
    Promise.race([forward(front, back, rates.up), forward(back, front, rates.down)]).then(close, close)
  })
  onTestFinished(() => void server.close())
  await once(server.listen(0, '127.0.0.1'), 'listening')
  return { address: `127.0.0.1:${(server.address() as AddressInfo).port}`, tls: false } as const
}

it('does not take a slow upload for a dead connection', async () => {
  await using peers = await twoPeers()
  const { contract } = await peers.open({}, await throttled(peers.first.target, { up: 16, down: 1000 }))
  expect(await contract.evaluate('blob', '3', 'x'.repeat(60_000))).toHaveLength(3)
})

it('does not turn to a spare during a slow download', async () => {
  await using peers = await twoPeers()
  const own = await throttled(peers.first.target, { up: 1000, down: 100 })
  const { contract } = await peers.open({ session: false }, [own, peers.second.endpoint])
  expect(await contract.evaluate('blob', '500000')).toHaveLength(500_000)
  expect(peers.second.connections).toBe(0)
})
