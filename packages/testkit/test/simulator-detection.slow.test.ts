// @module-tag extended
import process from 'node:process'
import { describe, expect, it } from 'vitest'
import { planOf, simulate } from '../src/simulator.ts'
import { type ViewstampedBug, viewstamped } from './viewstamped.fixture.ts'

const seeds = (count: number): number[] => Array.from({ length: count }, (_, seed) => seed)

async function violationsOf(bug: ViewstampedBug, seed: number) {
  const subject = { plugin: viewstamped(bug) }
  return (await simulate(subject, planOf(subject, seed))).violations
}

describe('with its default settings, the simulator', () => {
  it.for<[ViewstampedBug, number]>([
    ['a backup acknowledges before the sync', 3],
    ['the primary counts itself before the sync', 5],
    ['a member promises before the sync', 3],
    ['a member never saves its promise', 3],
    ['a view change prefers the longest log', 5],
    ['the quorum of replication is one too small', 3],
    ['the quorum of a view change is one too small', 5],
    ['half of the members are a quorum', 47],
    ['a member votes after losing its disk', 6],
  ])('finds that %s', async ([bug, known]) => {
    // A change to the simulator or the host may move the bug to another seed.
    for (const seed of new Set([known, ...seeds(100)])) {
      const [violation] = await violationsOf(bug, seed)
      if (violation === undefined) continue
      // The host halts if it sees a fork before the checker does.
      expect(`${violation.checker}: ${violation.message}`).toMatch(/^agreement|ORDER_PROTOCOL_VIOLATION/)
      return
    }
    expect.fail('no seed found it')
  })

  it.each(process.env.HEDDLE_TEST_FULL === '1' ? seeds(40) : [0, 3, 5, 6])(
    'passes the correct protocol in seed %i',
    async (seed) => {
      expect(await violationsOf('nothing', seed)).toEqual([])
    },
  )
})

// With one undecided batch at a time, only the first entries of several terms can make an old log the longest.
it('successions find a view change that prefers the longest log, also with one undecided batch', async () => {
  const plan = planOf({ plugin: viewstamped('nothing') }, 11, { nodes: 3, faults: ['succession'] })
  const faults = plan.faults.filter(({ kind }) => kind === 'succession')
  const run = (bug: ViewstampedBug) => simulate({ plugin: viewstamped(bug, 1) }, { ...plan, faults, envelopes: 100 })
  expect((await run('a view change prefers the longest log')).violations[0]).toMatchObject({ checker: 'agreement' })
  expect((await run('nothing')).violations).toEqual([])
})
