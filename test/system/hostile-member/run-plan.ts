// Runs one plan, given as JSON, in a data folder. The process reports to its parent, which detects a crash and removes the folder.
import { Rng } from '@heddle/testkit/simulator'
import { overload } from '../../../packages/api/dist/transport/overload.js'
import { Halt } from '../support/halt.ts'
import { report, runAsChild } from '../support/scenario-process.ts'
import { type Arena, Attacker } from './attacker.ts'
import { checkAgreement, checkCommits, checkPrivacy, checkRemoval, checkRevocation } from './checks.ts'
import { startConsortium } from './consortium.ts'
import { ATTACKS, type Plan } from './plan.ts'

// The attacker shares this event loop with all nodes, so its own work would make them shed the connections whose budgets it tests.
// The floods test shedding, with a process for each node.
overload.update = () => {}

async function run(plan: Plan, folder: string): Promise<void> {
  const rng = new Rng(`hostile-member attacks ${plan.seed}`)
  await report({ step: 'start' })
  const consortium = await startConsortium(folder, plan)
  const attacker = new Attacker(consortium, rng.fork('attacker'))
  const count = (what: string): void => void report({ count: what })
  const violation = (checker: string, message: string): never => {
    throw new Halt(checker, message)
  }
  const secret = `secret-${Buffer.from(rng.bytes(16)).toString('hex')}`
  /** Each step has its own random numbers, so a plan with fewer attacks makes the same choices in the others. */
  const step = async (name: string, work: (arena: Arena) => Promise<void>): Promise<void> => {
    await report({ step: name })
    await work({ ...consortium, attacker, rng: new Rng(`${plan.seed} ${name}`), count, violation })
  }
  await step('first commits', (arena) => checkCommits(arena, secret, 'before any attack'))
  for (const name of plan.attacks)
    await step(name, async (arena) => {
      await ATTACKS[name](arena)
      // The attacker's connections are still open, and hold whatever they have taken.
      await checkCommits(arena, secret, `after ${name}`)
      await attacker.disconnect()
    })
  if (plan.restart)
    await step('restart', async (arena) => {
      await Promise.all(arena.honest.map((member) => member.stop()))
      await Promise.all(arena.honest.map((member) => member.start()))
      await checkCommits(arena, secret, 'after a restart')
      count('restarts')
    })
  await step('agreement', checkAgreement)
  await step('revocation', checkRevocation)
  await step('removal', checkRemoval)
  await step('last commits', (arena) => checkCommits(arena, secret, 'after the removal'))
  await step('last agreement', checkAgreement)
  await step('privacy', (arena) => checkPrivacy(arena, secret))
}

await runAsChild(run)
