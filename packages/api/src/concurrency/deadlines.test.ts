import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { describe, expect, it } from 'vitest'
import { manualClock } from '../environment/clock.ts'
import { Deadlines, within } from './deadlines.ts'

describe('deadlines with a shared timeout', () => {
  it('expire in order on one timer, unless they are canceled', () => {
    const clock = manualClock()
    const deadlines = new Deadlines(clock, 100)
    const passed: string[] = []
    const set = (name: string) => deadlines.set({ expire: () => void passed.push(name) })
    set('a')
    clock.advance(40)
    const b = set('b')
    clock.advance(40)
    set('c')
    deadlines.cancel(b)
    clock.advance(20)
    expect(passed).toEqual(['a'])
    clock.advance(79)
    expect(passed).toEqual(['a'])
    clock.advance(1)
    expect(passed).toEqual(['a', 'c'])
    expect(clock.untilNext).toBeUndefined()
  })

  it('can be set again from an expiry callback, still on one timer', () => {
    const clock = manualClock()
    let timers = 0
    const setTimer = (delay: number, task: () => void) => {
      timers++
      return clock.setTimer(delay, task)
    }
    const deadlines = new Deadlines({ now: () => clock.now(), monotonic: () => clock.monotonic(), setTimer }, 100)
    let passed = 0
    const again = { expire: () => void (++passed < 5 && deadlines.set(again)) }
    deadlines.set(again)
    clock.advance(1_000)
    expect([passed, timers]).toEqual([5, 5])
  })

  it('do not count time in which the thread was blocked, so that responses that arrived meanwhile are read first', () => {
    const clock = manualClock()
    let asleep = 0
    const sleepy = {
      now: () => clock.now(),
      monotonic: () => clock.monotonic() + asleep,
      setTimer: (delay: number, task: () => void) => clock.setTimer(delay, task),
    }
    const deadlines = new Deadlines(sleepy, 5_000)
    const passed: string[] = []
    deadlines.set({ expire: () => void passed.push('a') })
    clock.advance(900)
    asleep += 10_000
    // This one is set before any timer has run after the stall.
    deadlines.set({ expire: () => void passed.push('b') })
    clock.advance(4_999)
    expect(passed).toEqual(['a'])
    clock.advance(1)
    expect(passed).toEqual(['a', 'b'])
    // A short delay is normal and still counts.
    deadlines.set({ expire: () => void passed.push('c') })
    clock.advance(4_800)
    asleep += 400
    clock.advance(200)
    expect(passed).toEqual(['a', 'b', 'c'])
  })

  it('retain only pending entries, however many are set and canceled', () => {
    const clock = manualClock()
    const deadlines = new Deadlines(clock, 100)
    let passed = 0
    const count = { expire: () => void passed++ }
    for (let i = 0; i < 5_000; i++) deadlines.cancel(deadlines.set(count))
    for (let i = 0; i < 5_000; i++) {
      const deadline = deadlines.set(count)
      if (i % 5 > 0) deadlines.cancel(deadline)
    }
    clock.advance(100)
    expect(passed).toBe(1_000)
  })

  it('settle with the outcome of the work, or with the timeout error', async () => {
    const clock = manualClock()
    const deadlines = new Deadlines(clock, 100)
    const late = (cause: unknown) => new Error('late', { cause })
    expect(await within(deadlines, undefined, async () => 1, late)).toBe(1)
    await expect(within(deadlines, undefined, () => Promise.reject(new Error('broken')), late)).rejects.toThrow('broken')
    const forever = within(deadlines, undefined, () => new Promise(() => {}), late)
    clock.advance(100)
    await expect(forever).rejects.toThrow('late')
    const abort = new AbortController()
    const aborted = within(deadlines, abort.signal, () => new Promise(() => {}), late)
    abort.abort('enough')
    await expect(aborted).rejects.toMatchObject({ message: 'late', cause: 'enough' })
    let begun = false
    const refused = within(
      deadlines,
      abort.signal,
      async () => {
        begun = true
      },
      late,
    )
    await expect(refused).rejects.toThrow('late')
    expect(begun).toBe(false)
  })

  it('keep an idle process alive only while a deadline is pending', async () => {
    const program = `
      import { systemClock } from '${new URL('../environment/clock.ts', import.meta.url)}'
      import { Deadlines, within } from '${new URL('deadlines.ts', import.meta.url)}'
      const late = () => new Error('late')
      const long = new Deadlines(systemClock, 2 ** 30)
      await within(long, undefined, async () => 1, late)
      await within(long, undefined, async () => 2, late)
      const short = new Deadlines(systemClock, 20)
      await within(short, undefined, async () => 3, late)
      await within(short, undefined, () => new Promise(() => {}), late).catch((error) => console.log(error.message))`
    const { stdout } = await promisify(execFile)(process.execPath, ['--input-type=module', '-e', program])
    expect(stdout).toBe('late\n')
  })
})
