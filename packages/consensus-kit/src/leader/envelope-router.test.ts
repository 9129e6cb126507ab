import { Timers } from '@heddle/api/internal/concurrency/timers'
import { EnvelopeView } from '@heddle/api/ledger'
import type { ChannelHost } from '@heddle/api/ordering-service'
import { manualClock, seededRandom } from '@heddle/api/utilities'
import { expect, it } from 'vitest'
import { DEFAULT_BATCHING } from '../batching/batch-pacer.ts'
import { EnvelopeRouter } from './envelope-router.ts'
import { LEADER_DEFAULTS } from './limits.ts'
import type { Forward } from './pipeline-messages.ts'

const SUBMIT_TIMEOUT_MS = 10_000

/** A follower that records the outcome of each submission. */
function follower(blockOf?: ChannelHost['blockOf']) {
  const clock = manualClock()
  const host = {
    node: 'follower',
    members: ['leader', 'follower'],
    backlog: () => 0,
    tip: { number: 0 },
    blockOf,
    environment: { clock, random: seededRandom('router') },
    cutter: () => ({ pending: 0, cut: () => [] }),
    load: { ingress: 0, inFlight: 0, blocks: 0 },
    config: { sequence: 0, batchTimeout: 500 },
  } as unknown as ChannelHost
  const sent: Forward[] = []
  const timers = new Timers(clock)
  const router = new EnvelopeRouter({
    host,
    timers,
    batchClock: clock,
    options: { ...LEADER_DEFAULTS, batching: DEFAULT_BATCHING, submitTimeout: SUBMIT_TIMEOUT_MS, outcomeTimeout: 1_000_000 },
    driver: { timing: LEADER_DEFAULTS, send: (_to, message) => sent.push(message as Forward), propose: () => false },
  })
  const outcomes: string[] = []
  const submit = async (text: string): Promise<void> => {
    const envelope = new EnvelopeView(Buffer.from(text))
    router
      .submit({ envelope, size: text.length, cost: envelope.cost, configSequence: 0 }, false, undefined)
      .then(({ blockNumber }) => outcomes.push(`${text} in block ${blockNumber}`))
      .catch(({ code }) => outcomes.push(`${text} ${code}`))
    await new Promise((resolve) => setImmediate(resolve))
  }
  const advance = async (milliseconds: number): Promise<void> => {
    clock.advance(milliseconds)
    await new Promise((resolve) => setImmediate(resolve))
  }
  return { router, outcomes, sent, submit, advance }
}

it('holds envelopes during an election, and rejects them immediately after a long time without a leader', async () => {
  const { router, outcomes, submit, advance } = follower()
  router.setLeader('leader', 1)
  await advance(100_000)
  router.setLeader(undefined, 1)
  await submit('first')
  await advance(SUBMIT_TIMEOUT_MS - 1)
  await submit('second')
  expect(outcomes).toEqual([])
  await advance(1_000)
  expect(outcomes).toEqual(['first ORDER_UNAVAILABLE', 'second ORDER_UNAVAILABLE'])
  await submit('third')
  expect(outcomes).toHaveLength(3)

  router.setLeader('leader', 1)
  await submit('fourth')
  expect(outcomes).toHaveLength(3)
})

it('fails pending submissions when the leader has been unreachable for a long time', async () => {
  const { router, outcomes, submit, advance } = follower()
  router.setLeader('leader', 1)
  await submit('sent')
  router.setLeader(undefined, 1)
  await advance(SUBMIT_TIMEOUT_MS + 1_000)
  expect(outcomes).toEqual(['sent ORDER_OUTCOME_UNKNOWN'])
})

it('treats a leader that sends heartbeats but does not respond as missing', async () => {
  const { router, outcomes, submit, advance } = follower()
  router.setLeader('leader', 1)
  await advance(100_000)
  expect(router.notReadyReason).toBeUndefined()
  await submit('first')
  for (let i = 0; i < 11; i++) await advance(1_000)
  expect(outcomes).toEqual(['first ORDER_OUTCOME_UNKNOWN'])
  await submit('second')
  expect(outcomes).toEqual(['first ORDER_OUTCOME_UNKNOWN', 'second ORDER_UNAVAILABLE'])
  // A new leader resets the timeout.
  router.setLeader('leader', 2)
  expect(router.notReadyReason).toBeUndefined()
})

it('is not ready as a leader that commits nothing', async () => {
  const { router, advance } = follower()
  router.setLeader('follower', 1)
  await advance(SUBMIT_TIMEOUT_MS)
  expect(router.notReadyReason).toBe('this leader cannot commit its batches')
  router.committed(1)
  await advance(SUBMIT_TIMEOUT_MS)
  expect(router.notReadyReason).toBeUndefined()
})

it('takes no forwarded envelopes unless it leads', () => {
  const { router } = follower()
  const forward = { kind: 'forward', term: 0, session: 1, first: 1, rejectionsSeen: 0, envelopes: [] } as const
  expect(router.handleForward('other', forward)).toBe(false)
})

it('answers a copy with other bytes once it has caught up with the original', async () => {
  let originalBlock: number | undefined
  const { router, outcomes, sent, submit, advance } = follower(async () => originalBlock)
  router.setLeader('leader', 1)
  await submit('copy')
  const { term, session, first } = sent.at(-1)!
  const rejections = [{ number: first, code: 'ORDER_DUPLICATE_TRANSACTION', message: '' }]
  router.handleAck('leader', { kind: 'forward-ack', term, session, upTo: first, resend: false, firstRejection: 0, rejections })
  await advance(1_000)
  await advance(1_000)
  expect(outcomes).toEqual([])
  originalBlock = 7
  await advance(1_000)
  expect(outcomes).toEqual(['copy in block 7'])
})
