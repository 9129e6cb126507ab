import { generateKeyPairSync } from 'node:crypto'
import { consenterKey } from '@heddle/api/internal/channel/consenters'
import { pemBlock } from '@heddle/api/internal/model/pem'
import { SerializedIdentity } from '@heddle/api/model'
import { keyFingerprint, privateKeyFingerprint } from '@heddle/core/internal/channel/config/raft-consenters'
import { expect, it } from 'vitest'
import { rootAuthority } from '../../../identity-x509/test/support/identity/msp.fixture.ts'
import { trustAnchorOf } from './trust-anchor.ts'

const [decoy, real] = [rootAuthority('decoy').certificate, rootAuthority('real').certificate]

const namesOf = (idBytes: Uint8Array) => [
  trustAnchorOf(idBytes),
  keyFingerprint(idBytes),
  consenterKey(SerializedIdentity.encode({ mspid: 'Org1MSP', idBytes })),
]

it.each([
  ['DER and a stray END', [pemBlock(decoy).bytes, '\n-----END ', real]],
  ['DER and a header', [pemBlock(decoy).bytes, '\n', real.replace('\n', '\na: b\n')]],
  ['another label', [real.replaceAll('CERTIFICATE', 'OTHER'), decoy]],
  ['a byte order mark', ['\ufeff', decoy, real]],
])('identifies the certificate that an MSP reads, despite %s', (_, parts) => {
  const entry = Buffer.concat(parts.map((each) => Buffer.from(each)))
  expect(pemBlock(entry).bytes).toEqual(pemBlock(real).bytes)
  expect(namesOf(entry)).toEqual(namesOf(Buffer.from(real)))
})

it('takes no private key for a certificate, and no certificate for a private key', () => {
  const key = generateKeyPairSync('ec', { namedCurve: 'P-256' }).privateKey.export({ type: 'pkcs8', format: 'pem' }).toString()
  expect([keyFingerprint(key), privateKeyFingerprint(real)]).toEqual([undefined, undefined])
  expect(privateKeyFingerprint(real + key)).toBe(privateKeyFingerprint(key))
  expect(keyFingerprint(real.replaceAll('CERTIFICATE', 'PRIVATE KEY') + decoy)).toBe(keyFingerprint(real))
})
