// @module-tag extended
import { beforeAll, describe, expect, it } from 'vitest'
import { isFull, suiteSeed } from '../support/settings.ts'
import { type CampaignReport, killCampaign, lossesWithoutSync } from './kill-campaign.ts'

const KILLS = isFull ? 200 : 6
const seed = suiteSeed()

describe('Raft orderers are killed under load', () => {
  let report: CampaignReport
  beforeAll(async () => {
    report = await killCampaign(seed, KILLS)
  }, KILLS * 30_000)

  it(`after each of ${KILLS} kills transactions are acknowledged again`, () => expect(report.stalls).toEqual([]))
  it('no orderer exited on its own', () => expect(report.unexpectedExits).toEqual([]))
  it('all orderers and peers catch up', () => expect(report.late).toEqual([]))
  it('every acknowledged transaction is in the ledger of every orderer', async ({ annotate }) => {
    await annotate(`${report.acknowledged} transactions in ${report.blocks} blocks`)
    expect(report.missing).toEqual([])
  })
  it('header, data and OrdererBlockMetadata of the blocks are equal on all orderers', () => expect(report.different).toEqual([]))
  it('every acknowledged transaction is VALID on every peer', () => expect(report.notValid).toEqual([]))
  it('no transaction is VALID twice', () => expect(report.validTwice).toEqual([]))
  it('the peers have the blocks of the orderers', () => expect(report.forked).toEqual([]))
  it('all 2 peers have the same commit hash', () => expect(report.unequalHashes).toEqual([]))
})

// The control: the campaign would prove nothing if its disks kept unsynced data.
it('the loss is detected with no-op syncs', async () => {
  expect(Math.min(...(await lossesWithoutSync(seed)))).toBeGreaterThan(0)
})
