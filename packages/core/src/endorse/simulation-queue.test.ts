import { ManualClock } from '@heddle/api/internal/environment/clock'
import type { Clock } from '@heddle/api/utilities'
import { describe, expect, it } from 'vitest'
import { SimulationQueue } from './simulation-queue.ts'

const RUN_MS = 10_000

interface Client {
  /** Its first letter is the organization. */
  readonly name: string
  readonly inFlight: number
  readonly costMs: number
  /** How long each call then waits without occupying the chaincode. */
  readonly waitMs?: number
}

/** Runs clients in virtual time against a chaincode that works in order of arrival. Returns the share of the time that each got. */
async function sharesOf(...clients: readonly Client[]): Promise<number[]> {
  const time = new ManualClock()
  const clock: Clock = { now: () => time.now(), monotonic: () => time.monotonic(), setTimer: time.setTimer.bind(time) }
  const queue = new SimulationQueue(clock, 64)
  const shares = clients.map(() => 0)
  let busyUntil = 0
  const call = async (client: Client): Promise<void> => {
    const turn = await queue.enter({ mspId: client.name[0]!, id: client.name })
    busyUntil = Math.max(busyUntil, time.monotonic()) + client.costMs
    time.setTimer(busyUntil - time.monotonic() + (client.waitMs ?? 0), () => {
      shares[clients.indexOf(client)]! += client.costMs / RUN_MS
      turn.release()
      void call(client)
    })
  }
  for (const client of clients) for (let i = 0; i < client.inFlight; i++) void call(client)
  while (time.monotonic() < RUN_MS) {
    // Lets the granted calls start.
    await new Promise(process.nextTick)
    time.advance(time.untilNext!)
  }
  return shares
}

describe('SimulationQueue', () => {
  const flooder = { name: 'A1', inFlight: 2000, costMs: 10 }

  it('gives a caller that is alone all the time', async () => {
    expect((await sharesOf(flooder))[0]).toBeGreaterThan(0.99)
  })

  it.each([
    ['B1', 1],
    ['B1', 32],
    ['B1', 500],
    ['A2', 1],
    ['A2', 500],
  ])('leaves %s with %d cheap calls in flight a third of the time beside a flood of costly calls', async (name, inFlight) => {
    const [flood, honest] = await sharesOf(flooder, { name, inFlight, costMs: 1 })
    expect(honest).toBeGreaterThan(1 / 3)
    expect(flood).toBeGreaterThan(1 / 3)
  })

  it('counts many identities of an organization as one caller', async () => {
    const identities = Array.from({ length: 300 }, (_, i) => ({ ...flooder, name: `A${i}`, inFlight: 1 }))
    expect((await sharesOf(...identities, { name: 'B1', inFlight: 1, costMs: 1 })).at(-1)).toBeGreaterThan(1 / 3)
  })

  it("does not pause a caller with a backlog for another's slow calls", async () => {
    const slow = [1900, 2000, 2100].map((waitMs) => ({ name: 'B1', inFlight: 1, costMs: 1, waitMs }))
    expect((await sharesOf({ name: 'A1', inFlight: 200, costMs: 1 }, ...slow))[0]).toBeGreaterThan(0.95)
  })

  it('keeps the chaincode busy when all callers have a backlog', async () => {
    const [first, second] = await sharesOf(flooder, { ...flooder, name: 'B1' })
    expect(first! + second!).toBeGreaterThan(0.95)
    expect(Math.min(first!, second!)).toBeGreaterThan(1 / 3)
  })
})
