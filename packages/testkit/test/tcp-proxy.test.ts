import { once } from 'node:events'
import { type AddressInfo, connect, createServer } from 'node:net'
import { expect, it, onTestFinished } from 'vitest'
import { TcpProxy } from '../src/index.ts'

/** Starts a server that answers each line in upper case, behind a proxy. */
async function start() {
  const received: string[] = []
  const server = createServer((socket) => {
    const i = received.push('') - 1
    socket.on('error', () => {})
    socket.on('data', (data) => {
      received[i] += data.toString()
      if (received[i]!.endsWith('\n')) socket.write(received[i]!.toUpperCase())
    })
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const proxy = await TcpProxy.to(`tcp://127.0.0.1:${(server.address() as AddressInfo).port}`)
  onTestFinished(() => {
    proxy[Symbol.dispose]()
    server.close()
  })
  /** Resolves with as much of the response as arrives. */
  const call = (line: string): Promise<string> =>
    new Promise((resolve) => {
      let response = ''
      const socket = connect(Number(new URL(proxy.url).port), '127.0.0.1').on('error', () => {})
      socket.on('close', () => resolve(response)).write(line)
      socket.on('data', (data) => {
        response += data.toString()
        if (response.endsWith('\n')) socket.end()
      })
    })
  return { proxy, received, call }
}

it.each([
  [0, '', ''],
  [1, 'abc', ''],
  [2, 'abcde', ''],
  [3, 'abcde\n', ''],
  [4, 'abcde\n', 'ABC'],
  [5, 'abcde\n', 'ABCDE'],
  [6, 'abcde\n', 'ABCDE\n'],
])('a cut at point %i delivers %j to the server and %j to the client', async (point, request, response) => {
  const { proxy, received, call } = await start()
  const calling = call('abcde\n')
  const held = await proxy.hold(point, calling)
  held?.cut()
  await held?.closed
  expect([await calling, received, held === undefined]).toEqual([response, [request], point === 6])
})

it('lets another connection overtake a held one', async () => {
  const { proxy, received, call } = await start()
  const first = call('a\n')
  const held = await proxy.hold(0, first)
  expect([await call('b\n'), received]).toEqual(['B\n', ['', 'b\n']])
  held!.release()
  expect(await first).toBe('A\n')
})

it('delivers a request after its client has lost the connection', async () => {
  const { proxy, received, call } = await start()
  const calling = call('a\n')
  const held = await proxy.hold(0, calling)
  held!.cutClient()
  expect([await calling, received.join('')]).toEqual(['', ''])
  held!.release()
  await held!.closed
  expect(received).toEqual(['a\n'])
})

it('refuses connections from disconnect to reconnect', async () => {
  const { proxy, call } = await start()
  proxy.disconnect()
  expect(await call('a\n')).toBe('')
  proxy.reconnect()
  expect(await call('a\n')).toBe('A\n')
})

it('needs the port of a server whose scheme it does not know', async () => {
  await expect(TcpProxy.to('redis://127.0.0.1')).rejects.toThrow(/has no port/)
})
