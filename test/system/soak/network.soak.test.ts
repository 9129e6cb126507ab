// Runs seven nodes under a steady mixed load with an open explorer, and then overloads them. It needs Linux and Chromium.
import assert from 'node:assert/strict'
import { mkdir, writeFile } from 'node:fs/promises'
import { availableParallelism, cpus, loadavg } from 'node:os'
import { dirname, join, resolve } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { percentile } from '@heddle/testkit/benchmark'
import { afterAll, afterEach, beforeAll, it } from 'vitest'
import { root } from '../../source-tree.ts'
import { eventually } from '../support/eventually.ts'
import { keepsFolders, positiveNumber } from '../support/settings.ts'
import { ExplorerPage } from './explorer-page.ts'
import { connectFabricClient } from './fabric-client.ts'
import { Flood } from './flood.ts'
import { type Failure, Journal } from './journal.ts'
import { judgeLeveling, type Leveling, RULES } from './leveling.ts'
import { MixedLoad } from './mixed-load.ts'
import { SoakNetwork } from './network.ts'
import { Sampler } from './sampler.ts'

const SAMPLE_INTERVAL_MS = 10_000
/** Often enough to see the peak of a short overload. */
const OVERLOAD_SAMPLE_INTERVAL_MS = 2_000
/** In a shorter run the caches and V8's heap are still filling, so leveling is reported but not checked. */
const MIN_LEVELING_MINUTES = 15
/** The steady load has a few read conflicts, and timeouts if the machine stalls. */
const MAX_FAILED_SHARE = 0.05
const OVERLOAD_FACTOR = 10
const CAPACITY_CONCURRENCY = 200
const CAPACITY_SECONDS = 10
const MAX_RESIDENT_MIB = 1024
/** The share of the capacity that must return after the overload. */
const MIN_RECOVERY = 0.7
const RECOVERY_ATTEMPTS = 3

const options = {
  /** The duration of the steady load. */
  minutes: positiveNumber('HEDDLE_SOAK_MINUTES', 30),
  /** Its calls per second. */
  rate: positiveNumber('HEDDLE_SOAK_RATE', 10),
  /** The seconds of overload. */
  overload: positiveNumber('HEDDLE_SOAK_OVERLOAD', 20),
  output: resolve(process.env.HEDDLE_SOAK_OUTPUT ?? join(root, '.cache/soak.json')),
}
const log = (line: string): void => void process.stderr.write(`soak: ${line}\n`)
const journal = new Journal()
const report: Record<string, unknown> = { options, machine: { cpu: cpus()[0]?.model, cores: availableParallelism() } }
const results = { passed: 0, failed: 0 }
let network: SoakNetwork
let nodes: readonly string[]
let page: ExplorerPage | undefined
let sampler: Sampler
let load: MixedLoad
let steady: Awaited<ReturnType<typeof steadyPhase>>
let overload: Awaited<ReturnType<typeof overloadPhase>> | undefined

// The tests judge one run.
beforeAll(
  async () => {
    network = await SoakNetwork.create()
    nodes = [...network.orderers, ...network.peers]
    log(`starting ${nodes.length} nodes in ${network.folder}`)
    await network.open()
    page = await ExplorerPage.open(network.explorerUrl)
    sampler = new Sampler(network, journal, page)
    report.samples = sampler.samples
    load = new MixedLoad(network, journal)
    report.steady = steady = await steadyPhase(page)
    report.overload = overload = await overloadPhase()
  },
  (options.minutes + 30) * 60_000 + options.overload * 1000,
)

afterEach(({ task }) => {
  if (task.result?.state === 'fail') results.failed++
  if (task.result?.state === 'pass') results.passed++
})

afterAll(async () => {
  if (overload === undefined) results.failed++
  const keep = keepsFolders || results.failed > 0
  await page?.[Symbol.asyncDispose]()
  await network.close(keep)
  await mkdir(dirname(options.output), { recursive: true })
  await writeFile(options.output, `${JSON.stringify({ ...results, ...report })}\n`)
  log(`wrote ${options.output}${keep ? `; the data and logs are in ${network.folder}` : ''}`)
})

