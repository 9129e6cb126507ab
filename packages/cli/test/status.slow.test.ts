// @module-tag extended

import { once } from 'node:events'
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { type AddressInfo, createServer, type Socket } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import process from 'node:process'
import { fileURLToPath } from 'node:url'
import { serveConfigured } from '@heddle/fabric'
import { loadConfigFile, type Network, pinoLogger, prepareNetwork, startNetwork, systemClock } from '@heddle/sdk'
import { hostOf } from '@heddle/sdk/host'
import { freePorts } from '@heddle/testkit'
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest'
import { editEndpoints } from '../../core/test/support/channel/fabric-tools.fixture.ts'
import { viewOf } from '../src/network/status-view.ts'
import { run } from '../src/program.ts'

const ORDERERS = ['orderer0.orderer', 'orderer1.orderer']
const NODES = [...ORDERERS, 'peer0.org1', 'peer1.org1']
const EVENTUALLY = { timeout: 90_000, interval: 250 }

let folder: string
/** Each node is a network of its own, which reaches the others over TCP. */
const nodes = new Map<string, Network>()
const services: AsyncDisposable[] = []
const lines: { level: string; node?: string; problem?: string; msg: string }[] = []
let skewMs = 0
const skewed = { ...systemClock, now: () => systemClock.now() + skewMs }

async function heddle(...args: string[]) {
  const printed: string[] = []
  const values: Record<string, unknown>[] = []
  const returned = await run([...args, ...(args.includes('--config') ? [] : ['--config', join(folder, 'network.yaml')])], {
    print: (text) => void printed.push(String(text)),
    json: (value) => void values.push(JSON.parse(JSON.stringify(value))),
    log: (line) => void printed.push(line),
  })
  const status = returned || Number(process.exitCode ?? 0)
  process.exitCode = undefined
  return { status, out: printed.join(''), json: values[0] ?? {} }
}

async function states(): Promise<Record<string, string | null>> {
  const found = ((await heddle('status', '--json')).json.nodes ?? []) as { name: string; problem: string | null }[]
  return Object.fromEntries(found.map(({ name, problem }) => [name, problem]))
}

const get = (node: string, path: string) => fetch(`http://127.0.0.1:${hostOf(nodes.get(node)!).operationsPort}${path}`)

/** Waits for the log line, and then checks the metric and the health responses. */
async function expectProblem(node: string, problem: string, message: RegExp, reason: RegExp): Promise<void> {
  await expect.poll(() => lines.some((line) => line.node === node && message.test(line.msg)), EVENTUALLY).toBe(true)
  expect(await (await get(node, '/metrics')).text()).toMatch(RegExp(`^heddle_node_problem\\{.*problem="${problem}".*\\} 1$`, 'm'))
  const ready = await get(node, '/readyz')
  expect(ready.status).toBe(503)
  expect(await ready.text()).toMatch(reason)
  expect(await (await get(node, `/readyz?exclude=${problem}`)).text()).not.toMatch(reason)
  expect((await get(node, '/healthz')).status).toBe(200)
}

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'heddle-status-'))
  const ports = await freePorts(NODES.length + 2)
  const address = (i: number) => `127.0.0.1:${ports[i]}`
  await writeFile(join(folder, 'kv.mjs'), "export default (stub) => stub.putState('k', 'v')")
  const definition = {
    organizations: [{ name: 'Org1', peers: 2 }],
    orderers: 2,
    ordering: fileURLToPath(import.meta.resolve('@heddle/consensus-raft')),
    chaincodes: { kv: { module: './kv.mjs' } },
    storage: { folder: './data' },
    nodes: Object.fromEntries(NODES.map((name, i) => [name, { address: address(i), operations: 0 }])),
    services: { 'peer0.org1': address(4), 'peer1.org1': address(5) },
  }
  await writeFile(join(folder, 'network.yaml'), JSON.stringify(definition))
  const config = await loadConfigFile(join(folder, 'network.yaml'))
  await prepareNetwork(config)
  const logger = await pinoLogger({ level: 'warn', destination: { write: (line) => void lines.push(JSON.parse(line)) } })
  for (const name of NODES) {
    const network = await startNetwork(config, { only: [name], logger, ...(name === 'peer1.org1' && { clock: skewed }) })
    nodes.set(name, network)
    services.push(await serveConfigured(network))
  }
  await using operator = await startNetwork(config, { only: [], logger })
  await operator.deploy()
  for (const call of ['MARKER', 'put']) await operator.gateway('Org1').contract('kv').submit(call)
}, 240_000)

