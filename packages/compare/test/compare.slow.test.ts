// It uses the built package, because a thread cannot run the source of core.
// @module-tag extended

import { describe, expect, it } from 'vitest'
import { type CompareOptions, compare, formatPage, formatTables } from '../dist/index.js'
import { HOSTILE } from './broken.fixture.ts'

const SHORT = { duration: 1_000, load: 50, seeds: 1, base: import.meta.url }
const broken = (flaw: string) => ({ use: './broken.fixture.ts', options: { flaw }, label: flaw })
const run = async (options: CompareOptions) => (await compare({ ...SHORT, ...options })).results

it('tells which plugins stay safe and live, and how long they pause', async () => {
  const results = await run({ scenarios: ['crashed-leader', 'malicious-leader'] })
  expect(results.map(({ scenario, plugin, nodes, safe, live }) => `${scenario} ${plugin} ${nodes} ${safe} ${live}`)).toEqual([
    'crashed-leader solo 1 true false',
    'crashed-leader raft 4 true true',
    'crashed-leader kafka 4 true true',
    'crashed-leader bft 4 true true',
    'malicious-leader solo 1 false true',
    'malicious-leader raft 4 false null',
    'malicious-leader kafka 4 false true',
    'malicious-leader bft 4 true true',
  ])
  expect(results[5]!.problem).toMatch(/^(agreement|validity): block \d+ of orderer\d/)
  expect(results[6]!.problem).toMatch(/peers accept another block/)
  // These are virtual times: the election timeout is 600 ms, and the round timeout 2,000 ms.
  expect(results[1]!.pause).toSatisfy((ms: number) => ms > 400 && ms < 1_500)
  expect(results[3]!.pause).toSatisfy((ms: number) => ms > 1_800 && ms < 2_500)
})

it('compares the options of one plugin, and gives the same figures for the same seed only', async () => {
  const plugins = ['raft', { use: 'raft', options: { electionTimeout: 3_000 } }]
  const [first, again, other] = await Promise.all([1, 1, 2].map((seed) => run({ plugins, seed, faults: ['partition'] })))
  expect(first!.map(({ plugin, scenario }) => `${plugin} ${scenario}`)).toEqual([
    'raft custom',
    'raft {"electionTimeout":3000} custom',
  ])
  expect(first![1]!.pause).toBeGreaterThan(first![0]!.pause! + 1_000)
  expect(again).toEqual(first)
  expect(other).not.toEqual(first)
})

it('finds the capacity of an uplink, the load at which latency rises, and the growth of the work', async () => {
  const [raft] = await run({
    plugins: ['raft'],
    nodes: [3, 5],
    size: 50_000,
    bandwidth: 200,
    load: 20,
    scenarios: ['data-center'],
  })
  // The leader sends each transaction to two followers: 200 Mbit/s carry 250 a second.
  expect(raft!.load!.capacity).toSatisfy((rate: number) => rate > 150 && rate <= 250)
  expect(raft!.load!.risesAt).toSatisfy((rate: number) => rate > 20 && rate <= 250)
  const [three, five] = raft!.growth!.map(({ amplification }) => amplification)
  // One copy for each follower, one forward for most transactions, and headers.
  expect([Math.floor(three!), Math.round(five!)]).toEqual([2, 5])
})

it('lists a plugin that cannot run with the reason, and fails only the row of one that throws, hangs or exits', async () => {
  const unsimulable = `data:text/javascript,export default { name: 'own', provides: 'ordering', apiVersion: 0 }`
  const plugins = [
    ...['throws', 'hangs', 'exits', 'drops'].map(broken),
    ...[
      './missing.ts',
      'bft',
      'solo',
      { use: unsimulable, label: 'invalid' },
      { use: 'raft', options: { typo: 1 }, label: 'typo' },
    ],
    { use: 'raft', label: HOSTILE },
  ]
  const comparison = await compare({ ...SHORT, plugins, nodes: 3, scenarios: ['slow-node'], timeout: 15_000, jobs: 2 })
  const outcomes = comparison.results.map(({ skipped, live, problem }) =>
    skipped ? `skipped: ${problem}` : `${live}: ${problem}`,
  )
  expect(outcomes).toEqual(
    [
      /^false: halts: .*failed in propose/,
      /^false: it hangs/,
      /^false: it has ended its process with status 3/,
      /^false: liveness: 3 transactions still wait/,
      /^skipped: .*missing\.ts/,
      /^skipped: it needs at least 4 nodes/,
      /^skipped: it runs on at most 1 of the 3 nodes/,
      /^skipped: /,
      /^skipped: .*typo/,
      /^true: undefined/,
    ].map((pattern) => expect.stringMatching(pattern)),
  )
  expect(formatTables(comparison)).not.toContain('\u001b')
  expect(formatPage(comparison)).not.toContain('<img')
})

