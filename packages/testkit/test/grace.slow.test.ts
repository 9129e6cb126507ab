import { once } from 'node:events'
import { type AddressInfo, connect, createServer } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import { it } from 'vitest'
import { graceOf } from '../src/faults/grace.ts'
import { TcpProxy } from '../src/index.ts'

/** Returns how the grace for a call ends, on a server that never answers. */
async function endOf(call: (request: () => Promise<unknown>, proxy: TcpProxy) => Promise<unknown>): Promise<string> {
  await using server = createServer((socket) => socket.on('error', () => {}).resume())
  await once(server.listen(0, '127.0.0.1'), 'listening')
  using proxy = await TcpProxy.to(`tcp://127.0.0.1:${(server.address() as AddressInfo).port}`)
  const request = () =>
    new Promise((resolve) =>
      connect(Number(new URL(proxy.url).port), '127.0.0.1')
        .on('error', () => {})
        .on('close', resolve)
        .write('?'),
    )
  let end = 'blocked by the server'
  const grace = await graceOf(
    proxy,
    () => {},
    () => {
      end = 'reported'
    },
  )
  await grace(call(request, proxy).then(() => (end = 'settled')))
  return end
}

it.concurrent('an outage outlasts ten attempts with a backoff', async ({ expect }) => {
  const end = await endOf(async (request, proxy) => {
    proxy.disconnect()
    for (let i = 0; i < 10; i++) await request().then(() => sleep(500))
  })
  expect(end).toBe('settled')
})

it.concurrent('a fault ends when the server keeps a request waiting', async ({ expect }) => {
  expect(await endOf((request) => request())).toBe('blocked by the server')
})

it.concurrent('a call that outlasts the fault is reported', async ({ expect }) => {
  expect(await endOf(() => new Promise(() => {}))).toBe('reported')
})