afterAll(async () => {
  for (const service of services) await service[Symbol.asyncDispose]()
  for (const network of [...nodes.values()].reverse()) await network.stop()
  await rm(folder, { recursive: true })
}, 120_000)

it('shows the heights, the leader and the certificates of nodes in other processes', { timeout: 120_000 }, async () => {
  const node = (name: string) => ({ name, behind: 0, problem: null, expires: expect.stringMatching(/^20\d\d-/) })
  await expect
    .poll(() => heddle('status', '--json'), EVENTUALLY)
    .toMatchObject({ status: 0, json: { healthy: true, leader: expect.stringMatching(/^orderer[01]/), nodes: NODES.map(node) } })
  await expect
    .poll(async () => (await heddle('status')).out, EVENTUALLY)
    .toMatch(/^orderer[01]\.orderer +orderer \(leader\) +OrdererMSP +\d+ +0 +20\d\d-\d\d-\d\d \(36\d days\) +- +ok$/m)
})

it('exports the answer for each chaincode', { timeout: 120_000 }, async () => {
  const metric = /^heddle_chaincode_can_commit\{(?=.*chaincode="kv").*\} 1$/m
  await expect.poll(async () => (await get('peer0.org1', '/metrics')).text(), EVENTUALLY).toMatch(metric)
})

it('asks another peer if the default one hangs, and answers no if that one was named', { timeout: 120_000 }, async () => {
  const sockets: Socket[] = []
  const hanging = createServer((socket) => void sockets.push(socket.on('error', () => {})))
  onTestFinished(() => {
    for (const socket of sockets) socket.destroy()
    hanging.close()
  })
  await once(hanging.listen(0, '127.0.0.1'), 'listening')
  const definition = JSON.parse(await readFile(join(folder, 'network.yaml'), 'utf8'))
  definition.services['peer0.org1'] = `127.0.0.1:${(hanging.address() as AddressInfo).port}`
  const file = join(folder, 'hanging.yaml')
  await writeFile(file, JSON.stringify(definition))
  const findings = [{ kind: 'no_response', nodes: ['peer0.org1'] }]
  await expect
    .poll(() => heddle('status', '--json', '--config', file), EVENTUALLY)
    .toMatchObject({ status: 1, json: { observer: 'peer1.org1', canCommit: true, findings } })
  const named = await heddle('status', '--peer', 'peer0.org1', '--config', file)
  expect(named).toMatchObject({
    status: 1,
    out: expect.stringMatching(/^can commit: no\nnodes agree: unknown\nproblem: peer0.org1/),
  })
})

it('answers no if the peer refuses the time of the command', { timeout: 120_000 }, async () => {
  skewMs = -3_600_000
  onTestFinished(() => {
    skewMs = 0
  })
  const findings = [{ kind: 'wrong_clock', nodes: ['peer1.org1'] }]
  for (const [peer, canCommit] of [
    ['peer1.org1', false],
    ['peer0.org1', true],
  ] as const)
    await expect
      .poll(() => heddle('status', '--json', '--peer', peer), EVENTUALLY)
      .toMatchObject({ status: 1, json: { canCommit, findings } })
})

it("does not answer a plain yes from an orderer's view", { timeout: 120_000 }, async () => {
  await expect
    .poll(async () => (await heddle('status', '--organization', 'Orderer')).out, EVENTUALLY)
    .toMatch(/as seen by orderer.*^can commit: yes, but endorsement was not checked/ms)
})

