import { once } from 'node:events'
import { createServer, type IncomingMessage, request } from 'node:http'
import type { AddressInfo } from 'node:net'

/**
 * Starts a reverse proxy that, like HAProxy in HTTP mode, decides again for each request on a connection.
 *
 * @param route returns the path to request from the server, or a status to answer with
 */
export async function httpProxy(serverUrl: string, route: (incoming: IncomingMessage) => string | number) {
  const url = new URL(serverUrl)
  const { hostname: host, port } = url
  const proxy = createServer((incoming, outgoing) => {
    const path = route(incoming)
    if (typeof path === 'number') return void incoming.resume().on('end', () => outgoing.writeHead(path).end('{}'))
    const forwarded = request({ host, port, path, method: incoming.method, headers: incoming.headers }, (response) =>
      response.pipe(outgoing.writeHead(response.statusCode!, response.headers)),
    )
    incoming.pipe(forwarded.on('error', () => outgoing.destroy()))
  })
  await once(proxy.listen(0, '127.0.0.1'), 'listening')
  url.host = `127.0.0.1:${(proxy.address() as AddressInfo).port}`
  return { url: url.href, [Symbol.dispose]: () => proxy.close().closeAllConnections() }
}
