import { createPrivateKey } from 'node:crypto'
import { networkInterfaces } from 'node:os'
import * as grpc from '@grpc/grpc-js'
import { KVRWSet } from '@heddle/api/model'
import { type FabricServices, serveFabric } from '@heddle/fabric'
import { createNetwork, defineChaincode, type Network } from '@heddle/sdk'
import { type ConnectOptions, connect, type Gateway, signers } from '@hyperledger/fabric-gateway'
import type { ledger } from '@hyperledger/fabric-protos'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'

const asset = defineChaincode({
  async put(stub, key = '', value = '') {
    await stub.putState(key, Buffer.from(value))
    stub.setEvent('put', Buffer.from(key))
    return value
  },
  async get(stub, key = '') {
    const value = await stub.getState(key)
    if (value.length === 0) throw new Error(`there is no ${key}`)
    return value
  },
})

let network: Network
let services: FabricServices
const clients: grpc.Client[] = []
const gateways: Gateway[] = []

beforeEach(async () => {
  network = await createNetwork({
    organizations: ['Org1', 'Org2'],
    base: import.meta.url,
    chaincodes: { asset: { chaincode: asset, endorsement: "AND('Org1MSP.peer','Org2MSP.peer')" } },
  })
  services = await serveFabric(network)
})
afterEach(async () => {
  for (const gateway of gateways.splice(0)) gateway.close()
  for (const client of clients.splice(0)) client.close()
  await services.stop()
  await network.stop()
})

function client(node = 'peer0.org1'): grpc.Client {
  const created = new grpc.Client(services.address(node)!, grpc.credentials.createInsecure())
  clients.push(created)
  return created
}

/** Connects Fabric's client library as an application would. */
function gateway(options: Partial<ConnectOptions> = {}, organization = 'Org1', node = 'peer0.org1'): Gateway {
  const { mspId, certificate, privateKey } = network.organization(organization).identity('client')
  const created = connect({
    client: client(node),
    identity: { mspId, credentials: Buffer.from(certificate) },
    signer: signers.newPrivateKeySigner(createPrivateKey(privateKey)),
    ...options,
  })
  gateways.push(created)
  return created
}

const contract = (options: Partial<ConnectOptions> = {}, organization = 'Org1', node = 'peer0.org1') =>
  gateway(options, organization, node).getNetwork('main').getContract('asset')
const text = (bytes: Uint8Array): string => Buffer.from(bytes).toString()

const hasIPv6 = Object.values(networkInterfaces()).some((all) => all?.some(({ address }) => address === '::1'))

