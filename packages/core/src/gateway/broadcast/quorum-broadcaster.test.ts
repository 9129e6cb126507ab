import type { HeddleError } from '@heddle/api'
import { bftQuorum } from '@heddle/api/internal/channel/consenters'
import { EnvelopeView } from '@heddle/api/ledger'
import { OrderError } from '@heddle/api/ordering-service'
import { TransportError } from '@heddle/api/transport'
import { manualClock } from '@heddle/api/utilities'
import { describe, expect, it } from 'vitest'
import type { BroadcastEndpoint } from './broadcast-endpoint.ts'
import { LAST_ANSWERS_TIMEOUT_MS, MAX_UNANSWERED_BYTES } from './limits.ts'
import { QuorumBroadcaster } from './quorum-broadcaster.ts'

const settle = (): Promise<void> => new Promise((resolve) => setImmediate(resolve))
const envelope = new EnvelopeView(new Uint8Array(0))

const ERRORS = {
  forbidden: new OrderError('ORDER_FORBIDDEN', 'not a writer'),
  expired: new OrderError('ORDER_IDENTITY_EXPIRED', 'expired'),
  late: new OrderError('ORDER_DEADLINE_PASSED', 'late'),
  outdated: new OrderError('ORDER_FORBIDDEN', 'unknown organization', { configSequence: 2 }),
  maintenance: new OrderError('ORDER_MAINTENANCE', 'in maintenance'),
  overloaded: new OrderError('ORDERER_OVERLOADED', 'busy'),
  down: new TransportError('TRANSPORT_UNREACHABLE', 'down'),
  lost: new TransportError('TRANSPORT_CLOSED', 'closed'),
}

/** A block number, an error, or no answer at all. */
type Answer = number | keyof typeof ERRORS | 'silent'

function orderer(node: string, answer: Answer): BroadcastEndpoint {
  const broadcast = async () => {
    if (answer === 'silent') return new Promise<never>(() => {})
    if (typeof answer === 'number') return { blockNumber: answer }
    throw ERRORS[answer]
  }
  return { node, mspId: 'OrdererMSP', alive: true, broadcast }
}

function setUp(consenters: readonly BroadcastEndpoint[], followers: readonly BroadcastEndpoint[] = []) {
  const clock = manualClock()
  const names = new Set(consenters.map(({ node }) => node))
  const endpoint = new QuorumBroadcaster(clock).endpoint({
    orderers: [...followers, ...consenters],
    consenters: { names, ...bftQuorum(names.size) },
    configSequence: 3,
  })
  return { clock, endpoint }
}

/** Returns the block number or error code, with the suffix ` late` if it took the timeout. */
async function outcomeOf(answers: readonly Answer[], followers: readonly Answer[] = []): Promise<string> {
  const { clock, endpoint } = setUp(
    answers.map((answer, i) => orderer(`orderer${i}`, answer)),
    followers.map((answer, i) => orderer(`follower${i}`, answer)),
  )
  let outcome: string | undefined
  endpoint.broadcast(envelope).then(
    ({ blockNumber }) => (outcome = `${blockNumber}`),
    ({ code }: HeddleError) => (outcome = code),
  )
  await settle()
  if (outcome !== undefined) return outcome
  clock.advance(LAST_ANSWERS_TIMEOUT_MS)
  await settle()
  return outcome === undefined ? 'pending' : `${outcome} late`
}

