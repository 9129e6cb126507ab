import { expect, it } from 'vitest'
import { Hf, refusalOfAttributes } from './attributes.ts'

const delegating = (own: string, value: string) =>
  refusalOfAttributes([{ name: Hf.ATTRIBUTES, value }], undefined, {
    attributes: [{ name: Hf.ATTRIBUTES, value: `${Hf.ATTRIBUTES},${own}` }],
  })

it('takes only the stars at the end of a pattern as a wildcard', () => {
  expect(delegating('a**', 'ab,a')).toBeUndefined()
  expect(delegating('a*x*', 'a*xy')).toBeUndefined()
  expect(delegating('a*x*', 'ax')).toContain('is not among')
})

it("limits the elements of a list, since each is compared with all of the registrar's", () => {
  expect(delegating('a*', Array(256).fill('a').join())).toBeUndefined()
  expect(delegating('a*', Array(257).fill('a').join())).toContain('more than 256 elements')
})
