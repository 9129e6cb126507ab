import { describe, expect, it } from 'vitest'
import { setBatchTimeout } from '../../../sdk/src/channel-config/edit-config.ts'
import { ordererAdmin, updateTo } from '../../test/support/channel/plain-channel.fixture.ts'
import { settled, type TestOrderer, testOrderer } from '../../test/support/order/ordering.fixture.ts'
import { transaction } from '../../test/support/validate/test-ledger.fixture.ts'

const responding = (message: string) =>
  transaction({}, { action: (action) => ({ ...action, response: { status: 200, message } }) })
const timeIn = ({ clock }: TestOrderer, ms: number) => new Date(clock.now() + ms).toISOString()
const dueIn = (orderer: TestOrderer, ms: number) => responding(`order by ${timeIn(orderer, ms)}`)

async function order({ host, consensus }: TestOrderer, envelope: Uint8Array) {
  const ordered = host.broadcast(envelope)
  await settled()
  consensus.decideAll()
  return ordered
}

describe('a transaction with a deadline', () => {
  it('is accepted until that time, and then refused', async () => {
    await using orderer = await testOrderer()
    expect(await order(orderer, await dueIn(orderer, 0))).toEqual({ blockNumber: 1 })
    const deadline = timeIn(orderer, -1)
    await expect(orderer.host.broadcast(await dueIn(orderer, -1))).rejects.toMatchObject({
      code: 'ORDER_DEADLINE_PASSED',
      duty: 'fix-input',
      message: expect.stringContaining(`had to be ordered by ${deadline}`),
      data: { deadline },
    })
    expect(await order(orderer, await responding('order by price'))).toEqual({ blockNumber: 2 })
  })

  it('is not refused as a late copy, whether the original is waiting or ordered', async () => {
    await using orderer = await testOrderer()
    const envelope = await dueIn(orderer, 10)
    const original = orderer.host.broadcast(envelope)
    await settled()
    orderer.clock.advance(11)
    expect(await order(orderer, envelope)).toEqual({ blockNumber: 1, isCopy: true })
    expect(await original).toEqual({ blockNumber: 1 })
    expect(await orderer.host.broadcast(envelope)).toEqual({ blockNumber: 1, isCopy: true })
  })

  it('has an unknown outcome while consensus holds an original that its caller has given up', async () => {
    await using orderer = await testOrderer()
    const [envelope, caller] = [await dueIn(orderer, 10), new AbortController()]
    orderer.host.broadcast(envelope, caller.signal).catch(() => {})
    await settled()
    caller.abort()
    orderer.clock.advance(11)
    await expect(orderer.host.broadcast(envelope)).rejects.toMatchObject({ code: 'ORDER_OUTCOME_UNKNOWN' })
  })

  it('stays accepted when it is forwarded, proposed, or checked again under a new configuration', async () => {
    await using orderer = await testOrderer()
    const { host, consensus } = orderer
    const late = await dueIn(orderer, -1)
    const submission = consensus.host.forwarded(late, false, host.config.sequence)
    expect(await consensus.host.verify({ envelopes: [late], isConfig: false })).toHaveLength(1)
    const updated = host.broadcast(await updateTo(host.config, setBatchTimeout(host.config.config, 5000), ordererAdmin))
    await expect.poll(() => consensus.configs).toHaveLength(1)
    consensus.decideConfig()
    await updated
    expect(await consensus.host.recheck(submission)).toMatchObject({ configSequence: submission.configSequence + 1 })
  })
})
