// @module-tag extended
// What the fuzzer finds in protocols of which it knows nothing. `--reporter=verbose` shows how long each bug took.
import process from 'node:process'
import { fuzzProtocol } from '@heddle/testkit'
import { describe, expect, it } from 'vitest'
import tendermint from '../src/index.ts'
import jolteon from '../src/jolteon.ts'
import simplex from '../src/simplex.ts'
import { chainedBugs, pluginWith } from './chained-bugs.fixture.ts'
import { correctHotStuff, correctIbft, correctJolteon, plantedBugs } from './planted-bugs.fixture.ts'

const isFull = process.env.HEDDLE_TEST_FULL === '1'
const OPTIONS = { timeout: 3_600_000 }
/** The violations that show a fork. A host also refuses to decide a second value. */
const FORKS = ['one decision', 'quorum-decides']

/** This bug halts a leader before it can fork. */
const HALTING: Readonly<Record<string, string>> = {
  'Tendermint counts prevotes without comparing their values': 'leader-proposes',
}
const DEEP = 'Jolteon votes after its timeout'
const DEEP_CHAINED = 'Jolteon counts one report too few'

describe.each(Object.entries(plantedBugs))('if %s', (bug, plugin) => {
  it.for(isFull && bug !== DEEP ? [4, 7] : [4])(
    'the fuzzer finds that among %i consenters, and replays it',
    OPTIONS,
    async (consenters, { annotate, skip }) => {
      skip(bug === DEEP && !isFull, 'it takes thousands of schedules, so it needs --full')
      const { violations, schedules, seconds } = await fuzzProtocol(plugin, { schedules: 200_000, consenters })
      expect([...FORKS, ...(bug in HALTING ? [HALTING[bug]] : [])]).toContain(violations[0]?.checker)
      const replay = JSON.parse(JSON.stringify(violations[0]!.schedule))
      expect((await fuzzProtocol(plugin, { replay })).violations[0]?.explanation).toBe(violations[0]!.explanation)
      await annotate(`${schedules} schedules, ${seconds} s, ${replay.actions.length} actions`)
    },
  )
})

it.for(Object.entries(chainedBugs))(
  'if chained %s, the fuzzer finds that, and replays it',
  OPTIONS,
  async ([bug, change], { annotate, skip }) => {
    skip(bug === DEEP_CHAINED && !isFull, 'it takes thousands of schedules, so it needs --full')
    const plugin = await pluginWith(change)
    const isStall = bug.includes('does not pass on')
    const { violations, schedules, seconds } = await fuzzProtocol(plugin, { schedules: isStall ? 200 : 200_000 })
    expect(isStall ? ['progress'] : FORKS).toContain(violations[0]?.checker)
    if (isStall) expect(violations[0]!.message).toMatch(/lacks \w+\(round \d+, \w+\) from \d, which \d has/)
    const replay = JSON.parse(JSON.stringify(violations[0]!.schedule))
    expect((await fuzzProtocol(plugin, { replay })).violations[0]?.explanation).toBe(violations[0]!.explanation)
    await annotate(`${schedules} schedules, ${seconds} s, ${replay.actions.length} actions`)
  },
)

it('says why a Jolteon that waits for three certificates in a row stalls', OPTIONS, async () => {
  const third = 'host.linkOf(host.linkOf(parent)!.parent ?? parent)!.round === round - 2'
  const plugin = await pluginWith(['jolteon', 'host.linkOf(parent)!.round === round - 1', third])
  const { violations } = await fuzzProtocol(plugin, { schedules: 20 })
  expect(violations).toMatchObject([
    { checker: 'progress', message: expect.stringContaining('values keep getting certificates') },
  ])
})

it('finds a missing lock among seven consenters', OPTIONS, async () => {
  const { violations } = await fuzzProtocol(plantedBugs['Tendermint ignores its lock'], { consenters: 7 })
  expect(FORKS).toContain(violations[0]?.checker)
  expect(violations[0]!.schedule.faulty).toHaveLength(2)
})

it.each(
  Object.entries({
    Tendermint: tendermint,
    HotStuff: correctHotStuff,
    IBFT: correctIbft,
    Jolteon: correctJolteon,
    'chained Simplex': simplex,
    'chained Jolteon': jolteon,
  }),
)('the correct %s has no violation', OPTIONS, async (_, plugin) => {
  const { violations } = await fuzzProtocol(plugin, { schedules: isFull ? 50_000 : 1_000 })
  expect(violations.map(({ explanation }) => explanation)).toEqual([])
})
