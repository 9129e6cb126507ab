/**
 * `npm run test:histories -- [--seeds A..B] [--size N] [--rounds N] [--full] [--json]`: runs random histories of
 * complete networks and checks them against a simple model. It prints one line per history. The exit status is 1 if a
 * check fails.
 */
import process from 'node:process'
import { parseArgs } from 'node:util'
import { Checks } from '../support/checks.ts'
import { type HistoryReport, runHistory } from './history.ts'

const usage = `usage: test:histories [--seeds A..B (0..10; B is excluded)] [--size N (200)] [--rounds N (3)] [--full] [--json]
  --full: seeds 0..100 by default, and nodes fail two at a time while chaincode is upgraded and peers are added.
  A seed determines the network, the client calls and the faults; their interleaving depends on the machine.`

interface Options {
  readonly from: number
  readonly to: number
  readonly size: number
  readonly rounds: number
  readonly isHard: boolean
  readonly json: boolean
}

function options(): Options | undefined {
  const { values } = parseArgs({
    options: {
      seeds: { type: 'string' },
      size: { type: 'string', default: '200' },
      rounds: { type: 'string', default: '3' },
      full: { type: 'boolean' },
      json: { type: 'boolean' },
      help: { type: 'boolean' },
    },
  })
  if (values.help === true) return undefined
  const seeds = values.seeds ?? (values.full === true ? '0..100' : '0..10')
  const match = /^(\d{1,9})\.\.(\d{1,9})$/.exec(seeds)
  const [from, to] = [Number(match?.[1]), Number(match?.[2])]
  if (match === null || to <= from) throw new RangeError(`--seeds must be A..B with A < B, not ${seeds}`)
  const count = (name: 'size' | 'rounds'): number => {
    if (/^[1-9]\d{0,5}$/.test(values[name])) return Number(values[name])
    throw new RangeError(`--${name} must be a positive integer, not ${values[name]}`)
  }
  return { from, to, size: count('size'), rounds: count('rounds'), isHard: values.full === true, json: values.json === true }
}

const counts = (numbers: Readonly<Record<string, number>>): string =>
  Object.entries(numbers)
    .map(([name, count]) => `${count} ${name}`)
    .join(', ')

function describe({ seed, plan, attempts, blocks, events, codes, refused, faults }: HistoryReport): string {
  const what = [`${attempts} calls, ${blocks} blocks, ${events} events`, counts(codes), counts(faults), counts(refused)]
  return `seed ${seed} (${plan}): ${what.filter((each) => each !== '').join('; ')}`
}

async function main(): Promise<void> {
  const wanted = options()
  if (wanted === undefined) {
    process.stdout.write(`${usage}\n`)
    return
  }
  const { from, to, size, rounds, isHard, json } = wanted
  const reports: HistoryReport[] = []
  const checks = new Checks()
  for (let seed = from; seed < to; seed++) {
    const report = await runHistory({ seed, size, rounds, isHard })
    reports.push(report)
    const complaints = report.complaints.flatMap((complaint) => complaint.split('\n'))
    if (!json) checks.record({ name: describe(report), complaints })
  }
  if (!json) return checks.end()
  const failed = reports.filter(({ complaints }) => complaints.length > 0).length
  process.stdout.write(`${JSON.stringify({ passed: reports.length - failed, failed, reports })}\n`)
  process.exitCode = failed === 0 ? 0 : 1
}

try {
  await main()
} catch (error) {
  // A usage error gets the usage text. Any other error is a bug and gets its stack.
  const isUsage = error instanceof RangeError || String((error as { code?: string }).code).startsWith('ERR_PARSE_ARGS')
  process.stderr.write(isUsage ? `${(error as Error).message}\n${usage}\n` : `${(error as Error).stack ?? String(error)}\n`)
  process.exitCode = 2
}
