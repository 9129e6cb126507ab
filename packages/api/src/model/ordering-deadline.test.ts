import fc from 'fast-check'
import { expect, it } from 'vitest'
import { orderingDeadlineOf } from './ordering-deadline.ts'

it('reads every time that toISOString writes', () => {
  fc.assert(
    fc.property(
      fc.date({ noInvalidDate: true }),
      (date) => orderingDeadlineOf(`order by ${date.toISOString()}`) === date.getTime(),
    ),
  )
})

it.each([
  '',
  'order by ',
  'order by price',
  'order by 1',
  'order by 2027-01-08',
  'order by 2027-01-08T09:44:35Z',
  'order by 2027-01-08T09:44:35.006',
  'order by 2027-01-08T09:44:35.006+00:00',
  'order by 2027-02-30T09:44:35.006Z',
  'order by 2027-01-08T09:44:35.006Z ',
  'Order by 2027-01-08T09:44:35.006Z',
])('finds no deadline in %j', (message) => {
  expect(orderingDeadlineOf(message)).toBeUndefined()
})
