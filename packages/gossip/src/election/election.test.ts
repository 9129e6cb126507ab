import { seededRandom } from '@heddle/api/utilities'
import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { MAX_TRANSFER_EXTENSION } from '../limits/limits.ts'
import { type Claim, Election, type ElectionEffect } from './election.ts'

const TIMES = { claimInterval: 100, leaderTimeout: 500, startupGracePeriod: 300, cooldown: 1_000 }
const election = (self: string, fixed?: 'leader' | 'follower'): Election => new Election(self, TIMES, seededRandom(self), fixed)
const claim = (peer: string, madeAt: number, resigns = false): Claim => ({ peer, madeAt, resigns })
const LEAD: ElectionEffect[] = [{ do: 'lead' }, { do: 'claim' }]

describe('a starting peer', () => {
  it('leads immediately if it is alone', () => {
    expect(election('a').start(0, true)).toEqual(LEAD)
  })

  it('otherwise waits, and leads if no claim arrives', () => {
    const a = election('a')
    expect(a.start(0, false)).toEqual([])
    expect(a.tick(a.wakeAt! - 1)).toEqual([])
    expect(a.tick(a.wakeAt!)).toEqual(LEAD)
    expect(a.leader).toBe('a')
  })

  it('stops waiting once all peers have been contacted', () => {
    const a = election('a')
    a.start(0, false)
    a.onExplored(10)
    expect(a.wakeAt).toBeLessThan(10 + TIMES.claimInterval)
  })

  it('follows a leader whose claim arrived before the start', () => {
    const a = election('a')
    a.onClaim(claim('b', 1), 0)
    expect(a.start(10, true)).toEqual([])
    expect(a.leader).toBe('b')
  })

  it('follows a leader whose claim arrives while it waits', () => {
    const a = election('a')
    a.start(0, false)
    a.onClaim(claim('b', 1), 10)
    expect(a.leader).toBe('b')
    expect(a.isLeader).toBe(false)
  })
})

describe('a leader', () => {
  it('repeats its claim periodically', () => {
    const a = election('a')
    a.start(0, true)
    expect(a.tick(99)).toEqual([])
    expect(a.tick(100)).toEqual([{ do: 'claim' }])
    expect(a.tick(200)).toEqual([{ do: 'claim' }])
  })

  it('yields to a smaller ID but not to a larger one', () => {
    const b = election('b')
    b.start(0, true)
    expect(b.onClaim(claim('c', 1), 10)).toEqual([])
    expect(b.isLeader).toBe(true)
    expect(b.onClaim(claim('a', 1), 20)).toEqual([{ do: 'follow' }])
    expect(b.leader).toBe('a')
  })

  it('resigns when it stops or steps down, and then observes the cooldown', () => {
    const a = election('a')
    a.start(0, true)
    expect(a.stepDown(10)).toEqual([{ do: 'resign' }, { do: 'follow' }])
    expect(a.wakeAt).toBe(10 + TIMES.cooldown)
    const b = election('b')
    b.start(0, true)
    expect(b.stop()).toEqual([{ do: 'resign' }, { do: 'follow' }])
    expect(b.tick(10_000)).toEqual([])
  })
})