describe('a broadcast to the consenters of a BFT channel', () => {
  it.each<[Answer[], string]>([
    [[999, 7, 7, 7], '7'],
    [['forbidden', 7, 7, 'silent'], '7'],
    [[999, 999, 7, 7, 7, 'silent', 'silent'], '7'],
    [[999, 'silent', 'silent', 'silent'], 'pending'],
    [['forbidden', 'expired', 'silent', 'silent'], 'pending'],
    [[999, 'forbidden', 'forbidden', 'forbidden'], 'ORDER_FORBIDDEN'],
    [['expired', 'forbidden', 'forbidden', 'silent'], 'ORDER_FORBIDDEN'],
    [['down', 'down', 'forbidden', 'forbidden'], 'ORDER_FORBIDDEN'],
    [['late', 'late', 'late', 'late'], 'ORDER_DEADLINE_PASSED'],
    [['late', 'late', 'late', 'down'], 'ORDER_DEADLINE_PASSED'],
    [['late', 'late', 'late', 7], 'ORDER_OUTCOME_UNKNOWN'],
    [['late', 'late', 'late', 'silent'], 'ORDER_OUTCOME_UNKNOWN late'],
    [[999, 'maintenance', 'maintenance', 'maintenance'], 'ORDER_MAINTENANCE'],
    [['forbidden', 'maintenance', 'maintenance', 'silent'], 'ORDER_MAINTENANCE'],
    [['forbidden', 'overloaded', 'down', 'overloaded'], 'ORDER_UNAVAILABLE'],
    [['outdated', 'outdated', 'outdated', 'down'], 'ORDER_UNAVAILABLE'],
    [['down', 'down', 'down', 'down'], 'TRANSPORT_UNREACHABLE'],
    [['down', 'down', 'lost', 'silent'], 'TRANSPORT_CLOSED late'],
    [['down', 'down', 'down', 'overloaded'], 'ORDER_UNAVAILABLE'],
    [[7, 'down', 'down', 'down'], 'ORDER_OUTCOME_UNKNOWN'],
    [[7, 'overloaded', 'overloaded', 'overloaded'], 'ORDER_OUTCOME_UNKNOWN'],
    [[7, 999, 'down', 'down'], 'ORDER_OUTCOME_UNKNOWN'],
    [['forbidden', 'forbidden', 'lost', 'down'], 'ORDER_OUTCOME_UNKNOWN'],
    [['overloaded', 'overloaded', 'overloaded', 'silent'], 'ORDER_OUTCOME_UNKNOWN late'],
    [['forbidden', 'forbidden', 'forbidden', 'down', 'silent'], 'ORDER_OUTCOME_UNKNOWN late'],
  ])('reports %j as %s', async (answers, expected) => {
    expect(await outcomeOf(answers)).toBe(expected)
  })

  it('does not call a consenter silent for which it has not waited', async () => {
    const answers = ['maintenance', 'maintenance', 'maintenance', 'silent'] as const
    const { endpoint } = setUp(answers.map((answer, i) => orderer(`orderer${i}`, answer)))
    await expect(endpoint.broadcast(envelope)).rejects.toMatchObject({ message: expect.not.stringContaining('orderer3') })
  })

  it('does not report an outage on the word of one consenter', async () => {
    const clock = manualClock()
    const consenters = { names: new Set(['liar', 'a', 'b', 'c']), ...bftQuorum(4) }
    // The others are skipped, as when they owe too many answers.
    const endpoint = new QuorumBroadcaster(clock).endpoint({ orderers: [orderer('liar', 'down')], consenters, configSequence: 0 })
    await expect(endpoint.broadcast(envelope)).rejects.toMatchObject({ code: 'ORDER_UNAVAILABLE' })
  })

  it('does not count orderers that are not consenters', async () => {
    expect(await outcomeOf([999, 7, 7, 7], [999, 999])).toBe('7')
  })

  it('stops sending to a consenter that owes too many answers, until it gives them', async () => {
    const owed: (() => void)[] = []
    const silent: BroadcastEndpoint = {
      ...orderer('silent', 7),
      broadcast: () => new Promise((resolve) => owed.push(() => resolve({ blockNumber: 7 }))),
    }
    const { endpoint } = setUp([silent, orderer('a', 7), orderer('b', 7), orderer('c', 7)])
    const large = new EnvelopeView(new Uint8Array(MAX_UNANSWERED_BYTES / 4))
    for (let i = 0; i < 10; i++) await endpoint.broadcast(large)
    expect(owed).toHaveLength(4)
    owed[0]!()
    await settle()
    await endpoint.broadcast(large)
    expect(owed).toHaveLength(5)
  })
})
