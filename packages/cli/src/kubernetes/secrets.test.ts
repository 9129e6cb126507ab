import { expect, it } from 'vitest'
import { checkPublic } from './secrets.ts'

it('tells the label of a PKCS#11 token from a bearer token', () => {
  expect(() => checkPublic({ options: { token: 'signing-keys', pin: { env: 'PIN' } } })).not.toThrow()
  expect(() => checkPublic({ sasl: { token: 'hunter2' } })).toThrow('sasl.token has a credential')
  for (const token of ['-----BEGIN PRIVATE KEY-----', 'https://me:hunter2@hsm', { password: 'hunter2' }])
    expect(() => checkPublic({ token, pin: { env: 'PIN' } })).toThrow('has a credential')
})
