// Runs one plan of the random operator.
import { setTimeout as pause } from 'node:timers/promises'
import { HeddleError } from '@heddle/sdk'
import { Rng } from '@heddle/testkit/simulator'
import { Halt } from '../support/halt.ts'
import { report, runAsChild } from '../support/scenario-process.ts'
import { compareVerdict } from './compare-verdict.ts'
import { OperatorLoad } from './load.ts'
import { OPERATIONS } from './operations.ts'
import { type Plan, type Step, variantOf } from './plan.ts'
import { settle } from './settle.ts'
import { World } from './world.ts'

/** The operator then goes on, while the command may still be waiting for a node that is down. */
const STEP_TIMEOUT_MS = 8_000

async function perform(world: World, step: Step): Promise<void> {
  const { operation, seed, crash } = step
  const rng = new Rng(`${operation} ${seed}`)
  const crashing = crash ? world.crashSomeNode(rng.fork('crash')) : undefined
  const command = world.track(
    OPERATIONS[operation](world, rng, variantOf(step)).then(
      (outcome) => world.count(outcome === 'inapplicable' ? outcome : operation),
      (error: unknown) => {
        if (!(error instanceof HeddleError))
          throw new Halt('error', `${operation} failed without a code: ${(error as Error).stack}`)
        world.log(`${operation} was refused: ${error.code}: ${error.message}`)
        world.count('refused')
      },
    ),
  )
  await Promise.race([command, pause(STEP_TIMEOUT_MS)])
  await crashing
}

await runAsChild<Plan>(async (plan, folder) => {
  await report({ step: 'start' })
  const world = await World.start(plan, folder)
  const load = new OperatorLoad(world)
  const steps = async (): Promise<void> => {
    await settle(world, load)
    for (const [i, step] of plan.steps.entries()) {
      await report({ step: step.operation })
      await perform(world, step)
      if (i > 0) world.count(`${plan.steps[i - 1]!.operation}, ${step.operation}`)
      await compareVerdict(world, load, new Rng(`compare ${step.seed}`))
      if (!step.settle && i < plan.steps.length - 1) continue
      await report({ step: `settle after ${step.operation}` })
      await settle(world, load)
    }
    await report({ step: 'acknowledged transactions' })
    await load.checkAcknowledged()
  }
  await Promise.race([steps(), world.violated])
})
