import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { encodePem, pemBlock } from '@heddle/api/internal/model/pem'
import { FabricMSPConfig, MSPConfig } from '@heddle/api/model'
import { encodeName, encodeRevocationList } from '@heddle/identity-x509/internal/ca/certificate-encoding'
import { presentedCertificate } from '@heddle/identity-x509/internal/ca/presented-certificate'
import { newSigningKey } from '@heddle/identity-x509/internal/ca/signing-key'
import { parseRevocationList, supersedes } from '@heddle/identity-x509/internal/msp/revocation-list'
import { manualClock, seededRandom } from '@heddle/sdk'
import { expect, it, onTestFinished } from 'vitest'
import { plainChannel } from '../../../core/test/support/channel/plain-channel.fixture.ts'
import { revokeCertificates } from '../channel-config/edit-config.ts'
import { type KeyEnvironment, OrganizationIdentities } from './identities.ts'
import { OrganizationFolder } from './organization-folder.ts'

const environment = { clock: manualClock(Date.UTC(2030, 0)), random: seededRandom('lists'), deterministic: false }
const listsIn = (msp: Uint8Array) => FabricMSPConfig.decode(MSPConfig.decode(msp).config).revocationList
const countIn = (msp: Uint8Array) => listsIn(msp).reduce((sum, list) => sum + parseRevocationList(list).revoked.size, 0)

/** Returns an organization, and more revocations than one CRL can hold. The last is that of a member. */
function organization() {
  const identities = new OrganizationIdentities('Org1', 'Org1MSP', environment)
  const { certificate } = identities.member('mallory')
  const serials = Array.from({ length: 15_999 }, (_, i) => `7f${i.toString(16).padStart(38, '0')}`)
  const entries = [...serials, presentedCertificate(certificate).serialNumber].map((serialNumber) => ({
    serialNumber,
    at: 1000,
    reason: 1,
  }))
  return { identities, certificate, entries }
}

async function expectLoaded(identities: OrganizationIdentities, published: string, certificate: string): Promise<void> {
  const path = mkdtempSync(join(tmpdir(), 'heddle-crl-'))
  onTestFinished(() => rmSync(path, { recursive: true }))
  const folder = () => new OrganizationFolder(path, 'peer', 'Org1')
  await folder().save(identities)
  await folder().publish(published)
  const loaded = (await folder().load('Org1', 'Org1MSP', environment as unknown as KeyEnvironment, async () => true))!
  expect(loaded.isRevoked(certificate)).toBe(true)
  expect(countIn(loaded.mspConfig())).toBe(16_000)
}

it('a CA divides its revocations into lists that the folder, the MSP and a channel can read', async () => {
  const { identities, certificate, entries } = organization()
  const text = identities.authority.signRevocationList(1, 1000, entries)
  await expectLoaded(identities, text, certificate)

  let { config } = plainChannel()
  for (const list of [identities.authority.signRevocationList(0, 1000, [entries[0]!, entries.at(-1)!]), text, text])
    config = revokeCertificates(config, 'Org1MSP', list, (older) => supersedes(Buffer.from(list), older))
  const msp = config.channelGroup!.groups.get('Application')!.groups.get('Org1')!.values.get('MSP')!.value
  expect([listsIn(msp).length, countIn(msp)]).toEqual([2, 16_000])
})

it('a folder in which the service has published one overlong list is loaded with all its revocations', async () => {
  const { identities, certificate, entries } = organization()
  const revoked = entries.map((entry) => ({ ...entry, serialNumber: Buffer.from(entry.serialNumber, 'hex') }))
  const fields = {
    issuer: encodeName({ commonName: 'ca' }),
    thisUpdate: 1000,
    nextUpdate: 2000,
    number: 1,
    authorityKeyId: Uint8Array.of(1),
  }
  const text = encodePem('X509 CRL', encodeRevocationList({ ...fields, revoked }, newSigningKey()))
  expect(() => pemBlock(text)).toThrow('too long')
  await expectLoaded(identities, text, certificate)
})
