import { execFileSync } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { type InFlightHandle, InFlightMap, InFlightSet } from './in-flight.ts'

describe('in-flight collections', () => {
  it('InFlightSet keeps insertion order when entries are removed', () => {
    fc.assert(
      fc.property(fc.array(fc.integer({ min: -20, max: 100 })), (steps) => {
        const set = new InFlightSet<number>()
        const model = new Map<number, InFlightHandle<number>>()
        for (const [serial, step] of steps.entries()) {
          const leaving = [...model.keys()][Math.abs(step) % 7]
          if (step >= 0 || leaving === undefined) model.set(serial, set.add(serial))
          else {
            expect(set.delete(model.get(leaving)!)).toBe(true)
            expect(set.delete(model.get(leaving)!)).toBe(false)
            model.delete(leaving)
          }
          expect(set.all()).toEqual([...model.keys()])
          expect(set.size).toBe(model.size)
        }
      }),
    )
  })

  it('InFlightMap behaves like a Map', () => {
    const key = fc.integer({ min: 0, max: 5 })
    fc.assert(
      fc.property(fc.array(fc.tuple(fc.constantFrom('set', 'delete', 'clear'), key)), (steps) => {
        const map = new InFlightMap<number, { at: number }>()
        const model = new Map<number, { at: number }>()
        for (const [at, [what, k]] of steps.entries()) {
          if (what === 'set') {
            map.set(k, { at })
            model.set(k, { at })
          } else if (what === 'delete') expect(map.delete(k)).toBe(model.delete(k))
          else if (at % 5 === 0) {
            map.clear()
            model.clear()
          }
          expect([...map.keys()]).toEqual([...model.keys()])
          expect(map.values()).toEqual([...model.values()])
          expect([map.size, map.has(k), map.get(k)]).toEqual([model.size, model.has(k), model.get(k)])
        }
      }),
    )
  })

  it('let removed entries be collected in the young generation, unlike a plain Set or Map', () => {
    const promoted = (kind: string): number => {
      const file = fileURLToPath(new URL('../../test/support/concurrency/in-flight.fixture.ts', import.meta.url))
      const options = ['--max-semi-space-size=1', '--trace-gc', '--trace-gc-nvp']
      const log = execFileSync(process.execPath, [...options, file, kind], { encoding: 'utf8', maxBuffer: 64 << 20 })
      // Node 26 writes it as JSON.
      const collections = [...log.matchAll(/"?gc"?[=:]"?s\b.*?\bpromoted"?[=:](\d+)/g)]
      expect(collections).not.toHaveLength(0)
      return collections.reduce((sum, [, bytes]) => sum + Number(bytes), 0)
    }
    const plain = promoted('plain')
    expect(promoted('in-flight')).toBeLessThan(plain / 2)
  })
})
