// Kills a network in one process, on disks that lose unsynced data, and checks that nothing acknowledged is lost.
import { seededRandom } from '@heddle/sdk'
import { beforeAll, describe, expect, it } from 'vitest'
import { isFull, suiteSeed } from '../support/settings.ts'
import { type CampaignReport, campaign, type Examination, killDuringFirstStart, PEERS } from './campaign.ts'
import { CASES } from './older-copy.ts'

const KILLS = isFull ? 300 : 15
/** The number of kills within which a loss must appear when nothing is synced. */
const KILLS_WITHOUT_FSYNC = 10
const FIRST_STARTS = isFull ? 6 : 3

const seed = suiteSeed()
const log = (line: string): void => void process.stderr.write(`crash: ${line}\n`)

const random = seededRandom(`first starts ${seed}`)
for (let attempt = 1; attempt <= FIRST_STARTS; attempt++) {
  // Composing and deploying takes from a third of a second to two seconds, depending on the machine. The delay covers both.
  const delay = Math.round(250 + random.float() ** 2 * 1250)
  it(`a network starts after being killed during its first start (${attempt} of ${FIRST_STARTS})`, async () => {
    expect(await killDuringFirstStart(seed, delay), `killed after ${delay} ms`).toEqual([])
  })
}

describe(`a network is killed ${KILLS} times under load`, () => {
  let report: CampaignReport
  beforeAll(async () => {
    log(`${KILLS} kills, seed ${seed}`)
    report = await campaign({ kills: KILLS, seed, withoutFsync: false, log })
  }, KILLS * 30_000)

  function expectSound(occasion: Examination['occasion'], times = 1): void {
    const examinations = report.examinations.filter((each) => each.occasion === occasion)
    expect(examinations.filter(({ complaints }) => complaints.length > 0)).toEqual([])
    expect(
      examinations.length,
      `the campaign ended after kill ${report.kills}, with too few examinations`,
    ).toBeGreaterThanOrEqual(times)
  }

  it('a new network starts', () => expectSound('first start'))
  it('after each kill every acknowledged transaction is on every peer', async ({ annotate }) => {
    const { kills, killsDuringStart, acknowledged, blocks, refused } = report
    await annotate(JSON.stringify({ kills, killsDuringStart, acknowledged, blocks, refused }))
    expectSound('kill')
  })
  it('older copies of the state, the history and the block index catch up', () => expectSound('older databases', CASES.length))
  it('after the last kill the ledger is complete from block 0', () => expectSound('last kill'))
  for (const peer of PEERS) it(`the ledger of ${peer} verifies and replays to its state`, () => expectSound(`verified ${peer}`))
})

// The control: the campaign would prove nothing if its disks kept unsynced data.
it('the loss without fsync is detected', async ({ annotate }) => {
  const { loss, acknowledged } = await campaign({ kills: KILLS_WITHOUT_FSYNC, seed, withoutFsync: true, log })
  await annotate(JSON.stringify({ acknowledged, loss }))
  expect(loss?.lostTransactions ?? 0).toBeGreaterThan(0)
})
