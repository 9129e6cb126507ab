import { systemRandom } from '@heddle/api/internal/environment/random'
import { pemBlock } from '@heddle/api/internal/model/pem'
import { systemClock } from '@heddle/api/utilities'
import { memberCertificate } from '@heddle/identity-x509/internal/admission/delegation'
import * as encoding from '@heddle/identity-x509/internal/ca/certificate-encoding'
import { signerOfKey } from '@heddle/identity-x509/internal/ca/own-key'
import { presentedCertificate } from '@heddle/identity-x509/internal/ca/presented-certificate'
import { newSigningKey } from '@heddle/identity-x509/internal/ca/signing-key'
import { readSigningRequest } from '@heddle/identity-x509/internal/ca/signing-request'
import { fabricAttributes, parseCertificate } from '@heddle/identity-x509/internal/msp/certificate'
import { expect, it } from 'vitest'
import { credentialsOf, delegateTls, requestWith } from './external-key.ts'
import { type Member, OrganizationIdentities } from './identities.ts'

const org = new OrganizationIdentities('Org1', 'Org1MSP', { clock: systemClock, random: systemRandom(), deterministic: false })
const peer = org.member('peer0.org1', { role: 'peer' })
const other = org.member('peer1.org1', { role: 'peer' })
const signer = (member: Member) => ({ ...member, sign: signerOfKey(member.privateKey) })
const parse = (pem: string) => parseCertificate(pemBlock(pem).bytes)

it('resolves a delegated TLS certificate to the certificate of its member, and any other to itself', async () => {
  const { certificates } = await delegateTls(peer, signer(peer))
  expect(memberCertificate(parse(certificates)).raw).toEqual(parse(peer.certificate).raw)
  expect(memberCertificate(parse(other.certificate)).raw).toEqual(parse(other.certificate).raw)
})

it.each([
  ['ed25519', 'ed25519'],
  ['ed448', 'p256'],
  ['secp256k1', 'p256'],
])('a member with a key of the type %s presents one of the type %s in TLS', (keyType, inTls) => {
  const { certificate, privateKey } = org.authority.issue({ enrollmentId: keyType, role: 'peer' }, { keyType })
  const { certificates } = credentialsOf({ ...peer, certificate, privateKey: privateKey! })
  expect(presentedCertificate(certificates).keyType).toBe(inTls)
  expect(memberCertificate(parse(certificates)).raw).toEqual(parse(certificate).raw)
})

it('refuses a delegation that is copied to another TLS key or to another certificate of the same key', async () => {
  const genuine = parse((await delegateTls(peer, signer(peer))).certificates)
  const key = newSigningKey()
  const forge = (publicKey: typeof key.publicKey, changes: Record<string, string>) => {
    const subject = encoding.encodeName({ commonName: genuine.subject.commonName })
    const extensions = [encoding.fabricAttributes({ ...fabricAttributes(genuine), ...changes })]
    const fields = {
      serialNumber: Uint8Array.of(1),
      issuer: subject,
      subject,
      notBefore: 0,
      notAfter: 1000,
      publicKey,
      extensions,
    }
    return () => memberCertificate(parseCertificate(encoding.encodeCertificate(fields, key)))
  }
  const renewed = org.renew({ ...peer, isKeyExternal: true })
  const certificate = Buffer.from(parse(renewed.certificate).raw).toString('base64')
  expect(forge(genuine.publicKey, {})).not.toThrow()
  expect(forge(key.publicKey, {})).toThrow('did not sign')
  expect(forge(genuine.publicKey, { certificate })).toThrow('did not sign')
  expect(forge(genuine.publicKey, { signature: '' })).toThrow('did not sign')
})

it('refuses a signer whose key does not match the certificate', async () => {
  await expect(delegateTls(peer, signer(other))).rejects.toMatchObject({ code: 'NETWORK_BAD_CERTIFICATE' })
})

it('creates a CSR through a signer', async () => {
  expect(readSigningRequest(await requestWith(peer, signer(peer))).commonName).toBe('peer0.org1')
})
