import { join } from 'node:path'
import { createNetwork, defineChaincode, KeyEndorsementPolicy, type Network, type NetworkOptions } from '@heddle/sdk'
import { text } from '../support/network/asset.fixture.ts'

const MEMBERS = "OR('Org1MSP.member','Org2MSP.member')"

const records = defineChaincode({
  put: (stub, key = '', value = '') => stub.putState(key, Buffer.from(value)),
  get: (stub, key = '') => stub.getState(key),
  async add(stub, key = '') {
    await stub.putState(key, Buffer.from(`${Number(text(await stub.getState(key))) + 1}`))
  },
  remove: (stub, key = '') => stub.deleteState(key),
  async range(stub, start = '', end = '') {
    const entries: string[] = []
    for await (const { key, value } of stub.getStateByRange(start, end)) entries.push(`${key}=${text(value)}`)
    return entries.join()
  },
  async history(stub, key = '') {
    const values: string[] = []
    for await (const { value } of stub.getHistoryForKey(key)) values.push(text(value))
    return values.join()
  },
  hide: (stub, key = '', collection = 'shared') => stub.putPrivateData(collection, key, stub.getTransient().get('value')!),
  reveal: (stub, key = '', collection = 'shared') => stub.getPrivateData(collection, key),
  async renew(stub, key = '', collection = 'shared') {
    const policy = new KeyEndorsementPolicy()
    policy.addOrgs('MEMBER', 'Org1MSP')
    await stub.setPrivateDataValidationParameter(collection, key, policy.getPolicy())
  },
  async owned(stub, owner = '') {
    const keys: string[] = []
    for await (const { key } of stub.getQueryResult(JSON.stringify({ selector: { owner } }))) keys.push(key)
    return keys.join()
  },
  purge: (stub, key = '') => stub.purgePrivateData('shared', key),
})

/** Two peers of two organizations and their orderers in a folder, with small block files. */
export class Records {
  network!: Network
  readonly folder: string
  options: Partial<NetworkOptions>

  constructor(folder: string, options: Partial<NetworkOptions>) {
    this.folder = folder
    this.options = options
  }

  async start(): Promise<void> {
    const own = "OR('Org1MSP.member')"
    const collections = [
      { name: 'shared', policy: MEMBERS, maxPeerCount: 1, requiredPeerCount: 0 },
      { name: 'own', policy: own, maxPeerCount: 0 },
      { name: 'brief', policy: own, maxPeerCount: 0, blockToLive: 3 },
    ]
    this.network = await createNetwork({
      organizations: ['Org1', 'Org2'],
      storage: { folder: this.folder },
      log: { level: process.env.HEDDLE_TEST_LOG === undefined ? 'silent' : 'warn' },
      blockStore: { use: 'files', options: { segmentBytes: 32 << 10 } },
      chaincodes: {
        records: { chaincode: records, endorsement: MEMBERS, collections, indexes: [{ name: 'byOwner', fields: ['owner'] }] },
      },
      ...this.options,
    })
  }

  path(node: string, ...path: string[]): string {
    return join(this.folder, 'nodes', node, 'ledgers/main', ...path)
  }

  node(name: string) {
    return name.startsWith('peer') ? this.network.peer(name) : this.network.orderer(name)
  }

  contract(organization = 'Org1') {
    return this.network.gateway(organization).contract('records')
  }

  async ask(organization: string, name: string, ...args: string[]): Promise<string> {
    return text(await this.contract(organization).evaluate(name, ...args, { endorsingOrganizations: [`${organization}MSP`] }))
  }

  async hide(key: string, value: string, collection = 'shared'): Promise<void> {
    const options = { transient: { value: Buffer.from(value) }, endorsingOrganizations: ['Org1MSP'] }
    await this.contract().submit('hide', key, collection, options)
  }

  /** Writes a private value that both peers have before it is committed. */
  async share(key: string, value: string): Promise<void> {
    const options = { transient: { value: Buffer.from(value) }, endorsingOrganizations: ['Org1MSP', 'Org2MSP'] }
    await this.contract().submit('hide', key, 'shared', options)
  }
}
