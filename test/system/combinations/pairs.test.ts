import { expect, it } from 'vitest'
import { COMBINATIONS, DIMENSIONS } from './combinations.ts'
import { uncoveredPairs } from './pairs.ts'

it('names the pairs that no combination has', () => {
  const dimensions = { a: ['1', '2'], b: ['3'], c: ['4', '5'] }
  const combinations = [
    { a: '1', b: '3', c: '4' },
    { a: '2', b: '3', c: '5' },
  ]
  expect(uncoveredPairs(dimensions, combinations)).toEqual(['a 1 with c 5', 'a 2 with c 4'])
})

it('the combinations cover every pair, and none can be left out', () => {
  expect(uncoveredPairs(DIMENSIONS, COMBINATIONS)).toEqual([])
  for (const i of COMBINATIONS.keys()) expect(uncoveredPairs(DIMENSIONS, COMBINATIONS.toSpliced(i, 1))).not.toEqual([])
})
