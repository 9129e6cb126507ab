import type { PeerCertificate } from 'node:tls'
import { expect, it } from 'vitest'
import { nodeIdentityCheck } from './listener.ts'

it.each([
  ['peer0.bank', 'DNS:peer0.bank', true],
  ['peer0.bank', 'DNS:localhost', true],
  ['peer0.bank', 'DNS:elsewhere', false],
  ['peer1.bank', 'DNS:localhost', false],
  ['server', 'DNS:localhost', true],
])('a certificate of %s for %s is that of peer0.bank at localhost: %s', (CN, subjectaltname, isAccepted) => {
  const error = nodeIdentityCheck('peer0.bank', 'localhost')('', { subject: { CN }, subjectaltname } as PeerCertificate)
  expect(error === undefined).toBe(isAccepted)
})
