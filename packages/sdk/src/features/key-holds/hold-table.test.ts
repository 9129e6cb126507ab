import { ManualClock } from '@heddle/api/internal/environment/clock'
import { seededRandom } from '@heddle/api/utilities'
import { describe, expect, it } from 'vitest'
import type { Footprint } from './footprint.ts'
import { HoldTable, type KeyClaim } from './hold-table.ts'
import { MAX_CLAIM_BYTES } from './limits.ts'

const LEASE_MS = 1_000
const PAYLOAD = Uint8Array.of(1)
const update = (...keys: string[]): Partial<Footprint> => ({ reads: keys, writes: keys })
const whole = (part: Partial<Footprint>): Footprint => ({ reads: [], writes: [], ranges: [], ...part })
const EVERYTHING = { ranges: [['', '~']] } as const
const states = (...claims: KeyClaim[]) => claims.map(({ state }) => state)

function setup(maxWaiters = 1_000) {
  const clock = new ManualClock()
  const contended: string[] = []
  const table = new HoldTable({ clock, maxWaiters, leaseMs: LEASE_MS, onContended: (key) => contended.push(key) })
  const all: KeyClaim[] = []
  return {
    table,
    all,
    contended,
    claim(footprint: Partial<Footprint>, id = 'alice', bytes = 0): KeyClaim {
      const claim = table.open(`tx${all.length}`, { mspId: 'Org1MSP', id })!
      all.push(claim)
      void table.acquire(claim, whole(footprint), bytes)
      return claim
    },
    commit: (...claims: KeyClaim[]) => table.end(claims, 'committed'),
    /** Gives each holder its transaction while the time passes. */
    pass(milliseconds: number) {
      for (let passed = 0; passed < milliseconds; passed += 10) {
        for (const each of all) table.endorsed(each, PAYLOAD)
        clock.advance(10)
      }
    },
  }
}

it.each<[Partial<Footprint>, Partial<Footprint>, string]>([
  [{ reads: ['k'] }, { reads: ['k'] }, 'endorsing'],
  [{ writes: ['k'] }, { writes: ['k'] }, 'endorsing'],
  [{ writes: ['k'] }, { reads: ['k'] }, 'waiting'],
  [{ writes: ['a'] }, { ranges: [['a', 'k']] }, 'waiting'],
  [{ writes: ['k'] }, { ranges: [['a', 'k']] }, 'endorsing'],
  [{ writes: ['a\uffff'] }, { ranges: [['a', 'a\u{10ffff}']] }, 'waiting'],
])('of %j and %j, the later one is %s', (a, b, state) => {
  for (const [first, second] of [
    [a, b],
    [b, a],
  ]) {
    const { claim } = setup()
    expect(states(claim(first!), claim(second!))).toEqual(['endorsing', state])
  }
})

describe('turns', () => {
  it('go to the waiters of one client in order, and each wait counts once for its key', () => {
    const { claim, commit, contended } = setup()
    for (const each of Array.from({ length: 5 }, () => claim(update('k')))) {
      expect(each.state).toBe('endorsing')
      commit(each)
    }
    expect(contended).toEqual(['k', 'k', 'k', 'k'])
  })

  it("reach a client soon, however long another one's queue is", () => {
    const { claim, commit } = setup()
    const queue = Array.from({ length: 100 }, () => claim(update('k')))
    const other = claim(update('k'), 'bob')
    for (const each of queue.slice(0, 2)) commit(each)
    expect(other.state).toBe('endorsing')
  })

  it('pass a waiter on its other keys, until it has outlasted its older rivals', () => {
    const { claim, commit } = setup()
    const [first, both, passing] = [claim(update('a')), claim(update('a', 'b')), claim(update('b'))]
    expect(passing.state).toBe('endorsing')
    commit(first)
    const late = claim(update('a'))
    commit(passing)
    expect(states(both, late)).toEqual(['endorsing', 'waiting'])
  })

  it.each([0, 1, 2, 3, 4, 5, 6, 7])('never overlap, deadlock or starve under a steady random load: seed %i', (seed) => {
    const { claim, table } = setup()
    const random = seededRandom(seed)
    const below = (limit: number): number => Math.floor(random.float() * limit)
    const keys = () => Array.from({ length: below(4) }, () => `${below(10)}`)
    const footprint = () => whole({ reads: keys(), writes: keys(), ranges: below(8) === 0 ? [[`${below(5)}`, '8']] : [] })
    const invalidates = ({ footprint: a }: KeyClaim, { footprint: b }: KeyClaim) =>
      a.writes.some((key) => b.reads.includes(key) || b.ranges.some(([start, end]) => start <= key && key < end))
    const open = new Map<KeyClaim, number>()
    for (let step = 0; step < 1_500; step++) {
      while (open.size < 20) open.set(claim(footprint(), `client${below(3)}`), step)
      const holders = [...open.keys()].filter(({ state }) => state === 'endorsing')
      expect(holders.some((a) => holders.some((b) => a !== b && invalidates(a, b)))).toBe(false)
      expect([holders.length > 0, table.size, step - Math.min(...open.values()) < 200]).toEqual([true, 20, true])
      const chosen = below(50) === 0 ? [...open.keys()][below(20)]! : holders[below(holders.length)]!
      if (chosen.state === 'endorsing' && below(5) === 0) void table.acquire(chosen, footprint(), 0)
      else if (open.delete(chosen)) table.end([chosen], 'withdrawn')
    }
  })
})

