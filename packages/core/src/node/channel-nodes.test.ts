import { expect, it } from 'vitest'
import { TestNetwork } from '../../test/support/transport/tcp.fixture.ts'
import { channelConfigFrom } from '../channel/config/load-config.ts'
import { genesisConfig } from '../channel/genesis/genesis-block.ts'
import { setPolicy } from '../channel/update/edit-config.ts'
import { EtcdRaftConfigMetadata } from '../model/messages/etcdraft.ts'
import { withOrderersAsBlockSigners } from '../network/review-block-signers.ts'
import { mspConfig } from '../pki/ca/msp-definition.ts'
import { nodesOf } from './channel-nodes.ts'

it.each(['lists its signers', 'accepts any writer', 'accepts any writer and the owner has changed its MSP'])(
  "an orderer organization cannot claim another's Raft consenter where BlockValidation %s",
  (form) => {
    const network = new TestNetwork(['OwnerMSP', 'MalloryMSP', 'PeerMSP'])
    const { certificate, identity } = network.enroll('OwnerMSP', 'orderer.example.com', 'orderer')
    const address = { host: 'example.com', port: 7050 }
    const organization = (name: string, ...issuers: string[]) => ({
      name,
      mspConfig: mspConfig({ mspId: `${name}MSP`, roots: issuers.map((each) => network.authority(`${each}MSP`).certificate) }),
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
    const channel = channelConfigFrom('main', config, network.provider)
    const found = nodesOf(channel).map(({ mspId, isConsenter, isDisputed = false }) => [mspId, isConsenter, isDisputed])
    if (changed.length < 2) return expect(found).toEqual([['OwnerMSP', true, false]])
    expect(found).toEqual(['MalloryMSP', 'OwnerMSP'].map((mspId) => [mspId, true, true]))
    expect(() => withOrderersAsBlockSigners(channel, [])).toThrow('first remove the organization that has copied it')
  },
)