describe('a follower', () => {
  const following = (): Election => {
    const b = election('b')
    b.start(0, false)
    b.onClaim(claim('c', 1), 0)
    return b
  }

  it('waits for a leader whose claims may be behind a block, but not forever', () => {
    const b = following()
    let now = 0
    for (; b.leader === 'c' && now < 100 * TIMES.leaderTimeout; now += TIMES.claimInterval) {
      b.extend(now)
      b.tick(now)
    }
    expect(now).toBe((MAX_TRANSFER_EXTENSION + 1) * TIMES.leaderTimeout)
  })

  it('takes over after the leader timeout plus a random delay', () => {
    const b = following()
    expect(b.tick(TIMES.leaderTimeout - 1)).toEqual([])
    expect(b.tick(TIMES.leaderTimeout)).toEqual([])
    expect(b.wakeAt).toBeLessThanOrEqual(TIMES.leaderTimeout + TIMES.claimInterval)
    expect(b.tick(b.wakeAt!)).toEqual(LEAD)
  })

  it('waits once more for queued claims after its own process was paused', () => {
    const late = TIMES.leaderTimeout + 10 * TIMES.claimInterval
    const b = following()
    expect(b.tick(late)).toEqual([])
    b.onClaim(claim('c', 2), late + 5)
    expect(b.leader).toBe('c')
    const alone = following()
    expect(alone.tick(late)).toEqual([])
    expect(alone.tick(alone.wakeAt! + 10 * TIMES.claimInterval)).toEqual(LEAD)
  })

  it('keeps its leader when a peer with a larger ID claims leadership', () => {
    const b = following()
    b.onClaim(claim('d', 5), 10)
    expect(b.leader).toBe('c')
    b.onClaim(claim('a', 5), 10)
    expect(b.leader).toBe('a')
  })

  it('ignores replayed claims', () => {
    const b = following()
    for (let now = 0; now < TIMES.leaderTimeout; now += 50) b.onClaim(claim('c', 1), now)
    b.tick(TIMES.leaderTimeout)
    expect(b.tick(b.wakeAt!)).toEqual(LEAD)
  })

  it('skips the timeout when its leader resigns', () => {
    const b = following()
    b.onClaim(claim('c', 2, true), 10)
    expect(b.wakeAt).toBeLessThanOrEqual(10 + TIMES.startupGracePeriod)
    expect(b.tick(b.wakeAt!)).toEqual(LEAD)
  })

  it('ignores a distrusted leader until the cooldown ends', () => {
    const b = following()
    b.distrust(10)
    b.onClaim(claim('c', 2), 11)
    expect(b.leader).toBeUndefined()
    expect(b.tick(b.wakeAt!)).toEqual(LEAD)
    const d = election('d')
    d.start(0, false)
    d.onClaim(claim('c', 1), 0)
    d.distrust(10)
    d.onClaim(claim('c', 3), 10 + TIMES.cooldown)
    expect(d.leader).toBe('c')
  })
})

it('holds no election and sends no claims with static leaders', () => {
  const leader = election('a', 'leader')
  expect(leader.start(0, false)).toEqual([{ do: 'lead' }])
  expect(leader.onClaim(claim('0', 1), 1)).toEqual([])
  expect(leader.tick(10_000)).toEqual([])
  const follower = election('b', 'follower')
  expect(follower.start(0, true)).toEqual([])
  expect(follower.tick(10_000)).toEqual([])
  expect([leader.wakeAt, follower.wakeAt]).toEqual([undefined, undefined])
})

it('bounds the number of remembered claimants', () => {
  const a = election('a')
  a.start(0, true)
  for (let i = 0; i < 10_000; i++) a.onClaim(claim(`x${i}`, 1), 1)
  expect((a as unknown as { lastClaims: Map<string, number> }).lastClaims.size).toBeLessThanOrEqual(256)
})

it('converges on one leader for any order of starts and kills', () => {
  fc.assert(
    fc.property(
      fc.integer({ min: 2, max: 6 }),
      fc.integer({ min: 0, max: 2 ** 30 }),
      fc.array(fc.record({ at: fc.integer({ min: 1_000, max: 8_000 }), peer: fc.nat(5) }), { maxLength: 4 }),
      (count, seed, kills) => {
        const random = seededRandom(String(seed))
        const all = Array.from({ length: count }, (_, i) => new Election(`peer${i}`, TIMES, random.fork(`${i}`)))
        const starts = all.map(() => random.float() * 1_000)
        const dead = new Set<number>()
        const inbox: { at: number; to: number; claim: Claim }[] = []
        let madeAt = 0
        const run = (i: number, effects: readonly ElectionEffect[], now: number): void => {
          for (const effect of effects)
            if (effect.do === 'claim' || effect.do === 'resign')
              for (let to = 0; to < count; to++)
                if (to !== i)
                  inbox.push({ at: now + random.float() * 30, to, claim: claim(`peer${i}`, ++madeAt, effect.do === 'resign') })
        }
        for (let now = 0; now < 12_000; now += 5) {
          for (const { at, peer } of kills) if (now >= at && dead.size < count - 1) dead.add(peer % count)
          for (const [i, each] of all.entries()) {
            if (dead.has(i)) continue
            if (now >= starts[i]! && now - 5 < starts[i]!) run(i, each.start(now, false), now)
            run(i, each.tick(now), now)
          }
          for (const message of inbox.splice(0)) {
            if (message.at > now) inbox.push(message)
            else if (!dead.has(message.to) && now > starts[message.to]!)
              run(message.to, all[message.to]!.onClaim(message.claim, now), now)
          }
        }
        const alive = all.filter((_, i) => !dead.has(i))
        expect(alive.filter((each) => each.isLeader)).toHaveLength(1)
        expect(new Set(alive.map((each) => each.leader)).size).toBe(1)
      },
    ),
    { numRuns: 30 },
  )
})