describe('a client that never submits', () => {
  it('delays another for one lease, and then not at all, but its submitted writes still count', () => {
    const { claim, commit, pass, table, contended } = setup()
    for (let i = 0; i < 100; i++) claim(update('k'), 'mallory')
    const honest = claim(update('k'))
    pass(LEASE_MS)
    expect([honest.state, contended]).toEqual(['endorsing', []])
    commit(honest)
    const submitted = claim(update('x'), 'mallory')
    pass(10)
    table.submitted(submitted.id, PAYLOAD)
    expect(states(claim(update('k')), claim(update('x')))).toEqual(['endorsing', 'waiting'])
    pass(60_000)
    expect(table.size).toBe(0)
    expect(states(claim(update('k'), 'mallory'), claim(update('k')))).toEqual(['endorsing', 'waiting'])
  })

  it.each([
    ['with many identities', (i: number) => `mallory${i}`, 'endorsing', 2],
    ['with the same identity', () => 'alice', 'withdrawn', 3],
  ])('delays another for a few leases %s', (_, identity, state, leases) => {
    const { claim, pass } = setup()
    for (let i = 0; i < 100; i++) claim(update('k'), identity(i))
    const honest = claim(update('k'))
    pass(leases * LEASE_MS)
    expect(honest.state).toBe(state)
  })

  it('does not make its own later transactions conflict after a few dry runs', () => {
    const { claim, commit, pass } = setup()
    const queue = Array.from({ length: 20 }, () => claim(update('k')))
    pass(2.1 * LEASE_MS)
    for (const each of queue.slice(3)) {
      expect(each.state).toBe('endorsing')
      commit(each)
    }
  })

  it('cannot extend its lease with another payload', () => {
    const { claim, pass, table } = setup()
    const held = claim(update('k'))
    pass(10)
    expect(table.submitted(held.id, Uint8Array.of(2))).toBeUndefined()
    pass(LEASE_MS)
    expect(held.state).toBe('abandoned')
  })
})

it.each([
  ['reads everything', EVERYTHING, 100, 0.1],
  ['is much slower than the others', update('k'), 430, 0.15],
  ['reads one key slowly', { reads: ['k'] }, 90, 0.15],
  ['submits just before its lease ends', update('k'), 900, 0.15],
])('a client that %s delays others for a small share of the time', (_, footprint, milliseconds, share) => {
  const { claim, commit, pass } = setup()
  let delayed = 0
  for (let i = 0; i < 200; i++) {
    const [greedy, honest] = [claim(footprint, 'mallory'), claim(update('k'))]
    if (honest.state === 'waiting') delayed++
    else commit(honest)
    pass(milliseconds)
    commit(greedy)
    commit(honest)
  }
  expect(delayed).toBeGreaterThan(0)
  expect(delayed / 200).toBeLessThan(share)
})

it('withdraws claims beyond the limits of waiters, memory and work, but not those of another client', () => {
  const { claim, table } = setup(2)
  expect(states(...[0, 1, 2, 3].map(() => claim(update('k'))))).toEqual(['endorsing', 'waiting', 'waiting', 'withdrawn'])
  expect(claim(update('k'), 'bob').state).toBe('waiting')
  expect(claim(update('large'), 'alice', MAX_CLAIM_BYTES).state).toBe('withdrawn')
  claim({ writes: Array.from({ length: 1_000 }, (_, i) => `w${i}`) })
  expect(claim({ ranges: Array(1_000).fill(['a', 'b']) }).state).toBe('withdrawn')
  table.clear()
  expect(table.size).toBe(0)
})

it('lets a client work most of the time while ever new identities abandon holds on its key', () => {
  const { claim, commit, pass } = setup()
  let [hostile, honest] = [claim(update('k'), 'mallory'), claim(update('k'))]
  let commits = 0
  for (let step = 0; step < 600; step++) {
    if (hostile.state === 'abandoned') hostile = claim(update('k'), `mallory${step}`)
    pass(LEASE_MS / 10)
    if (honest.state === 'waiting') continue
    commit(honest)
    commits++
    honest = claim(update('k'))
  }
  expect(commits).toBeGreaterThan(450)
})

it.each([
  [10, 'endorsing'],
  [4_000, 'withdrawn'],
])('charges comparisons and memory by the length of keys: with %i characters, a claim is %s', (length, state) => {
  const keys = (name: string, count: number) => Array.from({ length: count }, (_, i) => `${'k'.repeat(length)}${name}${i}`)
  const compared = setup()
  compared.claim({ writes: keys('z', 100) })
  expect(compared.claim({ ranges: keys('a', 100).map((key) => [key, `${key}0`]) }).state).toBe(state)
  const stored = setup()
  expect(Array.from({ length: 5 }, () => stored.claim({ reads: keys('r', 2_000) })).at(-1)!.state).toBe(state)
})
