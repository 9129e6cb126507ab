import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { once } from 'node:events'
import type { Server } from 'node:http'
import { type AddressInfo, createServer } from 'node:net'
import { silentLogger } from '@heddle/api/utilities'
import { DeliverDissemination } from '@heddle/core/internal/deliver/peer/deliver-dissemination'
import { createNetwork, pinoLogger } from '@heddle/sdk'
import { hostOf } from '@heddle/sdk/host'
import { expect, it, vi } from 'vitest'
import { asset, BOTH } from '../support/network/asset.fixture.ts'

it('serves metrics, health and readiness on a separate port', async () => {
  await using network = await createNetwork({
    organizations: ['Org1', 'Org2'],
    base: import.meta.url,
    operations: { port: 0 },
    chaincodes: { asset: { chaincode: asset, endorsement: BOTH } },
  })
  await network.gateway('Org1').contract('asset').submit('put', 'a', '1')
  const get = (path: string) => fetch(`http://127.0.0.1:${hostOf(network).operationsPort}${path}`)
  const metrics = await (await get('/metrics')).text()
  expect(metrics).toMatch(/heddle_peer_transactions_total\{node="peer0\.org1",channel="main",code="VALID"\} \d+/)
  // Metrics are labeled by node, because one process may run several orderers.
  expect(metrics).toMatch(/heddle_order_height\{node="orderer0\.orderer",channel="main"\} \d+/)
  expect(metrics).toMatch(/heddle_order_in_flight\{node="orderer0\.orderer",channel="main"\} 0\n/)
  expect((await get('/healthz')).status).toBe(200)
  expect((await get('/readyz')).status).toBe(200)
  await network.peer('peer0.org2').stop()
  expect((await get('/healthz')).status).toBe(200)
  const ready = await get('/readyz')
  expect(ready.status).toBe(503)
  expect(await ready.json()).toEqual({
    status: 'Service Unavailable',
    time: expect.stringMatching(/^20\d\d-/),
    failed_checks: [{ component: 'peer0.org2', reason: 'peer0.org2 is not running' }],
  })
  expect(await (await get('/healthz')).json()).toEqual({ status: 'OK', time: expect.stringMatching(/^20\d\d-/) })
  expect(await (await get('/version')).json()).toEqual({ Version: expect.stringMatching(/^\d+\.\d+\.\d+/) })
  expect((await get('/other')).status).toBe(404)
})

it('keeps serving when the system runs out of file descriptors', async () => {
  await using network = await createNetwork({ organizations: ['Org1'], operations: { port: 0 }, logger: silentLogger })
  const healthz = () => fetch(`http://127.0.0.1:${hostOf(network).operationsPort}/healthz`)
  let server: Server | undefined
  const started = (message: unknown): void => {
    server = (message as { server: Server }).server
  }
  subscribe('http.server.request.start', started)
  await healthz()
  unsubscribe('http.server.request.start', started)
  // Node emits this error each time it cannot accept a connection.
  for (let i = 0; i < 2; i++) server!.emit('error', new Error('accept EMFILE'))
  expect((await healthz()).status).toBe(200)
})

it('reports a port in use before it starts any node', async () => {
  const taken = createServer().listen(0, '127.0.0.1')
  await once(taken, 'listening')
  const { port } = taken.address() as AddressInfo
  const start = vi.spyOn(DeliverDissemination.prototype, 'start')
  const starting = createNetwork({ organizations: ['Org1'], operations: { port }, logger: silentLogger })
  await expect(starting).rejects.toThrow(String(port))
  expect(start).not.toHaveBeenCalled()
  start.mockRestore()
  taken.close()
})

it('reports why the start failed, even if the cleanup fails too', async () => {
  const join = vi.spyOn(DeliverDissemination.prototype, 'join').mockRejectedValueOnce(new Error('cannot join'))
  const stop = vi.spyOn(DeliverDissemination.prototype, 'stop').mockRejectedValueOnce(new Error('no answer'))
  await expect(createNetwork({ organizations: ['Org1'], logger: silentLogger })).rejects.toThrow('cannot join')
  expect(stop).toHaveBeenCalled()
  for (const each of [join, stop]) each.mockRestore()
})

it("reports a channel's height before any new block arrives", async () => {
  await using network = await createNetwork({ organizations: ['Org1'], operations: { port: 0 } })
  const metrics = await (await fetch(`http://127.0.0.1:${hostOf(network).operationsPort}/metrics`)).text()
  expect(metrics).toMatch(/heddle_peer_height\{node="peer0\.org1",channel="main"\} 1\n/)
  expect(metrics).toMatch(/heddle_order_height\{node="orderer0\.orderer",channel="main"\} 1\n/)
})

it("changes log levels at run time, using Fabric's logspec syntax", async () => {
  const lines: { level: string; subsystem?: string; msg: string }[] = []
  const logger = await pinoLogger({
    level: 'silent',
    destination: { write: (line) => void lines.push(JSON.parse(line)) },
  })
  const chaincodes = { asset: { chaincode: asset } }
  await using network = await createNetwork({ organizations: ['Org1'], operations: { port: 0 }, logger, chaincodes })
  const url = `http://127.0.0.1:${hostOf(network).operationsPort}/logspec`
  const spec = async (): Promise<string> => ((await (await fetch(url)).json()) as { spec: string }).spec
  const put = (body: string) => fetch(url, { method: 'PUT', body })
  const submit = (key: string) => network.gateway('Org1').contract('asset').submit('put', key, '1')

  expect(await spec()).toBe('silent')
  await submit('a')
  expect(lines).toEqual([])
  expect((await put('{"spec":"peer=debug:order=silent:warn"}')).status).toBe(204)
  expect(await spec()).toBe('order=silent:peer=debug:warn')
  await network.peer('peer0.org1').stop()
  await network.peer('peer0.org1').start()
  logger.child({ subsystem: 'peer' }).debug({}, 'shown')
  logger.child({ subsystem: 'order' }).fatal({}, 'not shown')
  expect(lines.map(({ msg }) => msg)).toEqual(['log levels changed', 'shown'])

  for (const bad of ['{"spec":"loud"}', '{"spec":7}', 'no json', `{"spec":"${'x'.repeat(20_000)}"}`]) {
    const refused = await put(bad)
    expect([refused.status, Object.keys((await refused.json()) as object)]).toEqual([400, ['error']])
  }
  expect((await fetch(url, { method: 'POST' })).status).toBe(400)
  expect(await spec()).toBe('order=silent:peer=debug:warn')
})

it('has no /logspec endpoint if the application supplies its own logger', async () => {
  await using network = await createNetwork({ organizations: ['Org1'], operations: { port: 0 }, logger: silentLogger })
  expect((await fetch(`http://127.0.0.1:${hostOf(network).operationsPort}/logspec`)).status).toBe(404)
})
