import { EnvelopeView } from '@heddle/api/ledger'
import { ChannelHeader, ConfigEnvelope, Envelope, HeaderType, Payload } from '@heddle/api/model'
import { type ChannelHost, OrderError } from '@heddle/api/ordering-service'
import { manualClock } from '@heddle/api/utilities'
import { expect, it } from 'vitest'
import { summarizedRange } from '../../../../core/test/support/cost.ts'
import { transaction as endorsed } from '../../../../core/test/support/validate/test-ledger.fixture.ts'
import { CONFIG_REST_FACTOR, INVALID_FORWARD_MS, MAX_CONFIG_REST_MS } from '../limits.ts'
import { EnvelopePool } from './envelope-pool.ts'
import { ForwardIntake } from './forward-intake.ts'

const VERIFY_MS = 100
const settled = (): Promise<void> => new Promise(setImmediate)

function envelopeOf(type: number, data: Uint8Array, txId = ''): Envelope {
  const header = { channelHeader: ChannelHeader.encode({ type, txId }) }
  return { payload: Payload.encode({ header, data }), signature: Uint8Array.of(1) }
}

const transaction = (txId: string): Uint8Array => Envelope.encode(envelopeOf(HeaderType.MESSAGE, Uint8Array.of(1), txId))

function config(update: string): Uint8Array {
  const lastUpdate = envelopeOf(HeaderType.CONFIG_UPDATE, Buffer.from(update))
  return Envelope.encode(envelopeOf(HeaderType.CONFIG, ConfigEnvelope.encode({ lastUpdate })))
}

function setUp() {
  const clock = manualClock()
  const fake = {
    verified: 0,
    // At a handover block, the host returns a new object each time.
    get tip() {
      return { number: 1 }
    },
    config: { sequence: 0 },
    async verify({ envelopes: [envelope], isConfig }: { envelopes: [EnvelopeView]; isConfig: boolean }) {
      fake.verified++
      if (isConfig) clock.advance(VERIFY_MS)
      if (Buffer.from(envelope.data).includes('invalid')) throw new OrderError('ORDER_CONFIG_REFUSED', 'invalid')
      return [{ envelope, size: 1, cost: envelope.cost, configSequence: fake.config.sequence }]
    },
    cutter() {
      const batch: unknown[] = []
      return { ordered: (envelope: unknown) => (batch.push(envelope) === 4 ? [batch] : []), cut: () => batch }
    },
    recheckConfig: async (submission: object) => ({ ...submission, configSequence: fake.config.sequence }),
  }
  const host = fake as unknown as ChannelHost
  const pool = new EnvelopePool(host, clock, () => {})
  return { clock, host: fake, pool, intake: new ForwardIntake({ host, clock, pool, signal: new AbortController().signal }) }
}

it("rests between a consenter's invalid config transactions, without delaying other envelopes", async () => {
  const { clock, host, intake } = setUp()
  for (let i = 0; i < 100; i++) void intake.admit(1, config('invalid'), 0)
  await settled()
  clock.advance(CONFIG_REST_FACTOR * VERIFY_MS - 1)
  await settled()
  expect(host.verified).toBe(1)
  clock.advance(1)
  await settled()
  expect(host.verified).toBe(2)
  expect(await intake.admit(2, config('a'), 0)).toBeUndefined()
  expect(await intake.admit(1, transaction('tx'), 0)).toBeUndefined()
})

it('checks only so many invalid envelopes of a consenter in a period, whichever configuration it claims', async () => {
  const { clock, intake } = setUp()
  const invalid = Envelope.encode(envelopeOf(HeaderType.MESSAGE, Buffer.alloc(1 << 20, 'invalid')))
  for (let i = 0; i < 64; i++) expect(await intake.admit(1, invalid, i)).toBe('invalid-envelope')
  expect(await intake.admit(1, invalid, 0)).toBe('overflow')
  expect(await intake.admit(2, transaction('a'), 0)).toBeUndefined()
  clock.advance(INVALID_FORWARD_MS)
  expect(await intake.admit(1, transaction('b'), 0)).toBeUndefined()
})

it('pools one config transaction of a consenter at a time, and keeps the next', async () => {
  const { clock, pool, intake } = setUp()
  const [first, second] = ['a', 'b'].map((update) => intake.admit(1, config(update), 0))
  expect(await first).toBeUndefined()
  clock.advance(60_000)
  await settled()
  expect(pool.size).toBe(1)
  pool.abandonAll('it has expired')
  await settled()
  clock.advance(MAX_CONFIG_REST_MS)
  expect(await second).toBeUndefined()
})

it('neither verifies a config transaction for another configuration nor holds it against the sender', async () => {
  const { host, intake } = setUp()
  host.config.sequence = 1
  expect(await intake.admit(1, config('a'), 0)).toBe('wrong-config')
  expect(await intake.admit(1, config('a'), 1)).toBeUndefined()
  expect(host.verified).toBe(1)
})

it('forwards a config transaction again once it is computed for a new configuration', async () => {
  const { host, pool, intake } = setUp()
  await intake.admit(1, config('a'), 0)
  const { entry } = pool.queue.oldest!
  entry.forwards = 5
  host.config.sequence = 1
  pool.recheckAll()
  await settled()
  expect(entry.forwards).toBe(0)
})

it("gives this node's clients half of a batch, however many envelopes were forwarded before theirs", async () => {
  const { pool, intake } = setUp()
  for (let i = 0; i < 100; i++) await intake.admit(1, transaction(`junk${i}`), 0)
  await intake.admit(1, config('barrier'), 0)
  // Forwarding a client's envelope first does not delay it either.
  await intake.admit(1, transaction('a'), 0)
  for (const envelope of ['a', 'b', 'c'].map((txId) => new EnvelopeView(transaction(txId))))
    void pool.submit({ envelope, size: 1, cost: envelope.cost, configSequence: 0 })
  expect(pool.nextBatch().envelopes.map(({ txId }) => txId)).toEqual(['junk0', 'a', 'junk1', 'b'])
})

it('weighs envelopes at the prices of release 0.4, whose consenters would complain about a leader that drops them', async () => {
  const { intake } = setUp()
  for (let i = 0; i < 20; i++)
    expect(await intake.admit(1, await endorsed({ cc: { ranges: [summarizedRange(9)] } }), 0)).toBeUndefined()
})
