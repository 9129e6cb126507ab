import { EndorseError, refusalOf } from '@heddle/client/internal/gateway/errors'
import { expect, it } from 'vitest'
import { decodeError, encodeError } from './wire-error.ts'

function sent(texts: readonly string[]): Error {
  const details = texts.map((text, i) => ({ node: `peer${i}`, mspId: `Org${i}`, message: `chaincode response 500, ${text}` }))
  const error = new EndorseError('ENDORSE_REFUSED', details[0]!.message, { transactionId: 'a'.repeat(64), status: 500, details })
  return decodeError(encodeError(error), { to: 'peer', service: 'gateway', channel: 'main' })
}

it.each([1, 3, 100])('keeps the longest declared error whole when %i endorsers repeat it', (endorsers) => {
  for (const text of ['x'.repeat(6142), '€'.repeat(2047), '"'.repeat(3071)])
    expect(refusalOf(sent(new Array(endorsers).fill(text)), 'Org0')?.message).toBe(text)
})

it("keeps a short refusal beside another endorser's huge one", () => {
  expect(refusalOf(sent(['x'.repeat(30_000), 'honest']), 'Org1')?.message).toBe('honest')
})
