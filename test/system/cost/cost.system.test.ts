// `npm run fuzz -- cost` runs the search for any length of time.
// @module-tag extended

import { describe, expect, it } from 'vitest'
import { MUTANTS, STATE_MUTANTS } from '../../../packages/sdk/test/fuzz/cost/mutants.ts'
import { BEGINNINGS } from '../../../packages/sdk/test/fuzz/cost/ordinary.ts'
import type { Report } from '../../../packages/sdk/test/fuzz/cost/search.ts'
import { mutantProcess } from '../../../packages/testkit/sim/mutations.ts'
import { Child } from '../../../packages/testkit/src/child.ts'
import { isFull } from '../support/settings.ts'

const SDK_TESTS = new URL('../../../packages/sdk/test/', import.meta.url)

/** Runs a program of the search, and returns the JSON that it prints. */
async function run<T>(file: string, args: string[], options: string[], mutant?: (typeof MUTANTS)[number]): Promise<T> {
  const { execArgv, env } = mutantProcess(mutant)
  const hooks = ['--import', new URL('support/use-built-sources.ts', SDK_TESTS).href, ...execArgv]
  const child = Child.node(file, new URL(`fuzz/cost/${file}`, SDK_TESTS), args, { execArgv: [...options, ...hooks], env })
  const line = await child.waitForLine(() => true, Number.POSITIVE_INFINITY)
  await child.exited
  return JSON.parse(line)
}

const search = (seconds: number, mutant?: (typeof MUTANTS)[number], ...args: string[]): Promise<Report> =>
  run('main.ts', ['--seconds', String(seconds), '--first', '--json', ...args], ['--expose-gc'], mutant)

describe('the work of a request is bounded by its cost', { timeout: 0 }, () => {
  it('a heap of 256 MiB commits and reads blocks that have bypassed ingress', async () => {
    const { codes, shown, ...rest } = await run<{ codes: object; shown: string[] }>(
      'dense-blocks.ts',
      [],
      ['--max-old-space-size=256'],
    )
    expect(rest).toEqual({ refusals: ['ORDER_TOO_LARGE'], verified: true, rebuilt: 1 })
    expect(codes).toMatchObject({ 'tiny writes': 'VALID', 'distinct keys': 'VALID' })
    expect(shown).toEqual(Object.values(codes))
  })

  it('the search finds no request that uses more', async () => {
    const { inputs, sequences, violations } = await search(isFull ? 600 : 40)
    expect(violations.map(({ input, ...finding }) => finding)).toEqual([])
    expect(inputs).toBeGreaterThan(20)
    expect(sequences).toBeGreaterThanOrEqual(BEGINNINGS.length)
  })

  // The short form has a seed with which the sweep meets the fault early.
  for (const mutant of STATE_MUTANTS.filter(({ steps }) => isFull || steps[0] === 'protect'))
    it(`the search finds a sequence if ${mutant.name}`, async () => {
      const { violations } = await search(1_800, mutant, '--only', mutant.steps[0]!, ...(isFull ? [] : ['--seed', '10']))
      expect(violations.map(({ step }) => step?.name)).toEqual([mutant.steps[1]])
    })

  if (isFull)
    for (const mutant of MUTANTS)
      it(`the search finds a violation if ${mutant.name}`, async () => {
        expect((await search(1_800, mutant, '--only', 'singles')).violations).not.toEqual([])
      })
})
