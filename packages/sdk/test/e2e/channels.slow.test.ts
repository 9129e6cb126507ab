import { definePlugin } from '@heddle/api/state-db'
import { createGateway } from '@heddle/client/host'
import { createNetwork, defineChaincode, type Network } from '@heddle/sdk'
import { memoryStateDb } from '@heddle/storage/internal/state-db/memory/plugin'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { asset, text } from '../support/network/asset.fixture.ts'

const caller = defineChaincode({
  async read(stub, chaincode = '', channel = '', key = '') {
    const { status, message, payload } = await stub.invokeChaincode(chaincode, ['get', key], channel)
    if (status !== 200) throw new Error(message)
    return payload
  },
  async write(stub, chaincode = '', channel = '', key = '', value = '') {
    await stub.putState(`wrote ${key}`, value)
    await stub.invokeChaincode(chaincode, ['put', key, value], channel)
    stub.setEvent('called', Buffer.from(key))
  },
})

let network: Network
beforeEach(async () => {
  network = await createNetwork({
    organizations: ['Org1', 'Org2', 'Org3'],
    base: import.meta.url,
    channels: {
      all: {},
      pair: { organizations: ['Org1', 'Org2'] },
    },
    chaincodes: {
      asset: { chaincode: asset, endorsement: "OR('Org1MSP.peer','Org2MSP.peer','Org3MSP.peer')" },
      caller: { chaincode: caller, endorsement: "OR('Org1MSP.peer','Org2MSP.peer')" },
    },
  })
})
afterEach(() => network.stop())

const asset1 = (channel: string, organization = 'Org1') => network.gateway(organization).channel(channel).contract('asset')
const failure = (work: Promise<unknown>): Promise<unknown> =>
  work.then(
    () => undefined,
    (error: unknown) => error,
  )
const first = async <T>(stream: AsyncIterable<T>): Promise<T | undefined> => {
  for await (const each of stream) return each
  return undefined
}

describe('channels of one network', () => {
  it('isolate state, heights and events', async () => {
    const heights = { all: network.channel('all').height, pair: network.channel('pair').height }
    await asset1('all').submit('put', 'a', 'all')
    await asset1('pair').submit('put', 'a', 'pair')
    await asset1('pair').submit('put', 'b', 'pair')
    expect(text(await asset1('all').evaluate('get', 'a'))).toBe('all')
    expect(text(await asset1('all').evaluate('get', 'b'))).toBe('')
    expect(network.channel('all').height).toBe(heights.all + 1)
    expect(network.channel('pair').height).toBe(heights.pair + 2)
    const keys: string[] = []
    const events = network.gateway('Org1').channel('pair').chaincodeEvents('asset', { startBlock: 0 })
    for await (const { payload } of events) if (keys.push(text(payload)) === 2) break
    expect(keys).toEqual(['a', 'b'])
  })

  it('each have their own transaction IDs', async () => {
    const transaction = await asset1('pair').newProposal('put', 'a', '1').endorse()
    const { blockNumber } = await (await transaction.submit()).getStatus()
    expect((await network.channel('pair').block(blockNumber))?.envelope(0).txId).toBe(transaction.getTransactionId())
    for await (const block of network.channel('all').blocks())
      for (let i = 0; i < block.data.length; i++) expect(block.envelope(i).txId).not.toBe(transaction.getTransactionId())
  })

  it('each have their own configuration', async () => {
    await network.channel('pair').setBatchSize({ maxMessageCount: 3 })
    expect(network.channel('all').config.sequence).toBe(0)
    expect(network.channel('all').config.ordering.batchSize.maxMessageCount).toBe(500)
  })

  it('let a chaincode read another channel but not write to it', async () => {
    await asset1('all').submit('put', 'a', '1')
    const caller1 = network.gateway('Org1').channel('pair').contract('caller')
    expect(text(await caller1.evaluate('read', 'asset', 'all', 'a'))).toBe('1')
    const height = network.channel('all').height
    await caller1.submit('write', 'asset', 'all', 'a', '2')
    expect(text(await caller1.evaluate('read', 'asset', 'all', 'a'))).toBe('1')
    expect(network.channel('all').height).toBe(height)
  })

  it("include the writes of a chaincode called on the same channel, but only the caller's event", async () => {
    const startBlock = network.channel('pair').height
    await network.gateway('Org1').channel('pair').contract('caller').submit('write', 'asset', '', 'a', '2')
    expect(text(await asset1('pair').evaluate('get', 'a'))).toBe('2')
    await asset1('pair').submit('put', 'end', '1')
    const channel = network.gateway('Org1').channel('pair')
    expect(await first(channel.chaincodeEvents('caller', { startBlock }))).toMatchObject({ eventName: 'called' })
    expect(text((await first(channel.chaincodeEvents('asset', { startBlock })))!.payload)).toBe('end')
  })
})

