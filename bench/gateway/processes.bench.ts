// Measures a network as users run it: two peers and a Raft orderer, each started by `heddle node start` with the default
// settings, under load from another process through Fabric's services over TLS. Every round starts a new network.
import { spawnSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { join, resolve } from 'node:path'
import process from 'node:process'
import { parseArgs } from 'node:util'
import { type BenchmarkRow, measureCryptoCeiling, medianRow, runBenchmark } from '@heddle/testkit/benchmark'
import { CLI, type ProcessLayout } from './network-of-processes.ts'
import { type Figure, measureRound, type Say } from './processes-round.ts'

const USAGE = `usage: npm run bench -- processes [OPTION...]
  --against CHECKOUT  alternate with another built checkout, which becomes the reference
  --rounds N          report the median and the spread of N rounds (default: 1, or 3 with --against)
  --transactions N    size of the warm phase; the other phases scale with it (default: 12000)
  --ordering bft      four BFT orderers, with four Raft orderers as the reference unless --against is given
  --orderers N        number of orderers (default: 1, or 4 with BFT)
  --gossip            disseminate blocks by gossip
  --json              print one JSON object`

/**
 * The client signs the proposal and the envelope. Each peer verifies the proposal and endorses it, the orderer verifies
 * the envelope, and each peer verifies three signatures at commit.
 */
const SIGNATURES = 4
const VERIFICATIONS = 9
const CEILING_MS = 1_000

const { values: options } = parseArgs({
  options: {
    against: { type: 'string' },
    rounds: { type: 'string' },
    transactions: { type: 'string' },
    ordering: { type: 'string', default: 'raft' },
    orderers: { type: 'string' },
    gossip: { type: 'boolean', default: false },
    json: { type: 'boolean' },
    help: { type: 'boolean' },
  },
})
if (options.help === true) {
  process.stdout.write(`${USAGE}\n`)
  process.exit(0)
}
const { ordering, against, gossip } = options
if (ordering !== 'raft' && ordering !== 'bft') usageError(`--ordering must be raft or bft, not ${ordering}`)
const rounds = count('rounds', against === undefined ? 1 : 3)
const transactions = count('transactions', 12_000)
const orderers = count('orderers', ordering === 'bft' ? 4 : 1)
const layout: ProcessLayout = { processes: 'each', ordering: `@heddle/consensus-${ordering}`, orderers, gossip }

/** A network to measure, with the figures of each round so far. */
interface Subject {
  readonly name: string
  readonly layout: ProcessLayout
  readonly rounds: (readonly Figure[])[]
}

await runBenchmark('processes', async (say) => {
  const own: Subject = { name: 'this checkout', layout, rounds: [] }
  const reference = referenceSubject()
  const ceilings: number[] = []
  for (let round = 1; round <= rounds; round++) {
    const subjects = reference === undefined ? [own] : [own, reference]
    // Swapping the order cancels a steady drift in the machine's speed.
    for (const subject of round % 2 === 1 ? subjects : subjects.toReversed()) {
      const progress: Say = (line) => say(`round ${round} of ${rounds}, ${subject.name}: ${line}`)
      subject.rounds.push(await measureRound(subject.layout, transactions, progress))
    }
    ceilings.push((await measureCryptoCeiling(SIGNATURES, VERIFICATIONS, CEILING_MS)).perSecond)
  }
  const rows = own.rounds[0]!.filter(({ value }) => !Number.isNaN(value)).map(({ metric, unit }): BenchmarkRow => {
    const samples = (subject: Subject) => subject.rounds.map((figures) => figures.find((each) => each.metric === metric)!.value)
    if (reference !== undefined)
      return medianRow(metric, unit, samples(own), { name: reference.name, samples: samples(reference) })
    return medianRow(
      metric,
      unit,
      samples(own),
      metric === 'throughput' ? { name: 'crypto ceiling', samples: ceilings } : undefined,
    )
  })
  return [...rows, medianRow('crypto-ceiling', 'transactions/s', ceilings)]
})

function referenceSubject(): Subject | undefined {
  if (against !== undefined) {
    const checkout = resolve(against)
    if (!existsSync(join(checkout, CLI))) usageError(`--against ${against}: not a built checkout; run \`npm run build\` there`)
    const commit = spawnSync('git', ['rev-parse', '--short=8', 'HEAD'], { cwd: checkout, encoding: 'utf8' })
    const name = commit.status === 0 ? `commit ${commit.stdout.trim()}` : against
    return { name, layout: { ...layout, checkout }, rounds: [] }
  }
  if (ordering === 'raft') return undefined
  return { name: `${orderers} Raft orderers`, layout: { ...layout, ordering: '@heddle/consensus-raft' }, rounds: [] }
}

function count(option: 'rounds' | 'transactions' | 'orderers', byDefault: number): number {
  const value = Number(options[option] ?? byDefault)
  if (!Number.isSafeInteger(value) || value < 1) usageError(`--${option} must be a positive integer, not ${options[option]}`)
  return value
}

function usageError(message: string): never {
  process.stderr.write(`${message}\n${USAGE}\n`)
  process.exit(2)
}
