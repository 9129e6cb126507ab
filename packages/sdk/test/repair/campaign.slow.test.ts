// HEDDLE_SEED is the first seed, and `--full` runs more seeds with more rounds. A seed repeats the choices of a run, but not its timing, on
// which the files depend. HEDDLE_TEST_LOG shows each damage and the nodes' warnings.
// @module-tag extended

import { randomInt } from 'node:crypto'
import { expect, it, onTestFinished } from 'vitest'
import { temporaryFolder } from '../support/network/snapshot.fixture.ts'
import { Campaign } from './campaign.ts'

const IS_FULL = process.env.HEDDLE_TEST_FULL === '1'
const FIRST_SEED = Number(process.env.HEDDLE_SEED ?? (IS_FULL ? randomInt(2 ** 32) : 3))
/** Solo, Raft and BFT take turns, so the short form has the first two. */
const SEEDS = Array.from({ length: IS_FULL ? 15 : 2 }, (_, i) => FIRST_SEED + i)
const ROUNDS = IS_FULL ? 6 : 2

it.each(SEEDS)(
  'answers rightly or not at all while files are damaged, and heals, with HEDDLE_SEED=%i',
  { timeout: 300_000 * ROUNDS },
  async (seed) => {
    const campaign = new Campaign(seed, await temporaryFolder())
    onTestFinished(() => campaign.stop())
    await campaign.run(ROUNDS)
    process.stdout.write(`seed ${seed}: ${JSON.stringify(Object.fromEntries(Object.entries(campaign.counts).sort()))}\n`)
    expect(campaign.counts.answers).toBeGreaterThan(0)
  },
)
