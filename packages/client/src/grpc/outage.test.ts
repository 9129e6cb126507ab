import { expect, it } from 'vitest'
import { SubmitError } from '../gateway/errors.ts'
import { SHED } from '../protocol/status.ts'
import { isOutage } from './step-errors.ts'

it.each([
  [true, []],
  [true, [{ code: 'TRANSPORT_UNREACHABLE' }]],
  [true, [{ message: 'rpc error: code = Unavailable desc = connection error' }]],
  [false, [{ code: 'TRANSPORT_UNREACHABLE' }, { code: 'ORDER_MAINTENANCE' }]],
  [false, [{ code: 'ORDER_UNAVAILABLE', mspId: '' }]],
  [true, [{ code: 'TRANSPORT_CLOSED', mspId: '' }]],
  [false, [{ message: 'orderer3: rpc error: code = Unavailable', mspId: '' }]],
  [false, [{ code: 'TRANSPORT_TOO_LARGE' }]],
  [false, [{ message: 'received unsuccessful response from orderer: status=SERVICE_UNAVAILABLE' }]],
])('a failed submission is an outage of the peer (%s) after %j', (expected, answers) => {
  const details = answers.map((each) => ({ node: 'orderer0', mspId: 'OrdererMSP', message: '', ...each }))
  expect(isOutage(new SubmitError('SUBMIT_UNAVAILABLE', 'not accepted', { details }))).toBe(expected)
})

it.each(['too many requests for /gateway.Gateway', SHED])('a peer that answers "%s" has no outage', (details) => {
  expect(isOutage(new SubmitError('SUBMIT_UNAVAILABLE', 'not accepted', { details: [] }, { cause: { details } }))).toBe(false)
})
