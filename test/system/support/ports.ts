import { randomInt } from 'node:crypto'
import { once } from 'node:events'
import { createServer } from 'node:net'

/** Returns the first of some consecutive free ports. They are below those that Linux and macOS give to outgoing connections. */
export async function freePortRange(count: number): Promise<number> {
  for (;;) {
    const first = randomInt(20_000, 32_000 - count)
    const servers = Array.from({ length: count }, (_, index) => createServer().listen(first + index, '127.0.0.1'))
    const results = await Promise.allSettled(servers.map((server) => once(server, 'listening')))
    await Promise.all(servers.map((server) => new Promise((resolve) => server.close(resolve))))
    if (results.every(({ status }) => status === 'fulfilled')) return first
  }
}
