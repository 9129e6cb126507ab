/** `npm run fuzz -- cost` searches for requests that use more CPU time or memory than their cost allows, and exits with 1 if it finds one. */
import { parseArgs } from 'node:util'
import { BOUND, type Finding } from './bound.ts'
import { BEGINNINGS } from './ordinary.ts'
import { Search } from './search.ts'

const USAGE = `usage: npm run fuzz -- cost [options]

Mutates ordinary transactions, config updates and proposals, sends them to an orderer and a peer, and reports those that use
more than ${BOUND.cpuMs.fixed} ms + ${BOUND.cpuMs.perUnit * 1000} microseconds or ${BOUND.heapMiB.fixed} MiB + ${BOUND.heapMiB.perUnit * 2 ** 20} bytes for each unit of their cost, and accepted transactions that use
more than ${BOUND.maxCpuMs} ms. It also sends sequences of transactions, in which the later ones meet what the earlier ones have stored.

  --seconds N  how long to search (60)
  --seed N     the seed of the mutations (random). Runs still differ, because measurements guide the search
  --only NAME  try only "singles", or the sequences that begin with one of: ${BEGINNINGS.join(', ')}
  --first      end at the first violation
  --json       print the report as JSON
`

function line({ kind, outcome, cost, bytes, cpuMs, heapMiB, stallMs, shape, step }: Finding): string {
  const usage = `${cpuMs.toFixed(0)} ms of CPU time, ${heapMiB.toFixed(1)} MiB, event loop blocked for ${stallMs.toFixed(0)} ms`
  return [
    `${kind} of ${bytes} bytes and cost ${cost} (${outcome}${step ? `, ${step.caches} caches` : ''}): ${usage}`,
    ...shape,
  ].join('\n    ')
}

function readOptions() {
  const [text, flag] = [{ type: 'string' }, { type: 'boolean' }] as const
  const { values } = parseArgs({ options: { seconds: text, seed: text, only: text, first: flag, json: flag, help: flag } })
  const [seconds, seed] = [Number(values.seconds ?? 60), Number(values.seed ?? Math.floor(Math.random() * 2 ** 32))]
  if (![seconds, seed].every((each) => Number.isSafeInteger(each) && each >= 0))
    throw new Error('--seconds and --seed must be whole numbers')
  if (values.only !== undefined && !['singles', ...BEGINNINGS].includes(values.only))
    throw new Error(`no sequence begins with ${values.only}`)
  return { ...values, seconds, seed }
}

let options: ReturnType<typeof readOptions>
try {
  options = readOptions()
} catch (error) {
  process.stderr.write(`${(error as Error).message}\n${USAGE}`)
  process.exit(2)
}
if (options.help) process.stdout.write(USAGE)
else {
  const { seconds, seed, only, first = false } = options
  const progress = (text: string): void => void process.stderr.write(`fuzz: ${text}\n`)
  const report = await new Search({ seconds, seed, only, stopsEarly: first, progress }).run()
  const lines = [
    `${report.inputs} inputs in ${seconds} s (seed ${seed}), ${report.violations.length} violations`,
    ...report.violations.map((each) => `violation: ${line(each)}`),
    ...report.aboveTarget.map((each) => `above the target, within its allowance: ${line(each)}`),
    report.worst === undefined ? 'no transaction was accepted' : `costliest accepted ${line(report.worst)}`,
  ]
  if (report.violations.length > 0)
    lines.push(
      `to repeat the search, which measurements may lead elsewhere: npm run fuzz -- cost --seed ${seed} --seconds ${seconds}${only ? ` --only ${only}` : ''}`,
    )
  process.stdout.write(`${options.json ? JSON.stringify({ ...report, bound: BOUND, seconds, seed }) : lines.join('\n')}\n`)
  process.exitCode = report.violations.length > 0 ? 1 : 0
}
