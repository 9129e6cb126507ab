import { expect, it } from 'vitest'
import { wrapPort } from './wrap-port.ts'

interface Port {
  readonly count: number
  add(): void
  describe(): string
  reset?(): void
  close?(): void
}

class Counter implements Port {
  #count = 0
  get count(): number {
    return this.#count
  }
  add(): void {
    this.#count++
  }
  describe(): string {
    return 'inner'
  }
  reset(): void {
    this.#count = 0
  }
}

it('replaces the named members, and forwards the others with their current values and private fields', () => {
  const port = wrapPort<Port>(new Counter(), { describe: () => 'outer' })
  port.add()
  expect([port.describe(), port.count]).toEqual(['outer', 1])
  port.reset!()
  expect(port.count).toBe(0)
})

it('has an optional member only if the inner port or the changes have it', () => {
  const inner: Port = Object.freeze(new Counter())
  expect(['reset' in wrapPort(inner, {}), 'close' in wrapPort(inner, {})]).toEqual([true, false])
  expect(wrapPort(inner, {}).close).toBeUndefined()
  expect('close' in wrapPort(inner, { close() {} })).toBe(true)
})

it('can be spread, as a plain object can', () => {
  const inner = Object.freeze({ clock: 'inner', logger: 'inner' })
  expect({ ...wrapPort<object>(inner, { logger: 'outer' }) }).toEqual({ clock: 'inner', logger: 'outer' })
})
