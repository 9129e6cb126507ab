import { systemRandom } from '@heddle/api/internal/environment/random'
import { serializeIdentity } from '@heddle/api/internal/model/messages/identities'
import { EtcdRaftConfigMetadata } from '@heddle/api/model'
import { systemClock } from '@heddle/api/utilities'
import { channelConfigFrom } from '@heddle/core/internal/channel/config/load-config'
import { genesisConfig } from '@heddle/core/internal/channel/genesis/genesis-block'
import { CertificateAuthority } from '@heddle/identity-x509/internal/ca/certificate-authority'
import { mspConfig } from '@heddle/identity-x509/internal/ca/msp-definition'
import { X509IdentityProvider } from '@heddle/identity-x509/internal/msp/x509-identity-provider'
import { InlineSignaturePool } from '@heddle/identity-x509/internal/signature-pool/inline-signature-pool'
import { expect, it } from 'vitest'
import { setPolicy } from '../channel-config/edit-config.ts'
import { withOrderersAsBlockSigners } from '../network/channels/review-block-signers.ts'
import { nodesOf } from './channel-nodes.ts'

it.each(['lists its signers', 'accepts any writer', 'accepts any writer and the owner has changed its MSP'])(
  "an orderer organization cannot claim another's Raft consenter where BlockValidation %s",
  (form) => {
    const environment = { clock: systemClock, random: systemRandom() }
    const authorities = new Map(
      ['Owner', 'Mallory', 'Peer'].map((name) => [name, CertificateAuthority.createRoot({ commonName: name }, environment)]),
    )
    const { certificate } = authorities.get('Owner')!.issue({ enrollmentId: 'orderer.example.com', role: 'orderer' })
    const identity = serializeIdentity('OwnerMSP', certificate)
    const address = { host: 'example.com', port: 7050 }
    const organization = (name: string, ...issuers: string[]) => ({
      name,
      mspConfig: mspConfig({ mspId: `${name}MSP`, roots: issuers.map((each) => authorities.get(each)!.certificate) }),
    })
    const nodes = [{ name: 'orderer.example.com', address, certificate }]
    const pem = Buffer.from(certificate)
    let config = genesisConfig({
      channel: 'main',
      application: { organizations: [organization('Peer', 'Peer')] },
      ordering: {
        type: 'etcdraft',
        metadata: EtcdRaftConfigMetadata.encode({ consenters: [{ ...address, clientTlsCert: pem, serverTlsCert: pem }] }),
        orderers: [identity],
        organizations: [organization('Mallory', 'Mallory', 'Owner'), organization('Owner', 'Owner')].map((each) => ({
          ...each,
          nodes,
        })),
      },
    })
    const changed = { 'lists its signers': [], 'accepts any writer': ['Mallory'] }[form] ?? ['Mallory', 'Owner']
    if (changed.length > 0) config = setPolicy(config, '/Channel/Orderer/BlockValidation', 'ANY Writers')
    for (const name of changed) {
      const { values } = config.channelGroup!.groups.get('Orderer')!.groups.get(name)!
      values.set('MSP', { ...values.get('MSP')!, version: 1 })
    }
    const channel = channelConfigFrom('main', config, new X509IdentityProvider(new InlineSignaturePool()))
    const found = nodesOf(channel).map(({ mspId, isConsenter, isDisputed = false }) => [mspId, isConsenter, isDisputed])
    if (changed.length < 2) return expect(found).toEqual([['OwnerMSP', true, false]])
    expect(found).toEqual(['MalloryMSP', 'OwnerMSP'].map((mspId) => [mspId, true, true]))
    expect(() => withOrderersAsBlockSigners(channel, [])).toThrow('first remove the organization that has copied it')
  },
)
