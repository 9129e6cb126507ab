import { expect, it } from 'vitest'
import { Secrets } from './secrets.ts'

it('finds a list within deeply nested lists, and serializes their content only once', () => {
  const secrets = new Secrets()
  secrets.add(['first', 'second'], 'the list')
  let serialized = 0
  let place: unknown = [[{ toJSON: () => serialized++ }], ['first', 'second']]
  for (let i = 0; i < 200; i++) place = [place, i]
  expect([...secrets.within(place)]).toEqual([['["first","second"]', 'the list']])
  expect(serialized).toBeLessThanOrEqual(1)
})