it('the nodes, the clients and the explorer level off', async ({ annotate, skip }) => {
  const exceeded: string[] = []
  for (const [subject, series] of Object.entries(steady.leveling)) {
    const judged = Object.entries(series)
    await annotate(`${subject}: ${judged.map(([name, { thirds }]) => `${name} ${thirds.join(' → ')}`).join(', ')}`)
    for (const [name, { isLevel, limit }] of judged)
      if (!isLevel) exceeded.push(`${subject}: ${name} exceeds ${limit.toFixed(2)}`)
  }
  skip(options.minutes < MIN_LEVELING_MINUTES, `not judged in under ${MIN_LEVELING_MINUTES} minutes`)
  assert.deepEqual(exceeded, [])
})

it('the steady load commits, and gets only retryable errors', async ({ annotate }) => {
  const errors = checkRetryable(steady.failures)
  const failed = Object.values(steady.failures).reduce((sum, { count }) => sum + count, 0)
  assert.ok(failed < MAX_FAILED_SHARE * steady.transactions, `too many calls failed, so lower HEDDLE_SOAK_RATE: ${errors}`)
  await annotate(`${steady.transactions} transactions; errors: ${errors}`)
})

it('under overload clients get only retryable errors', async ({ annotate }) => {
  const { offered, capacity, failures } = overload!
  await annotate(`${offered} tx/s offered at a capacity of ${capacity}; errors: ${checkRetryable(failures)}`)
})

it(`under overload every node stays below ${MAX_RESIDENT_MIB} MiB`, async ({ annotate }) => {
  await annotate(JSON.stringify(overload!.peakMiB))
  for (const [name, peak] of Object.entries(overload!.peakMiB)) assert.ok(peak < MAX_RESIDENT_MIB, `${name} used ${peak} MiB`)
})

it('the rate recovers', async ({ annotate }) => {
  const { capacity, goodput, recovered } = overload!
  await annotate(`${capacity} tx/s before, ${goodput} during, ${recovered} after`)
  assert.ok(recovered >= MIN_RECOVERY * capacity, `less than ${MIN_RECOVERY} of the capacity`)
})

it('every acknowledged transaction is on every peer, with the reported status', async ({ annotate }) => {
  await annotate(await checkLedgers())
})

it('the explorer and the event listener followed the ledger', () => {
  assert.deepEqual(page!.problems, [])
  assert.ok(page!.requests > sampler.samples.length && load.events > 0, `${page!.requests} requests, ${load.events} events`)
})

/** Runs the mixed load and calls `sample` at an interval, until `work` ends. */
async function underLoad(intervalMs: number, sample: () => Promise<unknown>, work: () => Promise<void>) {
  const end = new AbortController()
  const sampling = async (): Promise<void> => {
    while (await pause(intervalMs, true, { signal: end.signal }).catch(() => false)) await sample()
  }
  await Promise.all([load.run(options.rate, end.signal), sampling(), work().finally(() => end.abort())]).finally(() =>
    end.abort(),
  )
}

async function steadyPhase(explorer: ExplorerPage) {
  const loadAverages: number[] = []
  const sample = async (): Promise<void> => {
    const { seconds, values } = await sampler.sample('steady')
    loadAverages.push(loadavg()[0]!)
    await explorer.visitNext()
    if (sampler.samples.length % 6 !== 0) return
    const of = (series: string): string =>
      nodes.map((name) => sampler.series('steady', name, series).at(-1)?.toFixed(1)).join(' ')
    const memory = `resident MiB ${of('residentMiB')}, heap MiB ${of('heapMiB')}`
    const latency = `p50 ${values.clients!.submitP50Ms ?? '-'} ms`
    log(`minute ${Math.round(seconds / 60)}: ${latency}, CPU ms/tx ${of('cpuMsPerTransaction')}, ${memory}`)
  }
  log(`${options.rate} calls per second for ${options.minutes} minutes; figures are for ${nodes.join(', ')}`)
  await underLoad(SAMPLE_INTERVAL_MS, sample, () => pause(options.minutes * 60_000, undefined, { ref: false }))

  const leveling: Record<string, Record<string, Leveling>> = {}
  for (const subject of Object.keys(sampler.samples[0]?.values ?? {})) {
    const judged = Object.entries(RULES).flatMap(([name, rule]) => {
      const series = sampler.series('steady', subject, name)
      return series.length < 3 ? [] : [[name, judgeLeveling(series, rule)] as const]
    })
    leveling[subject] = Object.fromEntries(judged)
  }
  return {
    transactions: journal.committed,
    loadAverage: percentile(loadAverages, 0.5),
    failures: journal.takeFailures(),
    leveling,
  }
}

