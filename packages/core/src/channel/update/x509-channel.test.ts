import type { Signer } from '@heddle/api/identity'
import { serializeIdentity } from '@heddle/api/internal/model/messages/identities'
import { pemBlock } from '@heddle/api/internal/model/pem'
import { EnvelopeView, utf8Bytes } from '@heddle/api/ledger'
import { CertificateAuthority } from '@heddle/identity-x509/internal/ca/certificate-authority'
import type { EnrollmentRole } from '@heddle/identity-x509/internal/ca/certification'
import { DEFAULT_NODE_OUS, mspConfig } from '@heddle/identity-x509/internal/ca/msp-definition'
import { beforeAll, describe, expect, it } from 'vitest'
import { authority, member, times } from '../../../../identity-x509/test/support/identity/hand-made.fixture.ts'
import { seededAuthority } from '../../../../identity-x509/test/support/pki/ca/seeded-authority.fixture.ts'
import {
  addOrganization,
  renewAuthorities,
  revokeCertificates,
  setBatchSize,
  setNodes,
} from '../../../../sdk/src/channel-config/edit-config.ts'
import { updateTo } from '../../../test/support/channel/plain-channel.fixture.ts'
import { realProvider } from '../../../test/support/channel/real-ledger.fixture.ts'
import type { ChannelConfig } from '../config/channel-config.ts'
import { channelConfigFrom, channelConfigFromBlock } from '../config/load-config.ts'
import { genesisBlock } from '../genesis/genesis-block.ts'
import { admitConfigUpdate } from './admit-update.ts'
import { applyConfigUpdate, validateConfigTransaction } from './config-transaction.ts'
import { configEnvelope } from './sign-update.ts'

const provider = realProvider()
const seed = { timestamp: 0, nonce: new Uint8Array(24) }

class Organization {
  readonly mspId: string
  readonly authority: CertificateAuthority

  constructor(name: string) {
    this.mspId = `${name}MSP`
    this.authority = CertificateAuthority.createRoot({ commonName: `ca.${name}` }, seededAuthority(name))
  }

  get mspConfig(): Uint8Array {
    return mspConfig({ mspId: this.mspId, roots: [this.authority.certificate] })
  }

  enroll(role: EnrollmentRole, name: string = role): Signer & { certificate: string } {
    const { certificate, privateKey } = this.authority.issue({ enrollmentId: name, role })
    return { ...provider.signer(serializeIdentity(this.mspId, certificate), pemBlock(privateKey!).bytes), certificate }
  }
}

