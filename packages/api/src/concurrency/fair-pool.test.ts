import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { FairPool, type Lease } from './fair-pool.ts'
import { anonymous, FairQueue, type Tenant } from './fair-queue.ts'

const tenant = (name: string): Tenant => ({ mspId: name[0]!, id: name })

/** Takes slots for as long as the pool grants them. */
function fill(pool: FairPool, next: (i: number) => Tenant): Lease[] {
  const leases: Lease[] = []
  for (let lease = pool.take(next(0)); lease !== undefined; lease = pool.take(next(leases.length))) leases.push(lease)
  return leases
}

describe('FairPool', () => {
  it('gives a lone tenant the whole limit, and another organization its share on top', () => {
    const pool = new FairPool(100)
    expect(fill(pool, () => tenant('A1'))).toHaveLength(100)
    expect(fill(pool, () => tenant('B1'))).toHaveLength(50)
    expect(pool.take(tenant('A1'))).toBeUndefined()
  })

  it("keeps an organization's share whatever the number of identities and anonymous connections", () => {
    const pool = new FairPool(120)
    expect(fill(pool, (i) => tenant(`A${i}`))).toHaveLength(180)
    expect(fill(pool, (i) => anonymous(`${i}`))).toHaveLength(60)
    expect(fill(pool, () => tenant('B1'))).toHaveLength(40)
  })

  it('admits another identity of an organization that has filled the pool', () => {
    const pool = new FairPool(100)
    fill(pool, () => tenant('A1'))
    expect(fill(pool, () => tenant('A2'))).toHaveLength(50)
  })

  it('admits one lease larger than the limit for each organization', () => {
    const pool = new FairPool(100)
    expect(['A1', 'A1', 'A2', 'B1'].map((name) => pool.take(tenant(name), 500) !== undefined)).toEqual([true, false, false, true])
  })

  it('grants waiters in turn, and forgets one that aborts', async () => {
    const pool = new FairPool(1)
    const first = pool.take(tenant('A1'))!
    const gone = new AbortController()
    const aborted = pool.acquire(tenant('C1'), 1, gone.signal)
    const order: string[] = []
    const waiting = ['A1', 'A1', 'A2', 'B1'].map(async (name) => {
      const lease = await pool.acquire(tenant(name))
      order.push(name)
      lease.release()
    })
    gone.abort(new Error('gone'))
    await expect(aborted).rejects.toThrow('gone')
    first.release()
    await Promise.all(waiting)
    expect(order).toEqual(['A1', 'B1', 'A2', 'A1'])
    expect(pool.used).toBe(0)
  })

  it('names the largest identity of the largest organization, not the largest identity', () => {
    const pool = new FairPool<string>(10)
    for (const [name, weight] of Object.entries({ A1: 3, A2: 4, B1: 6 })) pool.add(tenant(name), weight, name)
    expect(pool.largest().map(({ holder }) => holder)).toEqual(['A2'])
  })

  it('stays within its bound, and is empty once every lease is released', () => {
    const step = fc.tuple(
      fc.constantFrom('A', 'B', 'C'),
      fc.nat(30),
      fc.integer({ min: 1, max: 20 }),
      fc.option(fc.nat(), { freq: 2 }),
    )
    fc.assert(
      fc.property(fc.array(step, { size: 'large' }), (steps) => {
        const pool = new FairPool(100)
        const leases: (Lease | undefined)[] = []
        for (const [mspId, id, weight, release] of steps) {
          leases.push(pool.take({ mspId, id: `${id}` }, weight))
          if (release !== null) leases[release % leases.length]?.release()
          expect(pool.used).toBeLessThanOrEqual(100 * (1.5 + Math.log(3)) + 3 * 20)
        }
        for (const lease of leases) lease?.release()
        for (const lease of leases) lease?.resize(5)
        expect([pool.used, pool.largest()]).toEqual([0, []])
      }),
    )
  })
})

it('FairQueue passes over an identity that is not ready, and keeps its items in order', () => {
  const queue = new FairQueue<string>()
  for (const item of ['A1 first', 'A1 second', 'B1 first']) queue.push(tenant(item.slice(0, 2)), item)
  expect(queue.shift((item) => item !== 'A1 first')).toBe('B1 first')
  expect(queue.shift((item) => item !== 'A1 first')).toBeUndefined()
  expect([queue.shift(() => true), queue.shift(() => true), queue.size]).toEqual(['A1 first', 'A1 second', 0])
})
