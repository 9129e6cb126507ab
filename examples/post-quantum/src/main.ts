import { X509Certificate } from 'node:crypto'
import { createNetwork, defineChaincode } from '@heddle/sdk'
import mlDsa from './ml-dsa.ts'

await using network = await createNetwork({
  base: import.meta.url,
  identity: mlDsa,
  ordering: 'bft',
  orderers: 4,
  organizations: ['Org1', 'Org2'],
  chaincodes: { notes: { chaincode: defineChaincode({ put: (stub, key = '', text = '') => stub.putState(key, text) }) } },
  log: { level: 'warn' },
})
await network.gateway('Org1').contract('notes').submit('put', 'greeting', 'hello')

const peer = network.peer('peer0.org1')
const transaction = (await peer.block('main', peer.height('main') - 1))!.envelope(0)
const { publicKey } = new X509Certificate(network.organization('Org1').identity('client').certificate)
console.log(`committed with an ${publicKey.asymmetricKeyType} signature of ${transaction.signature.length} bytes`)
