import { execFile } from 'node:child_process'
import process from 'node:process'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { type OrderingSubject, planOf, recordDiagram, simulate } from '@heddle/testkit/simulator'
import { describe, expect, it } from 'vitest'
import { checkMutant } from '../../testkit/sim/mutations.ts'
import { mutants } from '../sim/mutants.ts'
import subject from '../sim/subject.ts'

const MUTATIONS_TIMEOUT_MS = 900_000
const isFull = process.env.HEDDLE_TEST_FULL === '1'
const seeds = (count: number): number[] => Array.from({ length: count }, (_, seed) => seed)

// Every test run covers a few seeds; `npm run sim -- --plugin bft --seeds 0..2000` runs thousands.
describe('BFT under simulation', () => {
  it.each(seeds(isFull ? 30 : 10))('seed %i', async (seed) => {
    const { violations } = await simulate(subject, planOf(subject, seed))
    expect(violations).toEqual([])
  })

  it('is deterministic for a given seed, also while its messages are decoded for a diagram', async () => {
    const plan = planOf(subject, 5, { faults: ['twin', 'split'] })
    const { outcome, diagram } = await recordDiagram(subject, plan)
    expect(outcome.digest).toBe((await simulate(subject, plan)).digest)
    expect(diagram.events.find(({ kind }) => kind === 'proposal')?.text).toMatch(/^proposal height=1 round=\d+ .*batch=\[tx\d/)
    expect(diagram.events.flatMap(({ deliveries = [] }) => deliveries.map(({ lost }) => lost))).toContain(
      'the adversary withholds it',
    )
  })

  it.each(['forged envelope', 'censoring leader', 'withheld commits', 'seal of another encoding', 'split'])(
    'plays "%s" for a subject without hooks',
    async (fault) => {
      const bare: OrderingSubject = { name: 'bare', plugin: subject.plugin, plan: subject.plan, minimum: () => ({}) }
      const counter = fault === 'split' ? 'messages dropped by a split' : `attacks: ${fault}`
      // Without the `leader` hook, a faulty node leads only by chance.
      for (const seed of seeds(20)) {
        const { violations, counts } = await simulate(bare, planOf(bare, seed, { nodes: 4, faults: ['faulty', fault] }))
        expect(violations).toEqual([])
        if (counter in counts) return
      }
      expect.fail(`no seed counted "${counter}"`)
    },
  )

  it('has mutants that still apply to the code', () => {
    for (const mutant of mutants) checkMutant(mutant)
  })

  it(
    'detects every mutant',
    async ({ skip }) => {
      skip(!isFull, 'it takes minutes, so it needs --full')
      const main = fileURLToPath(new URL('../../testkit/sim/main.ts', import.meta.url))
      const { stdout } = await promisify(execFile)(process.execPath, [
        main,
        '--mutations',
        '--plugin',
        'bft',
        '--json',
        '--jobs',
        '1',
      ])
      const reports = (JSON.parse(stdout) as { mutants: { name: string; checker: string | null }[] }).mutants
      expect(reports.filter(({ checker }) => checker !== null)).toHaveLength(mutants.length)
      expect(reports.find(({ name }) => name === 'bft: seal sent with the commit vote')?.checker).toBe('one decision')
    },
    MUTATIONS_TIMEOUT_MS,
  )
})
