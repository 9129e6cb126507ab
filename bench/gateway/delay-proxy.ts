import { once } from 'node:events'
import { connect, createServer, type Server, type Socket } from 'node:net'

/** Forwards TCP connections from one port to another, and delays the bytes by `delayMs` in each direction. */
export async function delayProxy(host: string, from: number, to: number, delayMs: number): Promise<Server> {
  const forward = (source: Socket, target: Socket): void => {
    source.on('data', (chunk) => setTimeout(() => target.write(chunk), delayMs))
    source.on('close', () => setTimeout(() => target.destroy(), delayMs))
    // The connection closes after an error, and the nodes reconnect.
    source.on('error', () => {})
  }
  const server = createServer({ noDelay: true }, (client) => {
    const upstream = connect({ host, port: to, noDelay: true })
    forward(client, upstream)
    forward(upstream, client)
  })
  await once(server.listen(from, host), 'listening')
  return server
}
