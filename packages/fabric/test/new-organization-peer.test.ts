import { createPrivateKey } from 'node:crypto'
import * as grpc from '@grpc/grpc-js'
import { type FabricServices, serveFabric } from '@heddle/fabric'
import { createNetwork, defineChaincode, type Network } from '@heddle/sdk'
import { connect, type Gateway, signers } from '@hyperledger/fabric-gateway'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { lateState } from '../../sdk/test/support/network/late-state.fixture.ts'

const notes = defineChaincode({
  write: (stub, key = '', text = '') => stub.putState(key, Buffer.from(text)),
  read: (stub, key = '') => stub.getState(key),
})

/** The new organization's peer commits only the genesis block until this resolves. */
let disk: PromiseWithResolvers<void>

const stateDb = lateState('peer0.org2', () => disk.promise)

let network: Network
let services: FabricServices
let client: grpc.Client
let gateway: Gateway
let adding: Promise<unknown>

beforeEach(async () => {
  disk = Promise.withResolvers()
  network = await createNetwork({
    organizations: ['Org1', 'Org2'],
    channels: { main: { organizations: ['Org1'] } },
    chaincodes: { notes: { chaincode: notes } },
    stateDb,
    base: import.meta.url,
  })
  adding = network.channel('main').addOrganization('Org2')
  await expect.poll(() => network.peer('peer0.org2').api.channels).toEqual(['main'])
  services = await serveFabric(network)
  client = new grpc.Client(services.address('peer0.org2')!, grpc.credentials.createInsecure())
  const { mspId, certificate, privateKey } = network.organization('Org2').identity('admin')
  gateway = connect({
    client,
    identity: { mspId, credentials: Buffer.from(certificate) },
    signer: signers.newPrivateKeySigner(createPrivateKey(privateKey)),
  })
})
afterEach(async () => {
  disk.resolve()
  gateway.close()
  client.close()
  await adding
  await services.stop()
  await network.stop()
})

it("a peer that has not yet committed the block that adds its organization tells that organization's clients to retry", async () => {
  const main = gateway.getNetwork('main')
  const again = { code: grpc.status.UNAVAILABLE, message: expect.stringContaining('Org2MSP is not a member yet; try again') }
  const notes = main.getContract('notes')
  // According to the peer's stale config, only Org1 has to endorse, and the transaction would later be invalid.
  await expect(notes.submitTransaction('write', 'a', 'b')).rejects.toMatchObject(again)
  // No other organization's peer can answer a query for this organization's approvals.
  const approved = main
    .getContract('_lifecycle')
    .newProposal('QueryApprovedChaincodeDefinition', { endorsingOrganizations: ['Org2MSP'] })
  await expect(approved.evaluate()).rejects.toMatchObject({
    code: grpc.status.UNAVAILABLE,
    details: [{ message: again.message }],
  })
  await expect(main.getChaincodeEvents('notes').then((events) => events[Symbol.asyncIterator]().next())).rejects.toMatchObject(
    again,
  )
  // 503 SERVICE_UNAVAILABLE, because clients treat 403 as permanent.
  await expect(main.getBlockEvents().then((blocks) => blocks[Symbol.asyncIterator]().next())).rejects.toThrow('503')

  disk.resolve()
  await adding
  const blocks = await main.getBlockEvents({ startBlock: 0n })
  for await (const block of blocks) {
    expect(block.getHeader()!.getNumber()).toBe(0)
    break
  }
})
