// Runs seeds of one target for the parent process, one at a time. The argument is a SimulationTarget as JSON.
import process from 'node:process'
import { untilDifference, withinSize } from '../diagram/excerpts.ts'
import { recordDiagram } from '../diagram/recorder.ts'
import { concentrate, type Plan } from '../plan.ts'
import { checkDeterminism, planOf, simulate } from '../simulate.ts'
import type { SeedReport, SeedRequest } from './protocol.ts'
import { loadTarget } from './target.ts'

const subject = await loadTarget(JSON.parse(process.argv[2]!))

// A seed creates thousands of expected errors, so keep stacks short. A recording and a replay in the parent show full stacks.
const STACK_FRAMES = { run: 2, recording: 10 }

async function record({ seed, twice }: SeedRequest, plan: Plan): Promise<SeedReport> {
  Error.stackTraceLimit = STACK_FRAMES.recording
  const { outcome, diagram } = await recordDiagram(subject, plan)
  const difference = twice ? untilDifference(diagram, (await recordDiagram(subject, plan)).diagram) : undefined
  const violations = difference === undefined ? outcome.violations : [difference.violation]
  const residentBytes = process.memoryUsage.rss()
  return { ...outcome, seed, violations, diagram: withinSize(difference?.diagram ?? diagram), residentBytes }
}

async function run(request: SeedRequest): Promise<SeedReport> {
  const { seed, twice, hunt } = request
  const plan = request.plan ?? (hunt === undefined ? planOf(subject, seed) : concentrate(planOf(subject, seed, hunt)))
  if (request.withDiagram) return record(request, plan)
  Error.stackTraceLimit = STACK_FRAMES.run
  const outcome = await simulate(subject, plan)
  const { violations, counts, digest, events, time } = twice ? await checkDeterminism(subject, outcome) : outcome
  return { seed, violations, counts, digest, events, time, residentBytes: process.memoryUsage.rss() }
}

// A rejection ends the process, which the parent reports for the seed.
process.on('message', (request: SeedRequest) => void run(request).then((report) => process.send!(report)))
process.on('disconnect', () => process.exit(0))
process.send!('ready')
