// `npm run sim -- --scenario hostile-member`: one organization uses all of its keys against the others. Each seed runs in its own process.
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Scenario, ScenarioOutcome } from '../../../packages/testkit/sim/scenarios.ts'
import { Child } from '../../../packages/testkit/src/child.ts'
import { MUTANTS } from './mutants.ts'
import { ATTACKS, ORDERINGS, type Plan, planOf } from './plan.ts'
import type { Progress } from './run-plan.ts'

/** About three times what the nodes of a seed need, and far less than a request without a budget takes. */
const HEAP_MIB = 768
const SEED_TIMEOUT_MS = 900_000

const scenario: Scenario<Plan> = {
  planOf,
  mutants: MUTANTS,

  minimum(seeds) {
    const often = ['honest commits', 'revocations', 'removals'].map((what) => [what, seeds])
    // An attack is in nearly half of the plans. Few seeds prove nothing about the rarer events.
    const rare = [
      ...ORDERINGS,
      ...Object.keys(ATTACKS),
      'gossip',
      'restarts',
      'foreign roots committed',
      'foreign nodes committed',
      'padding committed',
      'padding refused',
      'update during removal committed',
      'unauthorized update refused',
      'forged block refused',
      'transport call answered',
      'transport call refused',
      'unread responses',
      'waiting stream',
      'waiting stream refused',
    ].map((what) => [what, Math.floor(seeds / 20)])
    return Object.fromEntries([...often, ...rare])
  },

  async run(given, { execArgv, env, log }) {
    const plan: Plan = { ...given, logLevel: log === undefined ? 'silent' : 'warn' }
    const folder = await mkdtemp(join(tmpdir(), 'heddle-hostile-member-'))
    const outcome: ScenarioOutcome = { violations: [], counts: { [plan.ordering]: 1, [plan.dissemination]: 1 } }
    const child = Child.node('the consortium', new URL('./run-plan.ts', import.meta.url), [JSON.stringify(plan), folder], {
      execArgv: ['--expose-gc', `--max-old-space-size=${HEAP_MIB}`, ...execArgv],
      env,
      ipc: 'json',
      ...(log === undefined ? {} : { stderr: 'lines' }),
    })
    if (log !== undefined) child.onLine(log)
    let step = 'load'
    const count = (what: string): void => {
      outcome.counts[what] = (outcome.counts[what] ?? 0) + 1
    }
    child.onMessage<Progress>((progress) => {
      if ('count' in progress) count(progress.count)
      else if ('checker' in progress) outcome.violations.push(progress)
      else if ('step' in progress) {
        step = progress.step
        if (step in ATTACKS) count(step)
        log?.(step)
      }
    })
    try {
      await child.waitForMessage<Progress>((progress) => 'isDone' in progress, SEED_TIMEOUT_MS)
    } catch (error) {
      const reason = /FATAL ERROR.*/.exec(child.stderr)?.[0] ?? (error as Error).message
      outcome.violations.push({ checker: child.isRunning ? 'hang' : 'crash', message: `during ${step}: ${reason}` })
    } finally {
      await child.kill()
      await rm(folder, { recursive: true, force: true, maxRetries: 5 })
    }
    return outcome
  },
}

export default scenario