it('reports a damaged block from when it is read until it is repaired', { timeout: 120_000 }, async () => {
  const peer = nodes.get('peer1.org1')!.peer('peer1.org1')
  const file = join(peer.ledgerPath('main')!, 'blocks', 'blocks-000000')
  const height = peer.height('main')
  await peer.stop()
  const bytes = await readFile(file)
  bytes[bytes.indexOf('MARKER')] = 0
  await writeFile(file, bytes)
  await peer.start()
  const sources = [...ORDERERS.map((name) => nodes.get(name)!.orderer(name)), nodes.get('peer0.org1')!.peer('peer0.org1')]
  for (const source of sources) await source.stop()
  await expect(peer.block('main', height - 2)).rejects.toMatchObject({ code: 'LEDGER_BLOCK_CORRUPT' })
  await expectProblem('peer1.org1', 'block_damaged', /block is damaged/, /does not match its checksum/)
  await expect.poll(states, EVENTUALLY).toMatchObject({ 'peer1.org1': expect.stringContaining('damaged block') })
  const { status, out } = await heddle('blocks', 'list', '--peer', 'peer1.org1')
  expect(status).toBe(1)
  expect(out).toMatch(RegExp(`COMMAND_BLOCK_DAMAGED.*block ${height - 2} .*heddle verify`, 's'))
  await Promise.all(sources.map((source) => source.start()))
  await expect.poll(states, EVENTUALLY).toEqual(Object.fromEntries(NODES.map((name) => [name, null])))
})

it('asks the peer that --peer names, although its gateway rotates among the peers', { timeout: 120_000 }, async () => {
  const file = join(folder, 'package.tar.gz')
  const silent = { print: () => {}, json: () => {}, log: () => {} }
  expect(await run(['chaincode', 'package', '--server', '127.0.0.1:1', '--label', 'only-here', '-o', file], silent)).toBe(0)
  expect(await heddle('chaincode', 'install', file, '--peer', 'peer1.org1')).toMatchObject({ status: 0 })
  const has = async (peer: string) => (await heddle('chaincode', 'query', 'installed', '--peer', peer)).out.includes('only-here')
  for (let i = 0; i < 4; i++) expect([await has('peer0.org1'), await has('peer1.org1')]).toEqual([false, true])
})

it("warns by the list of nodes that is current after Fabric's tools have dropped it", { timeout: 120_000 }, async () => {
  const config = join(folder, 'network.yaml')
  await using operator = await startNetwork(await loadConfigFile(config), { only: [] })
  await operator.channel('main').update((current) => editEndpoints(current, 'Orderer', (all) => [...all, '127.0.0.1:9']))
  await expect
    .poll(async () => (await viewOf({ config })).config, EVENTUALLY)
    .toMatchObject({ sequence: 1, organizations: { orderer: [{ nodes: ORDERERS.map((name) => ({ name })) }] } })
})

it('reports a lost quorum, and then a peer without any orderer', { timeout: 240_000 }, async () => {
  await nodes.get(ORDERERS[1]!)!.orderer(ORDERERS[1]!).kill()
  await expectProblem(ORDERERS[0]!, 'cannot_order', /lost its quorum/, /not ready to order/)
  await expect.poll(states, EVENTUALLY).toMatchObject({ [ORDERERS[0]!]: 'cannot order', [ORDERERS[1]!]: 'no response' })
  expect((await heddle('status')).status).toBe(1)

  await nodes.get(ORDERERS[0]!)!.orderer(ORDERERS[0]!).kill()
  await expectProblem('peer0.org1', 'no_orderer', /no orderer serves this peer/, /no orderer of channel main responds/)
})

it('reports an expired certificate', { timeout: 120_000 }, async () => {
  skewMs = 400 * 86_400_000
  await get('peer1.org1', '/readyz')
  await expectProblem('peer1.org1', 'certificate_expired', /certificate has expired/, /member certificate of peer1.org1 expired/)
})
