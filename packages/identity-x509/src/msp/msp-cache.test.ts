import { MSPConfig } from '@heddle/api/model'
import { expect, it } from 'vitest'
import { seededAuthority } from '../../test/support/pki/ca/seeded-authority.fixture.ts'
import { CertificateAuthority } from '../ca/certificate-authority.ts'
import { mspConfig } from '../ca/msp-definition.ts'
import { cryptoProvider } from '../crypto/providers.ts'
import { MspCache } from './msp-cache.ts'

it('parses an MSP that several configs share only once, unless the rules differ', () => {
  const { certificate } = CertificateAuthority.createRoot({ commonName: 'ca' }, seededAuthority('ca'))
  const bytes = (mspId: string) => MSPConfig.decode(mspConfig({ mspId, roots: [certificate] })).config
  const msps = new MspCache(cryptoProvider('auto'), 16)
  const first = msps.read(bytes('A'), {})
  expect(msps.read(bytes('A'), { ed25519: false })).toBe(first)
  expect(msps.read(bytes('A'), { ed25519: true })).not.toBe(first)
  expect(msps.read(bytes('A'), { twoRoles: true })).not.toBe(first)
  expect(msps.read(bytes('B'), {}).mspId).toBe('B')
  for (let i = 0; i < 200; i++) msps.read(bytes(`Org${i}`), {})
  expect(msps.read(bytes('A'), {})).toBe(first)
})