async function overloadPhase() {
  const figures = { capacity: 0, offered: 0, goodput: 0, drainSeconds: 0, recovered: 0 }
  const work = async (): Promise<void> => {
    using flood = new Flood(network.endpoints, journal)
    const measureCapacity = async () => Math.round(await flood.measureCapacity(CAPACITY_CONCURRENCY, CAPACITY_SECONDS))
    // The first measurement includes compilation.
    await measureCapacity()
    figures.capacity = await measureCapacity()
    assert.ok(figures.capacity > 0, 'the machine is too busy to commit one transaction per second')
    log(`the capacity is ${figures.capacity} tx/s; offering ${OVERLOAD_FACTOR} times that for ${options.overload} s`)
    const [{ committed }, startedAt] = [journal, performance.now()]
    figures.offered = Math.round(await flood.offer(OVERLOAD_FACTOR * figures.capacity, options.overload))
    await network.settled()
    const seconds = (performance.now() - startedAt) / 1000
    figures.goodput = Math.round((journal.committed - committed) / seconds)
    figures.drainSeconds = Math.round(seconds - options.overload)
    for (let i = 0; i < RECOVERY_ATTEMPTS && figures.recovered < MIN_RECOVERY * figures.capacity; i++)
      figures.recovered = await measureCapacity()
  }
  await underLoad(OVERLOAD_SAMPLE_INTERVAL_MS, () => sampler.sample('overload'), work)
  const failures = journal.takeFailures()
  const peakMiB = nodes.map((name) => [name, Math.round(Math.max(...sampler.series('overload', name, 'residentMiB')))] as const)
  return { ...figures, failures, peakMiB: Object.fromEntries(peakMiB) }
}

/**
 * Returns the counts as text.
 *
 * @throws if a failure is not retryable
 */
function checkRetryable(failures: Record<string, Failure>): string {
  const all = Object.entries(failures)
  const final = all.flatMap(([kind, { count, isRetryable, example }]) => (isRetryable ? [] : `${count} × ${kind}: ${example}`))
  assert.ok(final.length === 0, final.join('\n'))
  return all.map(([kind, { count }]) => `${count} × ${kind}`).join(', ') || 'none'
}

async function checkLedgers(): Promise<string> {
  const height = await network.settled()
  for (const endpoint of network.endpoints) {
    using client = connectFabricClient(endpoint)
    const codes = new Map<string, number>()
    const blocks = await client.channel.getFilteredBlockEvents({ startBlock: 0n })
    for await (const block of blocks) {
      // A transaction that was sent twice can be ordered twice. The first one counts.
      for (const each of block.getFilteredTransactionsList())
        if (!codes.has(each.getTxid())) codes.set(each.getTxid(), each.getTxValidationCode())
      if (block.getNumber() >= height - 1) break
    }
    blocks.close()
    const lost = [...journal.acknowledged].filter(([id, code]) => !codes.has(id) || (code ?? codes.get(id)) !== codes.get(id))
    assert.equal(lost.length, 0, `${endpoint.peer} lacks or contradicts ${lost.length} transactions, such as ${lost[0]}`)
    await eventually(`${endpoint.peer} has all private data`, async () => {
      return (await network.metric(endpoint.peer, 'heddle_private_data_missing')) === 0
    })
  }
  report.ledger = { acknowledged: journal.acknowledged.size, blocks: height }
  return `${journal.acknowledged.size} transactions in ${height} blocks`
}
