// Runs seeds of one target for the parent process, one at a time. The argument is a SimulationTarget as JSON.
import process from 'node:process'
import { concentrate } from '../plan.ts'
import { planOf, simulate } from '../simulate.ts'
import type { SeedReport, SeedRequest } from './protocol.ts'
import { loadTarget } from './target.ts'

const subject = await loadTarget(JSON.parse(process.argv[2]!))

// A seed creates thousands of expected errors, so keep stacks short. A replay in the parent shows full stacks.
Error.stackTraceLimit = 2

async function run({ seed, twice, hunt }: SeedRequest): Promise<SeedReport> {
  const plan = hunt === undefined ? planOf(subject, seed) : concentrate(planOf(subject, seed, hunt))
  const outcome = await simulate(subject, plan)
  const violations = [...outcome.violations]
  if (twice) {
    const again = await simulate(subject, plan)
    if (again.digest !== outcome.digest || again.events !== outcome.events) {
      const message = `two runs differ: ${outcome.events} events, ${outcome.digest}; ${again.events} events, ${again.digest}`
      violations.push({ checker: 'determinism', message, time: outcome.time })
    }
  }
  const { counts, digest, events, time } = outcome
  return { seed, violations, counts, digest, events, time, residentBytes: process.memoryUsage.rss() }
}

// A rejection ends the process, which the parent reports for the seed.
process.on('message', (request: SeedRequest) => void run(request).then((report) => process.send!(report)))
process.on('disconnect', () => process.exit(0))
process.send!('ready')
