import { expect, it } from 'vitest'
import { authority, pems, times } from '../../test/support/identity/hand-made.fixture.ts'
import { clientAuthoritiesOf } from './client-authorities.ts'

it("counts each certificate of an entry against its member's share, and the same member on several channels once", () => {
  const long = pems(times(7, (i) => authority({ name: `${i}`.repeat(10_000) })))
  const honest = { mspId: 'Org2MSP', pems: pems([authority()]) }
  expect(clientAuthoritiesOf([{ mspId: 'Org1MSP', pems: [long.join('')] }, honest, honest])).toEqual({
    accepted: [long[0], long[1], ...honest.pems],
    overShare: ['Org1MSP'],
  })
})
