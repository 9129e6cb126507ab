import { createServer, type Server } from 'node:net'
import process from 'node:process'

/** The range starts above the ports that `fetch` refuses, and ends below those that the system assigns to `listen(0)` and `connect`. */
const FIRST_PORT = 11_000
const BLOCK_SIZE = 20
const BLOCKS = 450

/** The ports of this process's blocks that have not been returned yet. */
const unused: number[] = []

/**
 * Returns free loopback ports, for configuring nodes that bind them later. While this process runs, no other call returns the same ports,
 * in this process or in another, and the system does not assign them.
 *
 * @throws Error if the running processes have used up the ports from 11000 to 19999
 */
export async function freePorts(count: number): Promise<number[]> {
  const ports: number[] = []
  while (ports.length < count) {
    while (unused.length === 0) await claimBlock()
    const port = unused.shift()!
    const server = await listen(port)
    if (server === undefined) continue
    await new Promise((resolve) => server.close(resolve))
    ports.push(port)
  }
  return ports
}

/** A process owns a block of ports by listening on the first one until it exits. */
async function claimBlock(): Promise<void> {
  for (let attempt = 0; attempt < BLOCKS; attempt++) {
    const first = FIRST_PORT + ((process.pid + attempt) % BLOCKS) * BLOCK_SIZE
    if ((await listen(first))?.unref() === undefined) continue
    for (let offset = 1; offset < BLOCK_SIZE; offset++) unused.push(first + offset)
    return
  }
  throw new Error(`no port from ${FIRST_PORT} to ${FIRST_PORT + BLOCKS * BLOCK_SIZE - 1} is left`)
}

/** Resolves with undefined if the port is in use. */
function listen(port: number): Promise<Server | undefined> {
  return new Promise((resolve, reject) => {
    const server = createServer((socket) => socket.destroy())
    server.on('error', (error: NodeJS.ErrnoException) => (error.code === 'EADDRINUSE' ? resolve(undefined) : reject(error)))
    server.listen(port, '127.0.0.1', () => resolve(server))
  })
}
