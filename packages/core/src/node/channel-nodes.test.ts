import { expect, it } from 'vitest'
import { TestNetwork } from '../../test/support/transport/tcp.fixture.ts'
import { channelConfigFrom } from '../channel/config/load-config.ts'
import { genesisConfig } from '../channel/genesis/genesis-block.ts'
import { setPolicy } from '../channel/update/edit-config.ts'
import { EtcdRaftConfigMetadata } from '../model/messages/etcdraft.ts'
import { mspConfig } from '../pki/ca/msp-definition.ts'
import { nodesOf } from './channel-nodes.ts'

it.each(['lists its signers', 'accepts any writer'])(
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
    if (form === 'accepts any writer') {
      config = setPolicy(config, '/Channel/Orderer/BlockValidation', 'ANY Writers')
      const { values } = config.channelGroup!.groups.get('Orderer')!.groups.get('Mallory')!
      values.set('MSP', { ...values.get('MSP')!, version: 1 })
    }
    const found = nodesOf(channelConfigFrom('main', config, network.provider))
    expect(found.map(({ mspId, isConsenter }) => [mspId, isConsenter])).toEqual([['OwnerMSP', true]])
  },
)
