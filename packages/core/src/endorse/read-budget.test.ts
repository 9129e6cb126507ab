import { yieldToEventLoop } from '@heddle/api/internal/concurrency/yield'
import { defaultSimulationLimits, MAX_CONCURRENT_READS, type SimulationLimits } from '@heddle/api/internal/endorsement/limits'
import { KVMetadataWrite, SignaturePolicyEnvelope } from '@heddle/api/model'
import type { StateSnapshot, VersionedValue } from '@heddle/api/state-db'
import { StateError } from '@heddle/api/state-db'
import { defineChaincode } from '@heddle/chaincode-node/internal/shim/chaincode'
import { MemoryStateDB } from '@heddle/storage/internal/state-db/memory/memory-state-db'
import { describe, expect, it } from 'vitest'
import { MemoryMetrics } from '../../../sdk/src/observability/metrics.ts'
import { object, testPeer } from '../../test/support/endorse/endorsement.fixture.ts'
import { ReadBudget } from './read-budget.ts'
import { TransactionSimulator } from './simulator.ts'

const version = { blockNumber: 1, txNumber: 0 }
const keys = (length: number): string[] => Array.from({ length }, (_, i) => `k${i}`)
const TOO_LARGE = { code: 'CHAINCODE_READS_TOO_LARGE', duty: 'fix-input' }

/** A simulator on a store in which every key has a value of the given size, and that counts the values that it returns. */
function endless(valueBytes: number, limits: Partial<SimulationLimits> = {}, overrides: Partial<StateSnapshot> = {}) {
  const stored = { value: new Uint8Array(valueBytes), metadata: undefined, version }
  const counts = { values: 0 }
  const one = () => ({ key: `k${counts.values++}`, ...stored })
  const range = () => ({ next: (count: number) => Array.from({ length: count }, one), close() {} })
  const snapshot = {
    height: version,
    get: one,
    getMany: (_: string, all: readonly string[]) => all.map(one),
    range,
    query: range,
    release() {},
  }
  const budget = new ReadBudget({ ...defaultSimulationLimits, ...limits }, yieldToEventLoop)
  const simulator = new TransactionSimulator({ ...snapshot, ...overrides }, { budget })
  return { simulator, counts }
}

const PAGE = { size: 100_000, bookmark: '' }
const CALLS: [string, (simulator: TransactionSimulator) => unknown][] = [
  ['a list of keys', (simulator) => simulator.getStates('cc', keys(100_000))],
  ['a page of a range', (simulator) => simulator.range('cc', '', '', PAGE).next()],
  ['a page of a query', (simulator) => simulator.query('cc', '{}', PAGE).next()],
]

describe.each(CALLS)('%s', (_name, call) => {
  it('is refused before much more than the limit has been read', async () => {
    const { simulator, counts } = endless(1 << 20)
    await expect(async () => call(simulator)).rejects.toMatchObject({
      ...TOO_LARGE,
      message: expect.stringContaining('limits.responseBytes'),
    })
    expect(counts.values).toBeLessThan(56)
    expect(() => simulator.results()).not.toThrow()
  })

  it('lets the event loop run, even on a synchronous store', async () => {
    const { simulator, counts } = endless(1)
    const readAtFirstTurn = new Promise((resolve) => setImmediate(() => resolve(counts.values)))
    await call(simulator)
    expect(counts.values).toBeGreaterThanOrEqual(100_000)
    expect(await readAtFirstTurn).toBeLessThan(3000)
  })
})

it('reading the same key again counts again, and nothing is read beyond the limit', async () => {
  const { simulator, counts } = endless(1 << 20, { maxReadBytes: 10 << 20 })
  const outcomes = await Promise.allSettled(keys(1000).map(async () => simulator.getState('cc', 'k')))
  expect(outcomes.at(-1)).toMatchObject({ reason: { ...TOO_LARGE, message: expect.stringContaining('limits.readBytes') } })
  expect(counts.values).toBe(10)
})

it('a store works on a limited number of reads at a time', async () => {
  const answer = Promise.withResolvers<VersionedValue | undefined>()
  let started = 0
  const get = () => {
    started++
    return answer.promise
  }
  const { simulator } = endless(1, {}, { get })
  const reads = Promise.all(keys(500).map(async (key) => simulator.getState('cc', key)))
  await new Promise(setImmediate)
  expect(started).toBe(MAX_CONCURRENT_READS + 1)
  answer.resolve(undefined)
  expect(await reads).toHaveLength(500)
})

it('a scan that has failed does not continue after the results that it lost', async () => {
  const { simulator } = endless(1 << 20)
  const scan = simulator.range('cc', '', '')
  await expect(async () => scan.next()).rejects.toMatchObject(TOO_LARGE)
  expect(() => scan.next()).toThrow(expect.objectContaining(TOO_LARGE))
})

