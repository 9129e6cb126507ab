import { manualClock } from '@heddle/api/utilities'
import { describe, expect, it } from 'vitest'
import { setMaintenance } from '../../../sdk/src/channel-config/edit-config.ts'
import { ordererAdmin, updateTo } from '../../test/support/channel/plain-channel.fixture.ts'
import { envelope, settled, testOrderer } from '../../test/support/order/ordering.fixture.ts'
import { AdmissionLimit } from './admission-limit.ts'

const MB = 1_000_000

describe('the weight that an orderer admits', () => {
  function limitOf() {
    const clock = manualClock()
    const limit = new AdmissionLimit(clock)
    limit.targetMs = 5_000
    /** Orders envelopes of 1 MB together. */
    const order = (count: number, milliseconds: number): void => {
      const admitted = Array.from({ length: count }, () => limit.admit(MB))
      clock.advance(milliseconds)
      for (const each of admitted) limit.finish(each, true)
    }
    return { clock, limit, order }
  }

  it('is what the last rate orders within the target, but only while an envelope has waited for a fifth of that', () => {
    const { clock, limit, order } = limitOf()
    order(4, 10_000)
    const waiting = limit.admit(0)
    clock.advance(1_000)
    expect(limit.weight).toBe(Number.POSITIVE_INFINITY)
    clock.advance(1)
    expect(limit.weight).toBe(2 * MB)
    limit.finish(waiting, false)
    expect(limit.weight).toBe(Number.POSITIVE_INFINITY)
  })

  it('leaves room beside a huge envelope that others overtake', () => {
    const { limit, order } = limitOf()
    limit.admit(50 * MB)
    order(1, 2_500)
    expect(limit.weight).toBeGreaterThanOrEqual(52 * MB)
  })

  it('falls by half after a stall of almost the target, and fully after an envelope was late', () => {
    const { limit, order } = limitOf()
    order(100, 500)
    limit.admit(0)
    order(1, 5_000)
    expect(limit.weight).toBe(500 * MB)
    order(1, 10_000)
    expect(limit.weight).toBe(MB / 2)
  })

  it('does not fall below the waiting weight because of an envelope that was ordered in time', () => {
    const { limit, order } = limitOf()
    for (let i = 0; i < 9; i++) limit.admit(MB)
    order(1, 4_999)
    expect(limit.weight).toBe(11 * MB)
  })
})

it('refuses a sender whose envelopes would wait too long, but neither another sender nor a config update', async () => {
  await using orderer = await testOrderer()
  const { host, consensus, clock } = orderer
  consensus.waitLimit = 1_000
  const outcomes: Promise<unknown>[] = []
  const send = async (bytes: Uint8Array): Promise<void> => {
    outcomes.push(host.broadcast(bytes))
    await settled()
  }
  const large = (name: string) => envelope(name.repeat(200_000))
  await send(await large('a'))
  clock.advance(1_000)
  consensus.decideAll()
  await Promise.all(outcomes)

  for (const name of 'bcd') await send(await large(name))
  clock.advance(101)
  await expect(host.broadcast(await large('e'))).rejects.toMatchObject({ code: 'ORDERER_OVERLOADED', duty: 'retry' })
  await send(await envelope('other', { signer: ordererAdmin }))
  await send(await updateTo(host.config, setMaintenance(host.config.config, true), ordererAdmin))
  expect([consensus.waiting.length, consensus.configs.length]).toEqual([4, 1])

  consensus.decideAll()
  await Promise.all(outcomes.slice(0, -1))
  await send(await large('e'))
  consensus.decideAll()
  consensus.decideConfig()
  await Promise.all(outcomes)
})
