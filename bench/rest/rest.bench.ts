// Measures the REST gateway against Fabric's gRPC client, what an open explorer costs a loaded peer, and how the server's time for a
// page depends on the height of the ledger. The network runs in this process, with durable storage, and the clients in another.
import { fork } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { serveFabric } from '@heddle/fabric'
import { createNetwork, defineChaincode, type Network } from '@heddle/sdk'
import { type BenchmarkRow, percentile, row, runBenchmark } from '@heddle/testkit/benchmark'
import type { Load } from './submit-load.ts'

const { values } = parseArgs({
  options: {
    transactions: { type: 'string', default: '2000' },
    blocks: { type: 'string', default: '50000' },
    json: { type: 'boolean' },
  },
})
const [PER_ROUND, MANY_BLOCKS] = [Number(values.transactions), Number(values.blocks)]
const FEW_BLOCKS = 100
/** The variants alternate, so that background load affects them alike. */
const ROUNDS = 3
const PAGE_SAMPLES = 200

const kv = { chaincode: defineChaincode({ put: (stub, key = '', value = '') => stub.putState(key, value) }) }
const folder = mkdtempSync(join(tmpdir(), 'heddle-bench-rest-'))
const base = import.meta.url
const get = async (url: string) => {
  const response = await fetch(url)
  if (!response.ok) throw new Error(`${url}: ${await response.text()}`)
  return response.json()
}
const explorerOf = async ({ peers }: Network) =>
  (await import('@heddle/explorer')).serveExplorer({ peer: peers[0]!.host }, { port: 0 })

await runBenchmark('rest', async (log) => [
  ...(await explorerMemory()),
  ...(await rates(log)),
  ...(await pageTimes(log)),
]).finally(() => rmSync(folder, { recursive: true }))

/** It runs first, because most of the cost is the code that is loaded. */
async function explorerMemory(): Promise<readonly BenchmarkRow[]> {
  await using network = await createNetwork({ organizations: ['Org1'], base, debug: false, chaincodes: { kv } })
  const retained = () => {
    globalThis.gc!()
    const { heapUsed, external } = process.memoryUsage()
    return (heapUsed + external) / 2 ** 20
  }
  const before = retained()
  await using explorer = await explorerOf(network)
  await loadPages(explorer.url, 1)
  return [row('explorer-memory', 'MiB', retained() - before)]
}

async function rates(log: (line: string) => void): Promise<readonly BenchmarkRow[]> {
  const peerServices = { rest: { use: '@heddle/rest', options: { port: 0, anonymous: 'client' }, peers: ['peer0.org1'] } }
  await using network = await createNetwork({
    debug: false,
    organizations: ['Org1', 'Org2'],
    base,
    chaincodes: { kv },
    peerServices,
    storage: { folder: join(folder, 'rates') },
  })
  await using services = await serveFabric(network)
  await using explorer = await explorerOf(network)
  const { mspId, certificate, privateKey } = network.organization('Org1').identity('client')
  const rest = network.peers[0]!.status().services[0]!.details.url as string
  const client = fork(new URL('./submit-load.ts', import.meta.url), { execArgv: [] })
  const seconds = { grpc: 0, rest: 0, watched: 0 }
  try {
    for (let round = 0; round <= ROUNDS; round++)
      for (const variant of ['grpc', 'rest', 'watched'] as const) {
        log(`${round === 0 ? 'warming up' : 'measuring'} ${variant} with ${PER_ROUND} transactions`)
        const done = new AbortController()
        const watching = variant === 'watched' ? watchOverview(explorer.url, done.signal) : undefined
        const target = variant === 'grpc' ? services.address('peer0.org1')! : rest
        client.send({ target, user: { mspId, certificate, privateKey }, count: PER_ROUND } satisfies Load)
        const [milliseconds] = await Promise.race([
          once(client, 'message'),
          once(client, 'exit', done).then(() => Promise.reject(new Error('the client failed'))),
        ])
        done.abort()
        await watching
        if (round > 0) seconds[variant] += milliseconds / 1000
      }
  } finally {
    client.kill()
  }
  const rate = (variant: keyof typeof seconds) => (ROUNDS * PER_ROUND) / seconds[variant]
  return [
    row('submit-rest', 'tx/s', rate('rest'), { name: "Fabric's gRPC client", value: rate('grpc') }),
    row('submit-explorer-open', 'tx/s', rate('watched'), { name: 'without an open page', value: rate('rest') }),
  ]
}

/** Sends the requests of an open overview page. */
async function watchOverview(url: string, signal: AbortSignal): Promise<void> {
  while (!signal.aborted) {
    await Promise.all(['', '', '/network', '/blocks?limit=6'].map((path) => get(`${url}/api/channels/main${path}`)))
    await sleep(1_000, undefined, { signal }).catch(() => {})
  }
}

async function pageTimes(log: (line: string) => void): Promise<readonly BenchmarkRow[]> {
  const open = async (blocks: number) => {
    const options = {
      organizations: ['Org1'],
      base,
      chaincodes: { kv },
      channels: { main: { batch: { maxMessageCount: 1 } } },
      storage: { folder: join(folder, `${blocks}`) },
    }
    const network = await createNetwork(options)
    const contract = network.gateway('Org1').contract('kv')
    for (let height = network.channel('main').height; height < blocks; height += 100) {
      if (height % 10_000 < 100) log(`writing block ${height} of ${blocks}`)
      await Promise.all(
        Array.from({ length: Math.min(100, blocks - height) }, (_, i) => contract.submit('put', `key${height + i}`, 'value')),
      )
    }
    return network
  }
  await using short = await open(FEW_BLOCKS)
  await using long = await open(MANY_BLOCKS)
  await using ofShort = await explorerOf(short)
  await using ofLong = await explorerOf(long)
  const [few, many]: [number[], number[]] = [[], []]
  for (let sample = 0; sample < PAGE_SAMPLES; sample++) {
    const share = (sample + 1) / (PAGE_SAMPLES + 1)
    few.push(await loadPages(ofShort.url, Math.floor(share * FEW_BLOCKS)))
    many.push(await loadPages(ofLong.url, Math.floor(share * MANY_BLOCKS)))
  }
  return [
    row(`pages-at-${MANY_BLOCKS}-blocks`, 'ms', percentile(many, 0.5), {
      name: `at ${FEW_BLOCKS} blocks`,
      value: percentile(few, 0.5),
    }),
  ]
}

/** Returns the milliseconds for the data of the overview, the block list, the state, a search, and one block and its transaction. */
async function loadPages(url: string, block: number): Promise<number> {
  const paths = [
    '',
    '/network',
    '/blocks?limit=25',
    '/chaincodes',
    '/chaincodes/kv/state?limit=25',
    `/search?q=key${block}`,
    `/blocks/${block}`,
    `/blocks/${block}/transactions/0`,
  ]
  const started = performance.now()
  for (const path of paths) await get(`${url}/api/channels/main${path}`)
  return performance.now() - started
}