describe('a chaincode that swallows an error', () => {
  it('is endorsed if its query was at fault', async () => {
    const simulator = new TransactionSimulator(new MemoryStateDB().snapshot())
    await expect(simulator.query('cc', '{').next()).rejects.toMatchObject({ code: 'QUERY_MALFORMED', duty: 'fix-input' })
    expect(() => simulator.results()).not.toThrow()
  })

  it('is not endorsed if the state or the history failed', async () => {
    const outage = new StateError('STATE_DB_UNAVAILABLE', 'down')
    const failing = { next: () => Promise.reject(outage), close() {} }
    for (const read of [
      (each: TransactionSimulator) => each.query('cc', '{}').next(),
      (each: TransactionSimulator) => each.history(failing, 1),
    ]) {
      const { simulator } = endless(1, {}, { query: () => failing })
      await expect(read(simulator)).rejects.toBe(outage)
      expect(() => simulator.results()).toThrow(outage)
    }
  })
})

it('calls to another channel share the budget, and a refusal is counted', async () => {
  const chaincode = object(
    defineChaincode({
      read: async (stub) => void (await stub.getState('large')),
      async call(stub, times) {
        for (let i = 0; i < Number(times); i++) {
          const { status, message } = await stub.invokeChaincode('cc', ['read'], 'other')
          if (status >= 400) throw new Error(message)
        }
      },
    }),
  )
  const other = testPeer()
  await other.define('cc', chaincode)
  other.put('cc', { large: 'x'.repeat(100_000) })
  const metrics = new MemoryMetrics()
  const peer = testPeer({ metrics, limits: { maxReadBytes: 1_000_000 }, otherChannels: [{ ...other.channel, name: 'other' }] })
  await peer.define('cc', chaincode)
  expect((await peer.invoke({ args: ['call', '5'] })).response?.status).toBe(200)
  expect((await peer.invoke({ args: ['call', '15'] })).response?.message).toContain('limits.readBytes')
  expect(metrics.value('heddle_endorser_refused_reads_total', { channel: 'other', code: 'CHAINCODE_READS_TOO_LARGE' })).toBe(1)
})

describe('rich queries', () => {
  it('may not stay partly read in great numbers', async () => {
    const { simulator } = endless(1)
    const scans = keys(17).map(() => simulator.query('cc', '{}'))
    await Promise.all(scans.slice(0, 16).map((scan) => scan.next()))
    await expect(scans[16]!.next()).rejects.toMatchObject({ code: 'CHAINCODE_TOO_MANY_QUERIES' })
    scans[0]!.close()
    expect((await simulator.query('cc', '{}').next()).more).toBe(true)
  })

  it('count as several if they are long', async () => {
    const { simulator } = endless(1)
    const next = () => simulator.query('cc', ' '.repeat(500_000)).next()
    await Promise.all([next(), next()])
    await expect(next()).rejects.toMatchObject({ code: 'CHAINCODE_TOO_MANY_QUERIES' })
  })

  it('may run together in any number if each ends with its first batch', async () => {
    const { simulator } = endless(1)
    const pages = await Promise.all(keys(100).map(() => simulator.query('cc', '{}', { size: 20, bookmark: '' }).next()))
    expect(pages.map(({ results }) => results.length)).toEqual(Array(100).fill(20))
  })

  it('are charged for their text', () => {
    const { simulator } = endless(1, { maxReadBytes: 1 << 20 })
    expect(() => simulator.query('cc', ' '.repeat(100_000))).toThrow(expect.objectContaining(TOO_LARGE))
  })
})

describe('the chaincode interest', () => {
  async function interestAfter(writes: number, { simulator }: ReturnType<typeof endless>) {
    for (const key of keys(writes)) simulator.putState('cc', key, Uint8Array.of(1))
    return simulator.interest(() => false)
  }
  const withPolicies = (versionOf: (key: string) => number) => {
    const identities = [{ principal: new Uint8Array(100_000) }]
    const get = (_: string, key: string): VersionedValue => {
      const value = SignaturePolicyEnvelope.encode({ version: versionOf(key), identities })
      return { value, metadata: KVMetadataWrite.encode({ entries: [{ name: 'VALIDATION_PARAMETER', value }] }), version }
    }
    return endless(0, {}, { get })
  }

  it('is charged for the current values of the written keys', async () => {
    await expect(interestAfter(300, endless(1 << 20))).rejects.toMatchObject(TOO_LARGE)
  })

  it('has each key-level policy once, and only so many different ones', async () => {
    expect(
      (
        await interestAfter(
          50,
          withPolicies(() => 0),
        )
      ).chaincodes[0]!.keyPolicies,
    ).toHaveLength(1)
    await expect(
      interestAfter(
        50,
        withPolicies((key) => Number(key.slice(1))),
      ),
    ).rejects.toThrow('key-level policies')
  })
})
