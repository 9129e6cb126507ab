import { within } from '@heddle/testkit'
import { it } from 'vitest'
import { once } from './once.ts'

/** It only catches hangs. */
const STEP_TIMEOUT_MS = 600_000

/** A step throws if it fails. It may return figures, which become an annotation of its test. */
export type StepBody = () => Promise<string | undefined> | Promise<void>

/**
 * Returns a function that registers tests which each build on the state that the earlier ones left. A step that is selected alone, as
 * with `-t`, first runs the steps before it. After a step has failed, the later ones are skipped.
 */
export function sequence(timeoutMs = STEP_TIMEOUT_MS): (title: string, body: StepBody) => void {
  const steps: (() => Promise<unknown>)[] = []
  let failed: string | undefined
  return (title, body) => {
    const earlier = [...steps]
    const run = once(async () => {
      try {
        return await within<unknown>(timeoutMs, body(), `the step "${title}"`)
      } catch (error) {
        failed = title
        throw error
      }
    })
    steps.push(run)
    // Each step has its own timeout, so the test needs none.
    it(title, { timeout: 0 }, async ({ annotate, skip }) => {
      skip(failed !== undefined, `it builds on "${failed}", which failed`)
      for (const step of earlier) await step()
      const figures = await run()
      if (typeof figures === 'string') await annotate(figures)
    })
  }
}