it('reports a fork that only a heavy load causes, and a plugin that is not deterministic', async () => {
  const plugins = ['forks under load', 'rolls dice'].map(broken)
  const [forks, dice] = await run({ plugins, nodes: 2, size: 30_000, bandwidth: 100, load: 10, scenarios: ['data-center'] })
  expect(forks).toMatchObject({
    safe: false,
    load: { capacity: null, problem: expect.stringMatching(/^in a burst .*: (validity|agreement)/) },
  })
  expect(dice).toMatchObject({ safe: true, problem: expect.stringMatching(/^two runs of the same seed differ/) })
})

it('sends the whole burst on a narrow uplink, and drives the load from below its capacity to far above', async () => {
  const [raft] = await run({ plugins: ['raft'], nodes: 3, bandwidth: 2, load: 100, scenarios: ['data-center'] })
  const { burst, capacity, peak, steps, problem } = raft!.load!
  expect([burst, problem]).toEqual([3_000, expect.stringMatching(/exceeds the rate/)])
  // The leader sends each transaction to two followers: 2 Mbit/s carry 40 a second.
  for (const rate of [capacity!, peak!]) expect(rate).toSatisfy((each: number) => each > 25 && each <= 40)
  expect(steps[0]!.load).toBeLessThan(capacity!)
  expect(steps.at(-1)!.load).toBeGreaterThan(2.5 * peak!)
})

it('gives the figures of the median seed, and their range', async () => {
  const options = { plugins: ['raft'], scenarios: ['crashed-leader'] } as const
  const alone = await Promise.all([4, 5, 6].map(async (seed) => (await run({ ...options, seed }))[0]!))
  const [low, middle, high] = alone.sort((a, b) => a.pause! - b.pause!)
  const [together] = await run({ ...options, seed: 4, seeds: 3 })
  expect(low!.pause).toBeLessThan(high!.pause!)
  expect(together).toMatchObject({ latency: middle!.latency, spread: { pause: [low!.pause, high!.pause] } })
})

it('measures the pause also under a load that sends nothing after the fault', async () => {
  const [raft] = await run({ plugins: ['raft'], load: 1, duration: 100, scenarios: ['crashed-leader'] })
  expect(raft!.pause).toBeGreaterThan(400)
})

describe('it refuses', () => {
  it.each<[CompareOptions, RegExp]>([
    [{ scenarios: ['moon' as never] }, /no scenario 'moon'; choose from data-center/],
    [{ faults: ['fire' as never] }, /faults must be a list of crashed-leader/],
    [{ load: 0 }, /load must be a number from 1/],
    [{ load: Number.NaN }, /load must be a number/],
    [{ latency: -1 }, /a latency must be a number/],
    [{ latency: { eu: [1, 40], us: [40] } }, /latency matrix/],
    [{ seeds: 0 }, /seeds must be a number from 1/],
    [{ nodes: 2.5 }, /whole numbers/],
    [{ nodes: [] }, /nodes must be a list that is not empty/],
    [{ plugins: ['raft', 'raft'] }, /no repetitions/],
    [{ load: 100_000, duration: 60_000 }, /more than 1 GB/],
    [{ laod: 5 } as CompareOptions, /'laod' is not an option/],
  ])('%j', async (options, message) => {
    await expect(compare(options)).rejects.toMatchObject({ code: 'COMPARE_BAD_OPTIONS', message: expect.stringMatching(message) })
  })
})
