import { setImmediate as nextTurn } from 'node:timers/promises'
import fc from 'fast-check'
import { describe, expect, it, onTestFinished } from 'vitest'
import { fakeMonitor } from '../../test/support/concurrency/pressure.fixture.ts'
import { anonymous, type Tenant } from '../concurrency/fair-queue.ts'
import { CALL_BYTES, MESSAGE_BYTES } from './limits.ts'
import { RequestBudget } from './request-budget.ts'

/** A multiple of every overhead, so that the tests can count in whole units. */
const UNIT = 16 * 1024

/** The first letter of a name is the organization, or a question mark for an anonymous caller. */
const tenantOf = (name: string): Tenant => (name[0] === '?' ? anonymous(name) : { mspId: name[0]!, id: name })

function setUp(units: number) {
  const budget = new RequestBudget(units * UNIT)
  const evicted: string[] = []
  const open = (name: string, caller = { tenant: tenantOf(name) }) => {
    const reservation = budget.reserve(caller, () => evicted.push(name))
    onTestFinished(() => reservation.release())
    return reservation
  }
  const hold = (name: string, size: number) => {
    const reservation = open(name)
    reservation.resize(size * UNIT - CALL_BYTES)
    return reservation
  }
  /** Resolves once the work has started. */
  const run = async (name: string, size: number, caller = { tenant: tenantOf(name) }) => {
    const [started, work, reservation] = [Promise.withResolvers<void>(), Promise.withResolvers<void>(), open(name, caller)]
    const start = () => {
      started.resolve()
      return work.promise
    }
    reservation.inTurn(size * UNIT - CALL_BYTES - MESSAGE_BYTES, start, 0)
    await started.promise
    return { reservation, finish: work.resolve }
  }
  return { evicted, open, hold, run }
}

describe('RequestBudget', () => {
  it('evicts the largest call of the caller that holds the most, and keeps members and anonymous callers apart', () => {
    const { evicted, hold } = setUp(10)
    const calls = [hold('A1', 1), hold('A1', 3), hold('A2', 2), hold('B1', 4), hold('?1', 10), hold('C1', 1)]
    expect(calls.map(({ isReleased }) => isReleased)).toEqual([false, true, false, false, false, false])
    hold('?2', 1)
    expect(evicted).toEqual(['A1', '?1'])
  })

  it('starts no message of a call that was evicted or released', async () => {
    const { open, hold, run } = setUp(10)
    const started: string[] = []
    const [evicted, released] = [open('A1'), open('A1')]
    evicted.inTurn(7 * UNIT, () => started.push('evicted'))
    released.inTurn(0, () => started.push('released'))
    released.release()
    hold('B1', 4)
    await run('A1', 1)
    expect(started).toEqual([])
  })

  it('starts the messages of a call in order, although its caller is identified in between', async () => {
    const caller = { tenant: tenantOf('?1') }
    const reservation = setUp(100).open('stream', caller)
    const started: number[] = []
    for (const [i, bytes] of [4 * UNIT, 0, 4 * UNIT, 0].entries()) {
      if (i === 3) caller.tenant = tenantOf('A1')
      reservation.inTurn(bytes, () => started.push(i))
    }
    await expect.poll(() => started).toEqual([0, 1, 2, 3])
  })

  it('counts work that has started until it ends, and meanwhile refuses only those above their share', async () => {
    const { evicted, hold, run } = setUp(10)
    const { reservation, finish } = await run('A1', 10)
    hold('B1', 5).release()
    expect(evicted).toEqual([])
    reservation.release()
    hold('A1', 1)
    hold('B1', 6)
    expect(evicted).toEqual(['A1', 'B1'])
    finish()
    await nextTurn()
    expect(hold('A1', 10).isReleased).toBe(false)
  })

  it('evicts a call that has started but only waits', async () => {
    const { evicted, hold, run } = setUp(10)
    for (const size of [8, 2]) (await run('A1', size)).reservation.markWaiting()
    hold('A2', 5)
    expect(evicted).toEqual(['A1'])
  })

  it('ends a running call whose anonymous caller turns out to be above its share', async () => {
    const { evicted, run } = setUp(10)
    await run('A1', 8)
    const caller = { tenant: tenantOf('?1') }
    const { reservation } = await run('?1', 8, caller)
    caller.tenant = tenantOf('A1')
    reservation.resize(0)
    expect(evicted).toEqual(['?1'])
  })

  it('stays within its limit, and has all of it again when the calls have ended', () => {
    const step = fc.tuple(fc.constantFrom('A1', 'A2', 'B1', 'C1'), fc.integer({ min: 1, max: 30 }))
    fc.assert(
      fc.property(fc.array(step, { maxLength: 60, size: 'max' }), (steps) => {
        const { hold } = setUp(25)
        const calls = steps.map(([name, size]) => ({ size, call: hold(name, size) }))
        expect(calls.reduce((sum, { size, call }) => sum + (call.isReleased ? 0 : size), 0)).toBeLessThanOrEqual(25)
        for (const { call } of calls) call.release()
        expect(hold('D1', 25).isReleased).toBe(false)
      }),
    )
  })

  it('serves a modest caller while another of its organization floods it with tiny calls', () => {
    const { evicted, hold } = setUp(1_000)
    for (let i = 0; i < 5_000; i++) hold(i % 50 === 0 ? 'A2' : 'A1', 1)
    expect(evicted).not.toContain('A2')
    expect(evicted.length).toBeGreaterThan(3_950)
  })
})

describe('under pressure', () => {
  it('sheds anonymous callers first, then the members that hold the most, and never a modest caller', () => {
    const { measure } = fakeMonitor()
    const { evicted, hold } = setUp(80)
    for (const [name, size] of Object.entries({ A1: 50, B1: 20, C1: 2, '?1': 20, '?2': 2 })) hold(name, size)
    const shedAt = (memory: number): string[] => {
      measure({ memory })
      return evicted.splice(0)
    }
    expect([0, 1, 1.5, 2].map(shedAt)).toEqual([[], ['?1'], ['A1'], ['B1']])
    expect([hold('?3', 1), hold('A2', 1), hold('A1', 50)].map(({ isReleased }) => isReleased)).toEqual([false, false, true])
    measure({})
    expect(hold('A1', 50).isReleased).toBe(false)
  })

  it('sheds no member within its share because of delay', () => {
    const { measure } = fakeMonitor()
    const { evicted, hold } = setUp(80)
    measure({ delay: 2 })
    hold('A1', 80).release()
    hold('A1', 20)
    hold('A2', 20)
    hold('B1', 40).resize(0)
    hold('?1', 40)
    expect(evicted).toEqual([])
    hold('A2', 1)
    hold('?2', 1)
    expect(evicted).toEqual(['A2', '?1'])
  })
})
