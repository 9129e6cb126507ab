// Times every feature against a baseline in the same run, on a small and a large input, and prints the worst gap first.
import { randomInt } from 'node:crypto'
import { readdirSync } from 'node:fs'
import process from 'node:process'
import { parseArgs } from 'node:util'
import { percentile } from '@heddle/testkit/benchmark'
import { Child } from '../../packages/testkit/src/child.ts'
import { optionChecks } from '../gateway/comparison.ts'
import { THIS_CHECKOUT } from '../gateway/network-of-processes.ts'
import type { Request } from './measurer.ts'
import type { Row } from './row.ts'
import { type Figures, type Result, slowerRows, tableOf } from './table.ts'

const USAGE = `usage: npm run bench -- breadth [OPTION...]
  --only PATTERN      the rows whose "FILE: NAME" matches a regular expression (default: all)
  --list              print those names, and time nothing
  --seed TEXT         determines the inputs (default: a new one)
  --rounds N          the turns of each row and its baseline (default: 5)
  --against CHECKOUT  also time the rows in another built checkout
  --limit RATIO       exit with 1 if a row takes more than RATIO times as long as there
  --json              print one JSON object

It needs Linux. Fabric is a baseline if its programs are on the PATH, or in the folder FABRIC_BIN.`

/** How long a turn repeats its work. A longer warm-up gives V8 time to compile. */
const TURN_MS = 100
const WARM_UP_MS = 300
const CONFIRMING_ROUNDS = 5
const REPLY_TIMEOUT_MS = 1_800_000

const { values: options } = parseArgs({
  options: {
    only: { type: 'string', default: '' },
    list: { type: 'boolean' },
    seed: { type: 'string', default: `${randomInt(1e6)}` },
    rounds: { type: 'string', default: '5' },
    against: { type: 'string' },
    limit: { type: 'string', default: 'Infinity' },
    json: { type: 'boolean' },
    help: { type: 'boolean' },
  },
})
const check = optionChecks(USAGE, options.help)
const rounds = check.count('rounds', options.rounds)
const reference = options.against === undefined ? undefined : check.checkout(options.against)
const limit = Number(options.limit) > 0 ? Number(options.limit) : check.refuse(`--limit must be a positive number`)
const say = (line: string): void => void process.stderr.write(`breadth: ${line}\n`)

function measurer(checkout: string, file: string) {
  const execArgv = process.env.HEDDLE_BENCH_NODE_OPTIONS?.split(' ') ?? []
  const script = new URL('measurer.ts', import.meta.url)
  const child = Child.node(file, script, [checkout, file, options.seed], { execArgv, ipc: 'json', stderr: 'inherit' })
  async function ask<T>(request: Request): Promise<T> {
    const { value, error } = await child.request<{ value: T; error?: string }>(request, undefined, REPLY_TIMEOUT_MS)
    if (error !== undefined) throw new Error(error)
    return value
  }
  return { ask, [Symbol.asyncDispose]: () => ask({ kind: 'close' }).then(async () => void (await child.stop())) }
}
type Measurer = ReturnType<typeof measurer>

async function measure(row: string, size: number, rounds: number, own: Measurer, other: Measurer | undefined): Promise<Figures> {
  await own.ask({ kind: 'prepare', row, size })
  const turns = [0, 1].map((side) => (forMs: number) => own.ask<number>({ kind: 'time', side, forMs }))
  try {
    await other?.ask({ kind: 'prepare', row, size })
    await other?.ask({ kind: 'time', side: 0, forMs: 0 })
    if (other !== undefined) turns.push((forMs) => other.ask({ kind: 'time', side: 0, forMs }))
  } catch (error) {
    say(`${reference!.name} cannot run this row: ${(error as Error).message.split('\n')[0]}`)
  }
  for (const turn of turns) await turn(WARM_UP_MS)
  const samples: number[][] = []
  for (let round = 0; round < rounds; round++) {
    const times: number[] = []
    for (const [i, turn] of round % 2 === 0 ? turns.entries() : [...turns.entries()].reverse()) times[i] = await turn(TURN_MS)
    samples.push(times)
  }
  const median = (of: (times: number[]) => number): number => percentile(samples.map(of), 0.5)
  const change = turns.length > 2 ? median((times) => times[0]! / times[2]!) : undefined
  return { size, milliseconds: median((times) => times[0]!), ratio: median((times) => times[0]! / times[1]!), change }
}

const results: Result[] = []
const failed: string[] = []
say(`seed ${options.seed}`)
for (const file of readdirSync(new URL('rows', import.meta.url))) {
  await using own = measurer(THIS_CHECKOUT, file)
  const rows = (await own.ask<Row[]>({ kind: 'list' })).filter(({ name }) =>
    new RegExp(options.only).test(`${file.replace('.ts', '')}: ${name}`),
  )
  if (options.list) {
    for (const { name } of rows) process.stdout.write(`${file.replace('.ts', '')}: ${name}\n`)
    continue
  }
  await using other = reference !== undefined && rows.length > 0 ? measurer(reference.checkout, file) : undefined
  for (const { name, baseline, sizes, isFlat = false } of rows)
    try {
      const both = async (count: number): Promise<Result> => {
        const small = await measure(name, sizes[0], count, own, other)
        return { name, baseline, isFlat, small, large: await measure(name, sizes[1], count, own, other) }
      }
      let result = await both(rounds)
      // Among so many rows, some exceed the limit by chance.
      if (slowerRows([result], limit).length > 0) result = await both(CONFIRMING_ROUNDS * rounds)
      results.push(result)
      say(`${name}: ${result.small.ratio.toFixed(2)} and ${result.large.ratio.toFixed(2)} times ${baseline}`)
    } catch (error) {
      failed.push(name)
      say(`${name} has failed: ${(error as Error).message}`)
    }
}
if (options.list) process.exit()
if (results.length + failed.length === 0) check.refuse(`--only ${options.only} matches no row`)
process.stdout.write(options.json ? `${JSON.stringify({ seed: options.seed, results })}\n` : tableOf(results, reference?.name))
const problems = [...failed.map((name) => `${name} has failed`), ...slowerRows(results, limit)]
for (const problem of problems) say(problem)
if (problems.length > 0) process.exitCode = 1
