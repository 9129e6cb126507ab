import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest'
import { FairScheduler } from './fair-scheduler.ts'
import { BYTES_PER_COST, IDENTITY_QUOTA, MAX_ANTICIPATION_MS, ORGANIZATION_QUOTA } from './limits.ts'

beforeEach(() => void vi.useFakeTimers({ toFake: ['setImmediate', 'setTimeout', 'clearTimeout'] }))
afterEach(() => void vi.useRealTimers())

/** A scheduler on an event loop whose busy and idle time the test decides. The first letter of a name is the organization, or ? for none. */
function setUp() {
  const time = { now: 0, idle: 0 }
  const scheduler = new FairScheduler({ now: () => time.now, idleTime: () => time.idle })
  const started: string[] = []
  return {
    send(name: string, count = 1, bytes = 0): void {
      for (let i = 0; i < count; i++)
        scheduler.run({ mspId: name[0]!.replace('?', ''), id: name }, bytes, () => void started.push(name))
    },
    pass(busy: number, idle = 0): void {
      time.now += busy + idle
      time.idle += idle
      vi.advanceTimersByTime(2)
    },
    count: (prefix: string): number => started.filter((name) => name.startsWith(prefix)).length,
  }
}

describe('FairScheduler', () => {
  it('holds back nothing while there is one caller', () => {
    const { send, pass, count } = setUp()
    send('A1', 1000)
    expect(count('A')).toBe(0)
    pass(0)
    expect(count('A')).toBe(1000)
  })

  it("starts no more of an organization's requests than its quota until the loop has worked them off", () => {
    const { send, pass, count } = setUp()
    for (let i = 0; i < 1000; i++) send(`A${i}`)
    send('B1', 5)
    pass(0)
    pass(30)
    expect([count('A'), count('B')]).toEqual([ORGANIZATION_QUOTA, 5])
    pass(0, MAX_ANTICIPATION_MS)
    expect(count('A')).toBe(2 * ORGANIZATION_QUOTA)
  })

  it.each(['B1', 'A2'])('leaves the loop to %s, which waits for each response, for as long as a flood took', (other) => {
    const { send, pass, count } = setUp()
    send('A1', 1000)
    send(other)
    pass(0)
    pass(19, 1)
    for (let elapsed = 1; elapsed < 20; elapsed++) {
      send(other)
      pass(0.5, 0.5)
    }
    expect([count('A1'), count(other)]).toEqual([IDENTITY_QUOTA, 20])
    pass(1)
    expect(count('A1')).toBe(2 * IDENTITY_QUOTA)
  })

  it('does not make a small anonymous request wait for the rounds that large ones have used up', () => {
    const { send, pass, count } = setUp()
    for (let i = 0; i < 10; i++) send(`?large${i}`, 1, 8 << 20)
    pass(0)
    send('?small')
    pass(0)
    expect([count('?large'), count('?small')]).toEqual([1, 1])
  })

  it('makes a caller sit out the rounds that a large request has used up', () => {
    const { send, pass, count } = setUp()
    send('A1', 2, (3 * IDENTITY_QUOTA - 1) * BYTES_PER_COST)
    send('B1')
    pass(0)
    const counts = [1, 2, 3].map(() => {
      pass(0, MAX_ANTICIPATION_MS)
      return count('A')
    })
    expect(counts).toEqual([1, 1, 2])
  })
})
