import assert from 'node:assert/strict'
import { mkdir, writeFile } from 'node:fs/promises'
import { availableParallelism, cpus, loadavg } from 'node:os'
import { dirname, join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { percentile } from '@heddle/testkit/benchmark'
import { root } from '../../source-tree.ts'
import { Checks } from '../support/checks.ts'
import { eventually } from '../support/eventually.ts'
import { ExplorerPage } from './explorer-page.ts'
import { connectFabricClient } from './fabric-client.ts'
import { Flood } from './flood.ts'
import { type Failure, Journal } from './journal.ts'
import { judgeLeveling, type Leveling, RULES } from './leveling.ts'
import { MixedLoad } from './mixed-load.ts'
import { SoakNetwork } from './network.ts'
import { Sampler } from './sampler.ts'

const USAGE = `usage: npm run soak -- [options]

Runs seven nodes under a steady mixed load with an open explorer, and then overloads them. It needs Linux and Chromium.

  --minutes N   the duration of the steady load (default: 30)
  --rate N      its calls per second (default: 10)
  --overload N  the seconds of overload (default: 20)
  --output FILE the JSON report (default: .cache/soak.json)
  --keep        keep the nodes' data and logs, as after a failure
`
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

const options = readOptions()
const log = (line: string): void => void process.stderr.write(`soak: ${line}\n`)
const checks = new Checks()
const journal = new Journal()
const network = await SoakNetwork.create()
const nodes = [...network.orderers, ...network.peers]
const report: Record<string, unknown> = { options, machine: { cpu: cpus()[0]?.model, cores: availableParallelism() } }
try {
  log(`starting ${nodes.length} nodes in ${network.folder}`)
  await network.open()
  await using page = await ExplorerPage.open(network.explorerUrl)
  const sampler = new Sampler(network, journal, page)
  report.samples = sampler.samples
  const load = new MixedLoad(network, journal)
  await steadyPhase(load, sampler, page)
  await overloadPhase(load, sampler)
  await checks.check('every acknowledged transaction is on every peer, with the reported status', checkLedgers, 600_000)
  await checks.check('the explorer and the event listener followed the ledger', async () => {
    assert.deepEqual(page.problems, [])
    assert.ok(page.requests > sampler.samples.length && load.events > 0)
    return `${page.requests} requests, ${load.events} events`
  })
} catch (error) {
  checks.record({ name: 'the run completes', complaints: String((error as Error).stack).split('\n') })
} finally {
  const keep = options.keep || checks.failed > 0
  await network.close(keep)
  await mkdir(dirname(options.output), { recursive: true })
  await writeFile(options.output, `${JSON.stringify({ passed: checks.passed, failed: checks.failed, ...report })}\n`)
  log(`wrote ${options.output}${keep ? `; the data and logs are in ${network.folder}` : ''}`)
}
checks.end()

function readOptions() {
  const text = (value: string) => ({ type: 'string', default: value }) as const
  const flag = { type: 'boolean', default: false } as const
  try {
    const output = text(join(root, '.cache/soak.json'))
    const { values } = parseArgs({
      options: { minutes: text('30'), rate: text('10'), overload: text('20'), output, keep: flag, help: flag },
    })
    if (values.help) {
      process.stdout.write(USAGE)
      process.exit(0)
    }
    const positive = (name: 'minutes' | 'rate' | 'overload'): number => {
      const value = Number(values[name])
      if (Number.isFinite(value) && value > 0) return value
      throw new Error(`--${name} ${values[name]}: expected a number above 0`)
    }
    const { keep } = values
    return { minutes: positive('minutes'), rate: positive('rate'), overload: positive('overload'), output: values.output, keep }
  } catch (error) {
    process.stderr.write(`${(error as Error).message}\n${USAGE}`)
    process.exit(2)
  }
}

/** Runs the mixed load and calls `sample` at an interval, until `work` ends. */
async function underLoad(load: MixedLoad, intervalMs: number, sample: () => Promise<unknown>, work: () => Promise<void>) {
  const end = new AbortController()
  const sampling = async (): Promise<void> => {
    while (await pause(intervalMs, true, { signal: end.signal }).catch(() => false)) await sample()
  }
  await Promise.all([load.run(options.rate, end.signal), sampling(), work().finally(() => end.abort())]).finally(() =>
    end.abort(),
  )
}

async function steadyPhase(load: MixedLoad, sampler: Sampler, page: ExplorerPage): Promise<void> {
  const loadAverages: number[] = []
  const sample = async (): Promise<void> => {
    const { seconds, values } = await sampler.sample('steady')
    loadAverages.push(loadavg()[0]!)
    await page.visitNext()
    if (sampler.samples.length % 6 !== 0) return
    const of = (series: string): string => nodes.map((name) => Math.round(values[name]![series] ?? 0)).join(' ')
    const latency = `p50 ${values.clients!.submitP50Ms ?? '-'} ms`
    log(`minute ${Math.round(seconds / 60)}: ${latency}, CPU ms/tx ${of('cpuMsPerTransaction')}, MiB ${of('residentMiB')}`)
  }
  log(`${options.rate} calls per second for ${options.minutes} minutes; figures are for ${nodes.join(', ')}`)
  await underLoad(load, SAMPLE_INTERVAL_MS, sample, () => pause(options.minutes * 60_000, undefined, { ref: false }))

  const leveling: Record<string, Record<string, Leveling>> = {}
  for (const subject of Object.keys(sampler.samples[0]?.values ?? {})) {
    const judged = Object.entries(RULES).flatMap(([name, rule]) => {
      const series = sampler.series('steady', subject, name)
      return series.length < 3 ? [] : [[name, judgeLeveling(series, rule)] as const]
    })
    leveling[subject] = Object.fromEntries(judged)
    const figures = judged.map(([name, { thirds }]) => `${name} ${thirds.join(' → ')}`).join(', ')
    const complaints = judged.flatMap(([name, { isLevel, limit }]) => (isLevel ? [] : `${name} exceeds ${limit.toFixed(2)}`))
    if (judged.length === 0) continue
    if (options.minutes >= MIN_LEVELING_MINUTES) checks.record({ name: `${subject} levels off: ${figures}`, complaints })
    else log(`${subject}, not judged in under ${MIN_LEVELING_MINUTES} minutes: ${figures}`)
  }
  const failures = journal.takeFailures()
  report.steady = { transactions: journal.committed, loadAverage: percentile(loadAverages, 0.5), failures, leveling }
  await checks.check('the steady load commits, and gets only retryable errors', async () => {
    const errors = checkRetryable(failures)
    const failed = Object.values(failures).reduce((sum, { count }) => sum + count, 0)
    assert.ok(failed < MAX_FAILED_SHARE * journal.committed, `too many calls failed, so lower --rate: ${errors}`)
    return `${journal.committed} transactions; errors: ${errors}`
  })
}

async function overloadPhase(load: MixedLoad, sampler: Sampler): Promise<void> {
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
  await underLoad(load, OVERLOAD_SAMPLE_INTERVAL_MS, () => sampler.sample('overload'), work)
  const failures = journal.takeFailures()
  const peakMiB = nodes.map((name) => [name, Math.round(Math.max(...sampler.series('overload', name, 'residentMiB')))] as const)
  report.overload = { ...figures, failures, peakMiB: Object.fromEntries(peakMiB) }
  await checks.check('under overload clients get only retryable errors', async () => {
    return `${figures.offered} tx/s offered at a capacity of ${figures.capacity}; errors: ${checkRetryable(failures)}`
  })
  checks.record({
    name: `under overload every node stays below ${MAX_RESIDENT_MIB} MiB: ${peakMiB.map(([, peak]) => peak).join(' ')}`,
    complaints: peakMiB.flatMap(([name, peak]) => (peak < MAX_RESIDENT_MIB ? [] : `${name} used ${peak} MiB`)),
  })
  checks.record({
    name: `the rate recovers: ${figures.capacity} tx/s before, ${figures.goodput} during, ${figures.recovered} after`,
    complaints: figures.recovered >= MIN_RECOVERY * figures.capacity ? [] : [`less than ${MIN_RECOVERY} of the capacity`],
  })
}

/** Returns the counts as text. @throws if a failure is not retryable */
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