describe('a channel of X.509 members', () => {
  const [org1, org2, orderers] = [new Organization('org1'), new Organization('org2'), new Organization('orderers')]
  const [admin1, admin2, ordererAdmin, orderer] = [
    org1.enroll('admin'),
    org2.enroll('admin'),
    orderers.enroll('admin'),
    orderers.enroll('orderer'),
  ]
  const client = org1.enroll('client')
  let channel: ChannelConfig

  beforeAll(() => {
    channel = channelConfigFromBlock(
      genesisBlock({
        channel: 'trade',
        ordering: { type: 'solo', organizations: [{ name: 'orderers', mspConfig: orderers.mspConfig }] },
        application: { organizations: [{ name: 'org1', mspConfig: org1.mspConfig }] },
      }),
      provider,
    )
  })

  /** Applies a config update and returns the configuration that a peer derives from its block. */
  async function update(wanted: ChannelConfig['config'], ...signers: Signer[]): Promise<ChannelConfig> {
    const applied = await applyConfigUpdate(channel, await updateTo(channel, wanted, ...signers), provider)
    return validateConfigTransaction(channel, await configEnvelope('trade', applied.configEnvelope, orderer, seed), provider)
  }

  it('adds an organization that the administrators approve', async () => {
    const wanted = addOrganization(channel.config, { name: 'org2', mspConfig: org2.mspConfig })
    await expect(update(wanted, admin2)).rejects.toMatchObject({ code: 'CONFIG_UPDATE_NOT_AUTHORIZED' })
    const next = await update(wanted, admin1)
    const newcomer = next.membership.identity(admin2.identity)
    expect(next.policies.policy('/Channel/Application/org2/Admins')!.evaluate([newcomer])).toBe(true)
  })

  it('does not accept a client as an administrator, or a peer administrator as an orderer administrator', async () => {
    const wanted = setBatchSize(channel.config, { maxMessageCount: 7 })
    for (const signer of [client, admin1])
      await expect(update(wanted, signer)).rejects.toMatchObject({ code: 'CONFIG_UPDATE_NOT_AUTHORIZED' })
    expect((await update(wanted, ordererAdmin)).ordering.batchSize.maxMessageCount).toBe(7)
  })

  it('a signature over another update does not count', async () => {
    const signer = { ...ordererAdmin, sign: () => ordererAdmin.sign(Buffer.from('else')) }
    await expect(update(setBatchSize(channel.config, { maxMessageCount: 7 }), signer)).rejects.toMatchObject({
      code: 'CONFIG_UPDATE_NOT_AUTHORIZED',
    })
  })

  it('refuses a list of nodes whose certificates are slow to parse', async () => {
    const issuer = authority()
    const nodes = times(5, (i) => ({
      name: `peer${i}`,
      address: { host: `peer${i}`, port: 1 },
      certificate: member(issuer, { units: times(200, String) }).certificate,
    }))
    const envelope = new EnvelopeView(await updateTo(channel, setNodes(channel.config, 'application', 'org1', nodes), admin1))
    await expect(admitConfigUpdate(channel, envelope, provider)).rejects.toMatchObject({
      code: 'IDENTITY_TOO_EXPENSIVE',
    })
  })

  it('revokes a certificate from the configuration that carries the CRL', async () => {
    org1.authority.revoke(client.certificate)
    const next = await update(revokeCertificates(channel.config, 'org1MSP', utf8Bytes(org1.authority.revocationList())), admin1)
    expect(() => channel.membership.identity(client.identity)).not.toThrow()
    expect(() => next.membership.identity(client.identity)).toThrow(expect.objectContaining({ code: 'IDENTITY_REVOKED' }))
    expect(next.membership.identity(admin1.identity).mspId).toBe('org1MSP')
  })

  it('accepts a renewed CA certificate that organizational units refer to, as cryptogen writes them', async () => {
    const { authority, mspId } = org2
    const { certificate } = authority
    const nodeOus = { ...DEFAULT_NODE_OUS, certifier: certificate }
    const definition = { mspId, roots: [certificate], nodeOus, organizationalUnits: [{ unit: 'admin', certificate }] }
    const before = await update(addOrganization(channel.config, { name: 'org2', mspConfig: mspConfig(definition) }), admin1)
    const present = { roots: [utf8Bytes(authority.renewed().certificate)], tlsRoots: [] }
    const wanted = renewAuthorities(before.config, mspId, present)
    const next = channelConfigFrom('trade', wanted, provider)
    expect(next.membership.identity(admin2.identity).mspId).toBe(mspId)
  })

  it('rejects growing an MSP beyond the limits, but loads and updates one that is already larger', async () => {
    const large = mspConfig({
      mspId: org2.mspId,
      roots: [org2.authority.certificate],
      tlsRoots: Array(100).fill(org2.authority.certificate),
    })
    const wanted = addOrganization(channel.config, { name: 'org2', mspConfig: large })
    const sent = await updateTo(channel, wanted, admin1)
    await expect(admitConfigUpdate(channel, new EnvelopeView(sent), provider)).rejects.toMatchObject({
      code: 'CHANNEL_TOO_LARGE',
    })
    // As if another orderer or an older release had ordered it.
    const next = await update(wanted, admin1)
    const revoking = revokeCertificates(next.config, org2.mspId, utf8Bytes(org2.authority.revocationList()))
    await admitConfigUpdate(next, new EnvelopeView(await updateTo(next, revoking, admin2)), provider)
    const lists = mspConfig({
      mspId: org2.mspId,
      roots: [org2.authority.certificate],
      revocationLists: Array(101).fill(org2.authority.revocationList()),
    })
    const listing = await updateTo(channel, addOrganization(channel.config, { name: 'org2', mspConfig: lists }), admin1)
    await expect(admitConfigUpdate(channel, new EnvelopeView(listing), provider)).rejects.toMatchObject({
      code: 'CHANNEL_TOO_LARGE',
    })
  })

  it('is rejected with an MSP that has no valid certificate', () => {
    const definition = {
      channel: 'trade',
      ordering: {
        type: 'solo',
        organizations: [{ name: 'orderers', mspConfig: mspConfig({ mspId: 'X', roots: ['nonsense'] }) }],
      },
      application: { organizations: [{ name: 'org1', mspConfig: org1.mspConfig }] },
    }
    expect(() => channelConfigFromBlock(genesisBlock(definition), provider)).toThrow(
      expect.objectContaining({ code: 'CHANNEL_BAD_MSP' }),
    )
    expect(channelConfigFrom('trade', channel.config, provider).configBytes).toEqual(channel.configBytes)
  })
})
