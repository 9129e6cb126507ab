import { availableParallelism } from 'node:os'
import process from 'node:process'
import { parseArgs } from 'node:util'
import type { CustomSimulation } from '../../testkit/sim/subjects.ts'
import { type CaseParams, runCases } from './cases.ts'
import type { ScenarioProgress, ScenarioReport } from './scenario.ts'

const USAGE = 'usage: npm run sim -- --plugin gossip [--peers 10,100,1000] [--loss 0,10,30] [--seed S] [--jobs N] [--json]'

/** The interval between progress lines. */
const PROGRESS_INTERVAL_MS = 15_000

function numbers(text: string, what: string, min: number, max: number): number[] {
  const list = text.split(',').map((each) => (/^\d+$/.test(each.trim()) ? Number(each) : Number.NaN))
  if (list.some((value) => !Number.isInteger(value) || value < min || value > max))
    throw new RangeError(`--${what} must be comma-separated integers from ${min} to ${max}, not ${text}\n${USAGE}`)
  return list
}

function line(row: ScenarioReport): string {
  const { rounds, timeToAll, came } = row
  return [
    `${nameOf(row)}:`,
    `all in ${rounds.p50} rounds (p99 ${rounds.p99}), ${timeToAll.p50} ms (p99 ${timeToAll.p99});`,
    `${row.duplicates} duplicates; ${came.gossip} % by gossip, ${came.pull} % pulled;`,
    `coverage ${row.coverage}; ${row.restarts} restarts, ${row.killedLeaders} leaders killed; ${row.violations.length} violations`,
    `(${row.virtualSeconds} virtual seconds in ${row.seconds} s)`,
  ].join(' ')
}

function nameOf({ peers, loss }: Pick<CaseParams, 'peers' | 'loss'>): string {
  return `${String(peers).padStart(5)} peers, ${String(loss).padStart(2)} % loss`
}

/** Prints periodic progress and each case's result to standard error. */
class Progress {
  private readonly states = new Map<CaseParams, ScenarioProgress>()
  private readonly timer: NodeJS.Timeout
  private readonly started = performance.now()
  private readonly all: number
  private ended = 0

  constructor(all: number) {
    this.all = all
    this.timer = setInterval(() => this.print(), PROGRESS_INTERVAL_MS)
  }

  progress(params: CaseParams, state: ScenarioProgress): void {
    this.states.set(params, state)
  }

  done(params: CaseParams, row: ScenarioReport): void {
    this.states.delete(params)
    this.ended++
    log(`${this.ended} of ${this.all}: ${line(row).trim()}`)
    for (const violation of row.violations.slice(0, 10)) log(`${nameOf(params).trim()}: ${violation}`)
  }

  stop(): void {
    clearInterval(this.timer)
  }

  private print(): void {
    const seconds = Math.round((performance.now() - this.started) / 1000)
    for (const [params, { phase, blocks, virtualSeconds, events }] of this.states)
      log(
        `${seconds} s: ${nameOf(params).trim()}: ${phase}, ${blocks} blocks, ${virtualSeconds} virtual seconds, ${events} events`,
      )
  }
}

function log(text: string): void {
  process.stderr.write(`sim: ${text}\n`)
}

/** Simulates dissemination with the production code on a virtual network. Only gossipsub is a model. */
const subject: CustomSimulation = {
  name: 'gossip',
  async simulate(args) {
    const { values } = parseArgs({
      args: [...args],
      options: {
        peers: { type: 'string', default: '10,100,1000' },
        loss: { type: 'string', default: '0,10,30' },
        seed: { type: 'string', default: '1' },
        jobs: { type: 'string', default: String(availableParallelism()) },
        json: { type: 'boolean', default: false },
      },
    })
    const { seed } = values
    const [jobs] = numbers(values.jobs, 'jobs', 1, 64) as [number]
    const losses = numbers(values.loss, 'loss', 0, 90)
    const cases = numbers(values.peers, 'peers', 1, 1_000).flatMap((peers) => losses.map((loss) => ({ peers, loss, seed })))
    const progress = new Progress(cases.length)
    const rows = await runCases(cases, jobs, progress).finally(() => progress.stop())
    const violations = rows.flatMap((row) => row.violations)
    if (values.json) process.stdout.write(`${JSON.stringify({ plugin: 'gossip', seed, rows, violations })}\n`)
    else for (const row of rows) process.stdout.write(`${line(row)}\n`)
    const failed = rows.filter((row) => row.violations.length > 0 || row.coverage < 1)
    for (const { peers, loss } of failed)
      log(`replay: npm run sim -- --plugin gossip --peers ${peers} --loss ${loss} --seed ${seed}`)
    return failed.length > 0 ? 1 : 0
  },
}

export default subject
