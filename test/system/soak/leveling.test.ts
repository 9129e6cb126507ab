import { expect, it } from 'vitest'
import { judgeLeveling, RULES } from './leveling.ts'

const SAMPLES = 180
const isLevel = (series: keyof typeof RULES, valueAt: (sample: number) => number): boolean =>
  judgeLeveling(
    Array.from({ length: SAMPLES }, (_, i) => valueAt(i)),
    RULES[series],
  ).isLevel

it('accepts warm-up and spikes', () => {
  expect(isLevel('residentMiB', (i) => 100 + 2 * Math.min(i, 70))).toBe(true)
  expect(isLevel('heapMiB', (i) => (i % 7 === 0 ? 40 + i : 40))).toBe(true)
  expect(isLevel('submitP50Ms', (i) => (i > 150 ? 2000 : 20))).toBe(true)
})

it('rejects steady growth', () => {
  expect(isLevel('residentMiB', (i) => 200 + i)).toBe(false)
  expect(isLevel('heapMiB', (i) => 40 + i / 10)).toBe(false)
  // One descriptor for each connection that the load replaces.
  expect(isLevel('descriptors', (i) => 60 + Math.floor(i / 6))).toBe(false)
  expect(isLevel('submitP50Ms', (i) => 10 + i)).toBe(false)
})
