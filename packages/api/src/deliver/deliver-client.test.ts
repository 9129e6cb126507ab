import { expect, it } from 'vitest'
import { sleep } from '../concurrency/sleep.ts'
import { manualClock } from '../environment/clock.ts'
import { seededRandom } from '../environment/random.ts'
import { silentLogger } from '../environment/silent-logger.ts'
import { Block } from '../model/block.ts'
import type { DeliverEndpoint } from '../ports/dissemination.ts'
import { DeliverClient } from './deliver-client.ts'

/** Runs pending promise callbacks. */
const settle = (): Promise<void> => new Promise((resolve) => setImmediate(resolve))

/** Creates a client for an idle channel whose only orderer is either up or refusing connections. */
function setUp() {
  const clock = manualClock()
  const warnings: string[] = []
  const orderer = { isUp: true, reset: () => {} }
  const endpoint: DeliverEndpoint = {
    name: 'orderer0',
    async *deliver(_from, signal) {
      if (!orderer.isUp) throw new Error('connection refused')
      await new Promise<void>((resolve, reject) => {
        signal.addEventListener('abort', () => resolve(), { once: true })
        orderer.reset = () => reject(new Error('connection reset'))
      })
    },
  }
  const client = new DeliverClient({
    sink: { height: 5, receive: () => Promise.reject(new Error('no block comes')) },
    source: { orderers: () => [endpoint] },
    clock,
    random: seededRandom(1),
    logger: { ...silentLogger, warn: (_, message) => void warnings.push(message) },
    backoff: { min: 50, max: 1_000 },
  })
  const pass = async (seconds: number): Promise<void> => {
    for (let i = 0; i < seconds * 10; i++) {
      clock.advance(100)
      await settle()
    }
  }
  return { client, orderer, pass, warnings }
}

it('does not count an idle stream after a short outage as failing', async () => {
  const { client, orderer, pass } = setUp()
  client.start()
  await pass(60)
  expect(client.failingForMs).toBe(0)
  orderer.isUp = false
  orderer.reset()
  await pass(3)
  orderer.isUp = true
  await pass(60)
  expect(client.orderer).toBe('orderer0')
  expect(client.failingForMs).toBeLessThanOrEqual(3_000)
  await client.stop()
})

it('measures failures from the first one after the last healthy stream', async () => {
  const { client, orderer, pass } = setUp()
  orderer.isUp = false
  client.start()
  await pass(20)
  expect(client.failingForMs).toBeGreaterThan(18_000)
  orderer.isUp = true
  await pass(60)
  orderer.isUp = false
  orderer.reset()
  await pass(4)
  expect(client.failingForMs).toBeGreaterThan(2_000)
  expect(client.failingForMs).toBeLessThanOrEqual(4_000)
  await client.stop()
})

it('fails over from a hung orderer once the next block is known to exist', async () => {
  const clock = manualClock()
  const asked: string[] = []
  const endpoint = (name: string): DeliverEndpoint => ({
    name,
    async *deliver(from, signal) {
      asked.push(name)
      yield Block.create(from, new Uint8Array(32), [Uint8Array.of(1)])
      await new Promise<void>((resolve) => signal.addEventListener('abort', () => resolve(), { once: true }))
    },
  })
  const source = { orderers: () => [endpoint('one'), endpoint('two')], ordered: 5 }
  const client = new DeliverClient({
    sink: { height: 5, receive: async () => 'known' },
    source,
    clock,
    random: seededRandom(1),
    logger: silentLogger,
    backoff: { min: 50, max: 1_000 },
  })
  const pass = async (seconds: number): Promise<void> => {
    for (let i = 0; i < seconds * 10; i++) {
      clock.advance(100)
      await settle()
    }
  }
  client.start()
  await pass(60)
  expect(asked).toHaveLength(1)
  source.ordered = 6
  await pass(3)
  expect(new Set(asked).size).toBe(2)
  await client.stop()
})

it('warns once when no orderer delivers blocks', async () => {
  const { client, orderer, pass, warnings } = setUp()
  orderer.isUp = false
  client.start()
  await pass(20)
  expect(warnings).toEqual([])
  await pass(60)
  expect(warnings).toEqual(['no orderer is delivering blocks to this peer; its ledger is not advancing'])
  await client.stop()
})

it('starts at the last held block, to detect an orderer that was restored from a backup', async () => {
  const clock = manualClock()
  const warnings: object[] = []
  const taken: number[] = []
  const asked: number[] = []
  let has: Block[] = []
  const client = new DeliverClient({
    sink: {
      height: 5,
      receive: async ({ number }) => {
        taken.push(number)
        return 'disconnect'
      },
    },
    source: {
      orderers: () => [
        {
          name: 'orderer0',
          async *deliver(from, signal) {
            asked.push(from)
            yield* has
            await new Promise<void>((resolve) => signal.addEventListener('abort', () => resolve(), { once: true }))
          },
        },
      ],
    },
    clock,
    random: seededRandom(1),
    logger: { ...silentLogger, warn: (fields) => void warnings.push(fields) },
    backoff: { min: 50, max: 1_000 },
  })
  client.start()
  await settle()
  clock.advance(9_000)
  await settle()
  expect([asked, warnings]).toEqual([[4], []])
  clock.advance(2_000)
  await settle()
  expect(warnings).toEqual([{ orderer: 'orderer0', block: 4 }])
  await client.stop()
  has = [Block.create(4, new Uint8Array(32), [Uint8Array.of(1)])]
  client.start()
  await settle()
  expect(taken).toEqual([4])
  await client.stop()
})

it('adapts the stall timeout to large blocks on a slow link', async () => {
  const clock = manualClock()
  let asked = 0
  const slow = (name: string): DeliverEndpoint => ({
    name,
    async *deliver(from, signal) {
      asked++
      for (let number = from; !signal.aborted; number++) {
        await sleep(clock, number < 20 ? 5_000 : 1e9, signal)
        if (!signal.aborted) yield Block.create(number, new Uint8Array(32), [Uint8Array.of(1)])
      }
    },
  })
  const sink = {
    height: 5,
    receive: async ({ number }: Block) => {
      if (number < sink.height) return 'known' as const
      sink.height++
      return 'accepted' as const
    },
  }
  const client = new DeliverClient({
    sink,
    source: { orderers: () => [slow('one'), slow('two')], ordered: 20 },
    clock,
    random: seededRandom(1),
    logger: silentLogger,
    backoff: { min: 50, max: 1_000 },
  })
  client.start()
  for (let i = 0; i < 1_500; i++) {
    clock.advance(100)
    await settle()
  }
  await client.stop()
  // No more streams are abandoned once the timeout has adapted to the link.
  expect([sink.height, asked]).toEqual([20, 4])
})
