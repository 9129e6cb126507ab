import { manualClock } from '@heddle/sdk'
import { describe, expect, it } from 'vitest'
import { LargeFetches } from './large-fetches.ts'

const SIZE = 4_000_000

function setUp() {
  const clock = manualClock(0)
  const fetches = new LargeFetches(clock, (peer) => peer.split('.')[0]!)
  /** Announces a block, and starts fetching it once that is allowed. */
  const announce = (from: string, isEvidence = false) => {
    const fetch = { begun: false, end: Promise.withResolvers<void>() }
    const go = async (): Promise<void> => {
      for (
        let blocker = fetches.blockedBy(from, isEvidence);
        blocker !== undefined;
        blocker = fetches.blockedBy(from, isEvidence)
      )
        await blocker
      fetch.begun = true
      await fetches.run(from, isEvidence, SIZE, () => fetch.end.promise)
    }
    void go()
    return fetch
  }
  const settle = () => new Promise((resolve) => setImmediate(resolve))
  return { clock, announce, settle }
}

describe('large fetches', () => {
  it('fetches a block only once if it arrives in time', async () => {
    const { clock, announce, settle } = setUp()
    const first = announce('a')
    const second = announce('b')
    clock.advance(2999)
    await settle()
    expect([first.begun, second.begun]).toEqual([true, false])
    first.end.resolve()
    await settle()
    expect(second.begun).toBe(true)
  })

  it('delays only the peer that announces a block without serving it', async () => {
    const { clock, announce, settle } = setUp()
    announce('a')
    const again = announce('a.other')
    const honest = announce('b')
    clock.advance(3000)
    await settle()
    expect([again.begun, honest.begun]).toEqual([false, true])
  })

  it('schedules fork evidence independently of the next block', async () => {
    const { announce, settle } = setUp()
    const evidence = ['a', 'b', 'c', 'd'].map((from) => announce(from, true))
    const next = announce('a')
    expect([...evidence, next].map(({ begun }) => begun)).toEqual([true, true, true, false, true])
    evidence[0]!.end.resolve()
    await settle()
    expect(evidence[3]!.begun).toBe(true)
  })
})