describe('an organization that is not a channel member', () => {
  it('has no peer on the channel', () => {
    expect(() => network.peer('peer0.org3').height('pair')).toThrow(/has not joined channel 'pair'/)
    expect(network.channel('pair').config.organizations.application.map(({ name }) => name)).toEqual(['Org1', 'Org2'])
  })

  it('cannot evaluate or get endorsements', async () => {
    await asset1('pair').submit('put', 'a', 'secret')
    expect(await failure(asset1('pair', 'Org3').evaluate('get', 'a'))).toMatchObject({ code: 'EVALUATE_REFUSED' })
    expect(await failure(asset1('pair', 'Org3').submit('put', 'a', '1'))).toMatchObject({ code: 'ENDORSE_REFUSED' })
  })

  it('cannot submit to the orderers', async () => {
    const org1 = network.organization('Org1').identity('client')
    const org3 = network.organization('Org3').identity('client')
    // A member gets the endorsements; the non-member signs and submits the envelope.
    const transaction = await asset1('pair').newProposal('put', 'a', '1').endorse()
    const forged = network.gateway({ mspId: org1.mspId, identity: org1.identity, signer: org3.signer! })
    expect(await failure(forged.newTransaction(transaction.getBytes()).submit())).toMatchObject({ code: 'SUBMIT_REFUSED' })
  })

  it('receives no blocks, events or commit statuses', async () => {
    const transaction = await asset1('pair').newProposal('put', 'a', 'secret').endorse()
    await (await transaction.submit()).getStatus()
    const nonMember = network.gateway('Org3').channel('pair')
    expect(await failure(first(nonMember.blockEvents({ startBlock: 0 })))).toMatchObject({ code: 'EVENTS_REFUSED' })
    expect(await failure(first(nonMember.chaincodeEvents('asset', { startBlock: 0 })))).toMatchObject({ code: 'EVENTS_REFUSED' })
    const commit = await (await asset1('pair').newProposal('put', 'b', '1').endorse()).submit()
    expect(await failure(network.gateway('Org3').newCommit(commit.getBytes()).getStatus())).toMatchObject({
      code: 'COMMIT_STATUS_REFUSED',
    })
    expect(await commit.getStatus()).toMatchObject({ successful: true })
  })

  it('cannot read the channel through a chaincode on its own channel', async () => {
    await asset1('pair').submit('put', 'a', 'secret')
    // Org1's peer has joined both channels, but Org3's client may read only one of them.
    const proposal = network
      .gateway('Org3')
      .channel('all')
      .contract('caller')
      .newProposal('read', 'asset', 'pair', 'a', { endorsingOrganizations: ['Org1MSP'] })
    expect(await failure(proposal.evaluate())).toMatchObject({ code: 'EVALUATE_REFUSED' })
    expect(await failure(proposal.endorse())).toMatchObject({ code: 'ENDORSE_REFUSED' })
  })
})

it('a restarting peer serves no calls until all channels are open, because chaincode may call across channels', async () => {
  const asked = Promise.withResolvers<void>()
  let ready: Promise<void> | undefined
  const slow = definePlugin<'stateDb'>({
    name: 'slow',
    provides: 'stateDb',
    capabilities: memoryStateDb.capabilities,
    async create(context) {
      const provider = await memoryStateDb.create(context, {})
      const open = async (channel: string) => {
        if (channel === 'side' && ready !== undefined) {
          asked.resolve()
          await ready
        }
        return provider.open(channel)
      }
      return { ...provider, open, close: () => provider.close() }
    },
  })
  await using one = await createNetwork({
    organizations: ['Org1'],
    base: import.meta.url,
    stateDb: { use: slow },
    channels: { main: {}, side: {} },
    chaincodes: { asset: { chaincode: asset }, caller: { chaincode: caller } },
  })
  await one.gateway('Org1').channel('side').contract('asset').submit('put', 'a', '1')
  const read = () => one.gateway('Org1').channel('main').contract('caller').evaluate('read', 'asset', 'side', 'a')
  const peer = one.peer('peer0.org1')
  await peer.stop()
  const opening = Promise.withResolvers<void>()
  ready = opening.promise
  const starting = peer.start()
  await asked.promise
  expect(await failure(read())).toMatchObject({ code: 'EVALUATE_UNAVAILABLE' })
  opening.resolve()
  await starting
  expect(text(await read())).toBe('1')
})

it('a peer that is still opening its channels returns a retryable error to remote clients', async () => {
  let opened: Promise<unknown> = Promise.resolve()
  await using one = await createNetwork({
    organizations: ['Org1'],
    channels: { main: {}, side: {} },
    chaincodes: { asset: { chaincode: asset } },
    overrides: {
      async channel(_container, { channel, node }) {
        if (channel === 'side' && node.role === 'peer') await opened
      },
    },
  })
  const peer = one.peer('peer0.org1')
  const { gateway, discovery, authorize } = peer.api
  const unsigned = { data: new Uint8Array(0), identity: new Uint8Array(0), signature: new Uint8Array(0) }
  const outcomes = async () => ({
    endorse: await failure(
      createGateway(gateway, one.organization('Org1').identity('admin'), {})
        .channel('main')
        .contract('asset')
        .submit('put', 'a', '1'),
    ),
    authorize: await failure(authorize.call(peer.api, 'event/Block', 'side', unsigned)),
    discover: await failure(discovery.authorize('side', unsigned)),
  })
  await peer.stop()
  const held = Promise.withResolvers<void>()
  opened = held.promise
  const starting = peer.start()
  await expect.poll(() => peer.status().channels.map(({ channel }) => channel), { timeout: 60_000 }).toEqual(['main'])
  expect(await outcomes()).toMatchObject({
    endorse: { code: 'ENDORSE_UNAVAILABLE' },
    authorize: { code: 'NODE_STOPPED' },
    discover: { code: 'NODE_STOPPED' },
  })
  held.resolve()
  await starting
  expect((await outcomes()).endorse).toBeUndefined()
})
