import { type Disk, durableMarkPath, seededRandom } from '@heddle/api/utilities'
import { memoryDisk } from '@heddle/sdk/testing'
import { faultyDisk } from '@heddle/testkit'
import { describe, expect, it } from 'vitest'
import { encodeRecord, type VoteRecord } from '../../consensus-kit/src/quorum/format/records.ts'
import { namedBatch, toValue } from '../../consensus-kit/src/quorum/format/values.ts'
import { VoteLog } from '../../consensus-kit/src/quorum/replica/vote-log.ts'

const FIRST_SEGMENT = 'votes/votes-0000000001'
const round = (height: number, number = 1): VoteRecord => ({ type: 'round', height, round: number })

function open(disk: Disk, durableTip = () => 0, segmentBytes = 1 << 20) {
  return VoteLog.open({ environment: { disk, random: seededRandom('salt') }, folder: 'votes', segmentBytes, durableTip })
}

describe('the vote log', () => {
  it('returns every kind of record for the heights after the durable tip', async () => {
    const disk = memoryDisk()
    const value = toValue({ digest: 'ab'.repeat(32), proposer: 3, isConfig: false })
    const statement = { step: 'prepare', round: 1, value, lockRound: 0 }
    const records: VoteRecord[] = [
      round(2),
      { type: 'batch', height: 2, value, batch: namedBatch(value, [Uint8Array.of(7)]) },
      { type: 'own-vote', height: 2, ...statement, proof: [{ ...statement, signer: 4, signature: Uint8Array.of(1, 2) }], to: 2 },
      { type: 'state', height: 2, state: Uint8Array.of(3) },
    ]
    const { log } = await open(disk)
    await Promise.all([log.append([round(1)]), log.append(records)])
    await log.close()
    expect((await open(disk, () => 1)).records.map(encodeRecord)).toEqual(records.map(encodeRecord))
  })

  it('keeps a segment until its blocks are durable, and reports the heights that it has forgotten', async () => {
    const disk = memoryDisk()
    let tip = 0
    const { log } = await open(disk, () => tip, 1)
    for (const height of [1, 2, 3]) await log.append([round(height)])
    // Each segment has a mark.
    expect(await disk.list('votes')).toHaveLength(6)
    tip = 2
    await log.append([round(4)])
    await log.close()
    // The chain was restored from a backup.
    const reopened = await open(disk, () => 0)
    expect([reopened.log.firstHeight, reopened.records]).toEqual([3, [round(3), round(4)]])
  })

  it('drops a torn last record, and refuses a corrupt record that was durable', async () => {
    const disk = faultyDisk({ random: seededRandom(0) })
    const { log } = await open(disk)
    for (const height of [1, 2, 3]) await log.append([round(height)])
    await log.close()
    disk.flipBit(FIRST_SEGMENT, disk.bytes(FIRST_SEGMENT).length - 1)
    await expect(open(disk)).rejects.toMatchObject({ code: 'BFT_VOTE_LOG_CORRUPT' })
    await disk.remove(durableMarkPath(FIRST_SEGMENT))
    const reopened = await open(disk)
    await reopened.log.close()
    expect(reopened.records).toEqual([round(1), round(2)])
    disk.flipBit(FIRST_SEGMENT, 40)
    await expect(open(disk)).rejects.toMatchObject({ code: 'BFT_VOTE_LOG_CORRUPT', data: { offset: 32 } })
  })

  it('appends after the last record if a crash has left reserved space and an empty next segment', async () => {
    const disk = faultyDisk({ random: seededRandom(0) })
    const first = await open(disk)
    await first.log.append([round(1)])
    await first.log.close()
    disk.replace(FIRST_SEGMENT, Buffer.concat([disk.bytes(FIRST_SEGMENT), Buffer.alloc(100)]))
    disk.replace('votes/votes-0000000002', new Uint8Array(0))
    const second = await open(disk)
    await second.log.append([round(2)])
    await second.log.close()
    expect((await open(disk)).records).toEqual([round(1), round(2)])
  })

  it('refuses a log whose newest segment was deleted', async () => {
    const disk = memoryDisk()
    const { log } = await open(disk, () => 0, 1)
    for (const height of [1, 2]) await log.append([round(height)])
    await log.close()
    await disk.remove('votes/votes-0000000002')
    await expect(open(disk)).rejects.toMatchObject({ code: 'BFT_VOTE_LOG_CORRUPT' })
  })

  it('keeps its votes through a power failure after a process crash interrupted the creation of a segment', async () => {
    for (let seed = 0; seed < 20; seed++) {
      const disk = faultyDisk({ random: seededRandom(seed) })
      disk.failNext('syncFolder')
      await expect((await open(disk)).log.append([round(1)])).rejects.toMatchObject({ code: 'DISK_FAILED' })
      await (await open(disk)).log.append([round(2)])
      disk.crash()
      expect((await open(disk)).records).toEqual([round(2)])
    }
  })

  it('loses no acknowledged record in a power failure, and never reorders records', async () => {
    for (let seed = 0; seed < 100; seed++) {
      const random = seededRandom(seed)
      const disk = faultyDisk({ random })
      let acknowledged = 0
      for (let life = 0; life < 4; life++) {
        const { log, records } = await open(disk, () => 0, 100)
        expect(records.length).toBeGreaterThanOrEqual(acknowledged)
        expect(records).toEqual(records.map((_, i) => round(1, i)))
        acknowledged = records.length
        for (let i = Math.floor(random.float() * 5); i > 0; i--) await log.append([round(1, acknowledged++)])
        disk.failNext(random.float() < 0.8 ? 'datasync' : 'append')
        await expect(log.append([round(1, acknowledged), round(1, acknowledged + 1)])).rejects.toMatchObject({
          code: 'DISK_FAILED',
        })
        await expect(log.append([round(1, 0)])).rejects.toMatchObject({ code: 'DISK_FAILED' })
        disk.crash()
      }
    }
  })
})
