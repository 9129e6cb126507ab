import { createNetwork, defineChaincode, EndorseError, type HeddleError, manualClock, type Network } from '@heddle/sdk'
import { afterEach, expect, it } from 'vitest'

/** A peer reserves 40% of its concurrent endorsements for transactions from its own process. */
const limits = { concurrentEndorsements: 100 }
const LOCAL_SLOTS = 40
const MANY = 1_000

let network: Network
/** The first argument of each chaincode call, in execution order. */
let started: string[]
let onBegun: () => void

const chaincode = defineChaincode({
  async put(stub, key) {
    started.push(key)
    onBegun()
    await stub.putState(key, Buffer.from('v'))
  },
  get: (stub, key) => stub.getState(key),
  hang(_stub, key) {
    started.push(key)
    onBegun()
    return new Promise<never>(() => {})
  },
})

async function start(options: Partial<Parameters<typeof createNetwork>[0]> = {}) {
  started = []
  onBegun = () => {}
  network = await createNetwork({
    organizations: ['Org1'],
    chaincodes: { many: { chaincode } },
    limits,
    debug: false,
    ...options,
  })
  return network.gateway('Org1').contract('many')
}

/** Timeouts for calls that must succeed even on a slow machine. */
const longTimeouts = { timeouts: { evaluate: 300_000, endorse: 300_000, submit: 300_000, commitStatus: 300_000 } }

afterEach(() => network.stop())

const keys = Array.from({ length: MANY }, (_, index) => `k${index}`)
const codes = (outcomes: readonly PromiseSettledResult<unknown>[]) =>
  outcomes.map((outcome) => (outcome.status === 'fulfilled' ? 'ok' : (outcome.reason as HeddleError).code))

it('commits a burst of transactions, finishing the first long before starting the last', async () => {
  await start()
  const contract = network.gateway('Org1', longTimeouts).contract('many')
  let ended = 0
  let endedBeforeLast = 0
  onBegun = () => {
    if (started.length === MANY) endedBeforeLast = ended
  }
  await Promise.all(keys.map((key) => contract.submit('put', key).then(() => ended++)))
  // Signing workers may finish out of order.
  expect(started.toSorted()).toEqual(keys.toSorted())
  expect(endedBeforeLast).toBeGreaterThan(MANY - 3 * LOCAL_SLOTS)
})

it('queues evaluations and individual steps too, across all gateways', async () => {
  await start()
  const contract = () => network.gateway('Org1', longTimeouts).contract('many')
  const transactions = await Promise.all(keys.map((key) => contract().newProposal('put', key).endorse()))
  const commits = await Promise.all(transactions.map((transaction) => transaction.submit()))
  for (const { successful } of await Promise.all(commits.map((commit) => commit.getStatus()))) expect(successful).toBe(true)
  const values = await Promise.all(keys.map((key) => contract().evaluate('get', key)))
  expect(values.filter((value) => Buffer.from(value).toString() === 'v')).toHaveLength(MANY)
})

it('times out queued calls as early as running ones when the peer does not respond', async () => {
  const clock = manualClock()
  const contract = await start({ clock })
  const full = Promise.withResolvers<void>()
  onBegun = () => {
    if (started.length === LOCAL_SLOTS) full.resolve()
  }
  const outcomes = Promise.allSettled(keys.map((key) => contract.submit('hang', key)))
  await full.promise
  clock.advance(15_000)
  expect(new Set(codes(await outcomes))).toEqual(new Set(['ENDORSE_TIMEOUT']))
  expect(started).toHaveLength(LOCAL_SLOTS)
})

it('removes an aborted call from the queue, and starts no queued call after a revert', async () => {
  const contract = await start()
  const before = network.snapshot()
  const abort = new AbortController()
  const given = contract.submit('put', 'first')
  const submitted = keys.map((key) => contract.submit('put', key))
  const aborted = contract.submit('put', 'aborted', { signal: abort.signal })
  abort.abort(new Error('enough'))
  await expect(aborted).rejects.toThrow(EndorseError)
  await given
  const outcomes = Promise.allSettled(submitted)
  await network.revert(before)
  expect(codes(await outcomes).at(-1)).toBe('GATEWAY_REVERTED')
  expect(started).not.toContain('aborted')
  expect(started).not.toContain(keys.at(-1))
  await contract.submit('put', 'after')
})