describe('the Fabric Gateway client library', () => {
  it.runIf(hasIPv6)('reaches a node at the IPv6 address that the services report', async () => {
    await services.stop()
    services = await serveFabric(network, { endpoint: () => ({ host: '::1' }) })
    expect(text(await contract().submitTransaction('put', 'a', '1'))).toBe('1')
  })

  it('submits and evaluates', async () => {
    expect(text(await contract().submitTransaction('put', 'a', '1'))).toBe('1')
    expect(text(await contract().evaluateTransaction('get', 'a'))).toBe('1')
    expect(text(await contract({}, 'Org2', 'peer0.org2').evaluateTransaction('get', 'a'))).toBe('1')
  })

  it('endorses and submits in separate steps and gets the block number', async () => {
    const proposal = contract().newProposal('put', { arguments: ['b', '2'] })
    const transaction = await proposal.endorse()
    expect(text(transaction.getResult())).toBe('2')
    const commit = await transaction.submit()
    const status = await commit.getStatus()
    expect(status).toMatchObject({ successful: true, code: 0, transactionId: proposal.getTransactionId() })
    expect((await network.peer('peer0.org1').block('main', Number(status.blockNumber)))?.data).toHaveLength(1)
  })

  it('signs each step offline', async () => {
    const sign = signers.newPrivateKeySigner(createPrivateKey(network.organization('Org1').identity('client').privateKey))
    const offline = gateway({ signer: undefined as never })
    const draft = offline
      .getNetwork('main')
      .getContract('asset')
      .newProposal('put', { arguments: ['c', '3'] })
    const proposal = offline.newSignedProposal(draft.getBytes(), await sign(draft.getDigest()))
    const unsigned = await proposal.endorse()
    const transaction = offline.newSignedTransaction(unsigned.getBytes(), await sign(unsigned.getDigest()))
    const waiting = await transaction.submit()
    const commit = offline.newSignedCommit(waiting.getBytes(), await sign(waiting.getDigest()))
    expect(await commit.getStatus()).toMatchObject({ successful: true })
  })

  it('receives chaincode events from a start block and resumes from a checkpoint', async () => {
    for (const key of ['a', 'b', 'c']) await contract().submitTransaction('put', key, '1')
    const seen: string[] = []
    let second: { blockNumber: bigint; transactionId: string } | undefined
    const from = gateway().getNetwork('main')
    await using events = disposable(await from.getChaincodeEvents('asset', { startBlock: 0n }))
    for await (const event of events.of) {
      seen.push(text(event.payload))
      if (seen.length === 2) second = event
      if (seen.length === 3) break
    }
    expect(seen).toEqual(['a', 'b', 'c'])
    const checkpoint = { getBlockNumber: () => second!.blockNumber, getTransactionId: () => second!.transactionId }
    await using later = disposable(await from.getChaincodeEvents('asset', { checkpoint }))
    for await (const event of later.of) {
      expect(text(event.payload)).toBe('c')
      break
    }
  })

  it('receives full blocks, filtered blocks and blocks with private data', async () => {
    await contract().submitTransaction('put', 'a', '1')
    const from = gateway().getNetwork('main')
    await using blocks = disposable(await from.getBlockEvents({ startBlock: 0n }))
    const numbers: number[] = []
    for await (const block of blocks.of) {
      numbers.push(block.getHeader()!.getNumber())
      if (numbers.length === network.channel('main').height) break
    }
    expect(numbers).toEqual(numbers.map((_, i) => i))
    await using filtered = disposable(await from.getFilteredBlockEvents({ startBlock: BigInt(numbers.length - 1) }))
    for await (const block of filtered.of) {
      const [transaction] = block.getFilteredTransactionsList()
      expect(block.getChannelId()).toBe('main')
      expect(transaction?.getTxValidationCode()).toBe(0)
      const [action] = transaction!.getTransactionActions()!.getChaincodeActionsList()
      expect(action?.getChaincodeEvent()?.getEventName()).toBe('put')
      expect(action?.getChaincodeEvent()?.getPayload()).toHaveLength(0)
      break
    }
    await using both = disposable(await from.getBlockAndPrivateDataEvents({ startBlock: BigInt(numbers.length - 1) }))
    for await (const block of both.of) {
      expect(block.getBlock()!.getHeader()!.getNumber()).toBe(numbers.length - 1)
      expect(block.getBlock()!.getData()!.getDataList()).toHaveLength(1)
      expect(block.getPrivateDataMapMap().getLength()).toBe(0)
      break
    }
  })

  it('receives the private data that the peer has, except member-only collections of others', async () => {
    const policy = "OR('Org1MSP.member')"
    const collections = [true, false].map((memberOnlyRead) => ({
      name: memberOnlyRead ? 'closed' : 'open',
      policy,
      memberOnlyRead,
      requiredPeerCount: 0,
      maxPeerCount: 1,
    }))
    const chaincode = defineChaincode({
      async put(stub) {
        for (const { name } of collections) await stub.putPrivateData(name, 'key', stub.getTransient().get('value')!)
      },
    })
    await network.channel('main').deploy('vault', { chaincode, collections, endorsement: "OR('Org1MSP.peer')" })
    const proposal = gateway()
      .getNetwork('main')
      .getContract('vault')
      .newProposal('put', { transientData: { value: 'secret' } })
    const { blockNumber } = await (await (await proposal.endorse()).submit()).getStatus()
    const delivered = async (organization: string, node: string) => {
      const from = gateway({}, organization, node).getNetwork('main')
      await using events = disposable(await from.getBlockAndPrivateDataEvents({ startBlock: blockNumber }))
      for await (const event of events.of)
        return [...event.getPrivateDataMapMap().entries()].flatMap(([txNumber, sets]: [number, ledger.rwset.TxPvtReadWriteSet]) =>
          sets.getNsPvtRwsetList().flatMap((ofChaincode) =>
            ofChaincode.getCollectionPvtRwsetList().map((set) => {
              const { key, value } = KVRWSet.decode(set.getRwset_asU8()).writes[0]!
              return `${txNumber} ${ofChaincode.getNamespace()} ${set.getCollectionName()} ${key} ${Buffer.from(value)}`
            }),
          ),
        )
      throw new Error('the stream ended')
    }
    expect(await delivered('Org1', 'peer0.org1')).toEqual(['0 vault closed key secret', '0 vault open key secret'])
    expect(await delivered('Org2', 'peer0.org1')).toEqual(['0 vault open key secret'])
    expect(await delivered('Org1', 'peer0.org2')).toEqual([])
  })
})

function disposable<T>(of: T & { close(): void }): { of: T } & AsyncDisposable {
  return { of, [Symbol.asyncDispose]: async () => of.close() }
}
