import { expect, it } from 'vitest'
import { COMBINATIONS, DIMENSIONS, EVERY_COMBINATION } from './combinations.ts'
import { uncoveredPairs } from './pairs.ts'

it('names the pairs that no combination has', () => {
  const dimensions = { a: ['1', '2'], b: ['3'], c: ['4', '5'] }
  const combinations = [
    { a: '1', b: '3', c: '4' },
    { a: '2', b: '3', c: '5' },
  ]
  expect(uncoveredPairs(dimensions, combinations)).toEqual(['a 1 with c 5', 'a 2 with c 4'])
})

it('the short form has every choice, and the long form every pair of choices', () => {
  expect(new Set(COMBINATIONS.flatMap(Object.values))).toEqual(new Set(Object.values(DIMENSIONS).flat()))
  expect(uncoveredPairs(DIMENSIONS, EVERY_COMBINATION)).toEqual([])
})
