import { once } from 'node:events'
import { connect } from 'node:net'
import { expect, it, onTestFinished } from 'vitest'
import { resolveOptions } from '../options.ts'
import { Libp2pNetwork } from './libp2p-network.ts'

const HANDSHAKES = 4

async function start(seed: number): Promise<Libp2pNetwork> {
  const { connections, mesh } = resolveOptions({}, 'node')
  const network = await Libp2pNetwork.start({
    seed: new Uint8Array(32).fill(seed),
    listen: ['/ip4/127.0.0.1/tcp/0'],
    announce: [],
    connections: { ...connections, handshakes: HANDSHAKES, handshakeTimeout: 600_000 },
    mesh,
  })
  onTestFinished(() => network.stop())
  return network
}

it('admits and keeps a peer whose address also holds every handshake slot with idle sockets', async () => {
  const [target, member] = [await start(81), await start(82)]
  const address = target.addresses()[0]!
  let open = 0
  async function occupy(): Promise<void> {
    for (let i = 0; i < 3 * HANDSHAKES; i++) {
      const socket = connect(Number(address.split('/')[4]), '127.0.0.1')
      onTestFinished(() => void socket.destroy())
      open++
      socket
        .on('error', () => {})
        .on('close', () => open--)
        .resume()
      await once(socket, 'connect')
    }
    await expect.poll(() => open).toBe(HANDSHAKES)
  }

  await occupy()
  const accepted = new Promise((resolve) => target.onLink(resolve))
  const link = await member.dial(address, AbortSignal.timeout(60_000))
  await accepted
  await occupy()
  expect(await member.dial(address, AbortSignal.timeout(60_000))).toBe(link)
})
