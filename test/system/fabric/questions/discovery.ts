import {
  type ChaincodeCall,
  type DiscoveredPeer,
  type DiscoveryQuery,
  DiscoveryRequest,
  DiscoveryResponse,
  GossipMessage,
  type Input,
  MSPRole,
  SignedDiscoveryRequest,
} from '@heddle/api/model'
import { CHANNEL } from '../layout.ts'
import type { MixedNetwork } from '../mixed-network.ts'
import { COLLECTION } from '../records.ts'
import type { StockClient } from '../stock-client.ts'
import { type Answers, failed, shown, wording } from './answers.ts'

const channel = CHANNEL
const calling = (...chaincodes: Input<ChaincodeCall>[]) => ({ channel, ccQuery: { interests: [{ chaincodes }] } })
const records = (call: Input<ChaincodeCall>) => calling({ name: 'records', ...call })
const signedBy = (n: number, ...mspIds: string[]) => ({
  identities: mspIds.map((mspIdentifier) => ({ principal: MSPRole.encode({ mspIdentifier }) })),
  rule: { nOutOf: { n, rules: mspIds.map((_, i) => ({ signedBy: i })) } },
})
const onlyKeys = (...keyPolicies: ReturnType<typeof signedBy>[]) => records({ keyPolicies, disregardNamespacePolicy: true })
const having = (name: string, ...collectionNames: string[]) => ({
  channel,
  peerQuery: { filter: { chaincodes: [{ name, collectionNames }] } },
})

export const PEERS = { channel, peerQuery: {} }

const QUERIES: Record<string, Input<DiscoveryQuery>> = {
  config: { channel, configQuery: {} },
  'config of an unknown channel': { channel: 'other', configQuery: {} },
  'config without a channel': { configQuery: {} },
  'no query': { channel },
  'local peers': { localPeers: {} },
  'local peers of a channel': { channel, localPeers: {} },
  peers: PEERS,
  'peers with a chaincode': having('records'),
  'peers with an unknown chaincode': having('other'),
  'peers in a collection': having('records', COLLECTION),
  'peers in an implicit collection': having('records', '_implicit_org_Org2MSP'),
  'peers in an unknown collection': having('records', 'other'),
  endorsers: records({}),
  'endorsers without an interest': { channel, ccQuery: {} },
  'endorsers without a chaincode': calling(),
  'endorsers of an empty name': calling({}),
  'endorsers of an unknown chaincode': calling({ name: 'other' }),
  'endorsers of _lifecycle': calling({ name: '_lifecycle' }),
  'endorsers of qscc': calling({ name: 'qscc' }),
  'endorsers of two calls': calling({ name: 'records' }, { name: 'records', collectionNames: [COLLECTION] }),
  'endorsers of an unknown collection': records({ collectionNames: ['other'] }),
  ...Object.fromEntries(
    [COLLECTION, '_implicit_org_Org2MSP'].flatMap((name) =>
      [{}, { noPrivateReads: true }, { noPublicWrites: true }, { noPrivateReads: true, noPublicWrites: true }].map((flags) => [
        `endorsers of ${name} ${shown(flags)}`,
        records({ collectionNames: [name], ...flags }),
      ]),
    ),
  ),
  'endorsers with a key policy': records({ keyPolicies: [signedBy(1, 'Org1MSP')] }),
  'endorsers of no policy': onlyKeys(),
  'endorsers of a key with either organization': onlyKeys(signedBy(1, 'Org1MSP', 'Org2MSP')),
  'endorsers of two keys': onlyKeys(signedBy(1, 'Org1MSP'), signedBy(1, 'Org2MSP')),
  'endorsers of a key with two peers of Org1': onlyKeys(signedBy(2, 'Org1MSP', 'Org1MSP')),
  'endorsers of a key with two peers of Org2': onlyKeys(signedBy(2, 'Org2MSP', 'Org2MSP')),
  'endorsers of a key with a stranger': onlyKeys(signedBy(1, 'Org9MSP')),
}

export async function askDiscovery(network: MixedNetwork): Promise<Answers> {
  const [user, admin] = [network.client(network.peers[0]!), network.client(network.peers[0]!, 'Admin')]
  const answers: Answers = {}
  for (const [name, query] of Object.entries(QUERIES)) answers[name] = await discover(admin, query).catch(failed)
  for (const name of ['peers', 'local peers']) answers[`${name}, as a user`] = await discover(user, QUERIES[name]!)
  answers["peers, with another's signature"] = await discover(user, PEERS, admin)
  return answers
}

export async function discover(client: StockClient, query: Input<DiscoveryQuery>, signer = client): Promise<string> {
  const authentication = { clientIdentity: client.identity, clientTlsCertHash: client.certificateHash }
  const payload = DiscoveryRequest.encode({ authentication, queries: [query] })
  const request = SignedDiscoveryRequest.encode({ payload, signature: await signer.sign(payload) })
  const { error, configResult, members, ccQueryRes } = DiscoveryResponse.decode(
    await client.call('/discovery.Discovery/Discover', request),
  ).results[0]!
  if (error !== undefined) return `error | ${wording(error.content)}`
  if (members !== undefined)
    return shown(new Map([...members.peersByOrg].map(([mspId, { peers }]) => [mspId, peers.map(described).sort()])))
  // The names of the groups and the order of the layouts mean nothing.
  const plans = ccQueryRes?.content.map(({ chaincode, layouts, endorsersByGroups }) => ({
    [chaincode]: layouts
      .map(({ quantitiesByGroup }) =>
        [...quantitiesByGroup]
          .map(([group, count]) => `${count} of ${endorsersByGroups.get(group)!.peers.map(endpointOf).sort()}`)
          .sort()
          .join(' and '),
      )
      .sort(),
  }))
  return shown(plans ?? configResult)
}

function endpointOf({ membershipInfo }: DiscoveredPeer): string {
  return GossipMessage.decode(membershipInfo!.payload).aliveMsg!.membership!.endpoint
}

function described(peer: DiscoveredPeer): string {
  const { ledgerHeight, chaincodes } =
    (peer.stateInfo && GossipMessage.decode(peer.stateInfo.payload).stateInfo?.properties) ?? {}
  return shown({
    at: endpointOf(peer),
    identity: peer.identity,
    ledgerHeight,
    chaincodes: chaincodes?.map(({ name, version }) => `${name}:${version}`).sort(),
  })
}
