import type { Dissemination, PeerChannelHost } from '@heddle/api/dissemination'
import type { IdentityProvider } from '@heddle/api/identity'
import { Block } from '@heddle/api/ledger'
import { BlockchainInfo } from '@heddle/api/model'
import type { StateDB } from '@heddle/api/state-db'
import { X509IdentityProvider } from '@heddle/identity-x509/internal/msp/x509-identity-provider'
import { InlineSignaturePool } from '@heddle/identity-x509/internal/signature-pool/inline-signature-pool'
import { createNetwork, type Network, Tokens } from '@heddle/sdk'
import { MemoryStateDB } from '@heddle/storage/internal/state-db/memory/memory-state-db'
import { afterEach, describe, expect, it } from 'vitest'
import { asset, BOTH } from '../support/network/asset.fixture.ts'

let network: Network
afterEach(() => network.stop())

/** Starts a network in which Org2's peer receives its blocks from the test instead of the orderers. */
async function withManualDelivery(state?: StateDB, identity?: IdentityProvider): Promise<PeerChannelHost> {
  let fed: PeerChannelHost | undefined
  const byHand: Dissemination = {
    start: async () => {},
    stop: async () => {},
    leave: async () => {},
    status: () => ({}),
    join: async (channel) => {
      fed = channel
    },
  }
  network = await createNetwork({
    organizations: ['Org1', 'Org2'],
    base: import.meta.url,
    log: { level: 'silent' },
    overrides: {
      node: (container, { name }) => {
        if (name !== 'peer0.org2') return
        container.registerInstance(Tokens.Dissemination, byHand)
        if (identity !== undefined) container.registerInstance(Tokens.IdentityProvider, identity)
      },
      channel: (container, { node }) => {
        if (node.name === 'peer0.org2' && state !== undefined) container.registerInstance(Tokens.StateDB, state)
      },
    },
  })
  return fed!
}

const blockOf = async (number: number): Promise<Block> => Block.decode((await network.channel('main').block(number))!.encode())
/** Returns a block as an orderer delivers it, without the metadata that a peer adds. */
const delivered = async (number: number): Promise<Block> =>
  (await blockOf(number)).withMetadata({ 2: new Uint8Array(0), 4: new Uint8Array(0) })
const createBlocks = async (count: number): Promise<void> => {
  for (let i = 0; i < count; i++) await network.channel('main').setBatchTimeout(1_000 + i, {})
}

describe('the commit pipeline of a peer', () => {
  it('reports each block as known, ahead or accepted', async () => {
    const peer = await withManualDelivery()
    const updating = createBlocks(2).catch(() => {})
    await network.peer('peer0.org1').reach('main', 2)
    expect(await peer.receive(await blockOf(0), 'test')).toBe('known')
    expect(await peer.receive(await delivered(1), 'test')).toBe('accepted')
    await network.peer('peer0.org1').reach('main', 3)
    await network.peer('peer0.org2').reach('main', 2)
    expect(
      await peer.receive(Block.of({ number: 9, previousHash: new Uint8Array(32), dataHash: new Uint8Array(32) }, [], []), 'test'),
    ).toBe('ahead')
    expect(await peer.receive(await delivered(2), 'test')).toBe('accepted')
    await updating
    expect(network.peer('peer0.org2').commitHash('main')).toBe(network.peer('peer0.org1').commitHash('main'))
  })

  it('continues when a plugin fails on a configuration change', async () => {
    const peer = await withManualDelivery()
    const notified: number[] = []
    peer.onConfig(() => {
      throw new Error('not today')
    })
    peer.onConfig(async () => {
      throw new Error('nor later')
    })
    peer.onConfig(() => notified.push(peer.committed))
    const updating = createBlocks(2).catch(() => {})
    for (const number of [1, 2]) {
      await network.peer('peer0.org1').reach('main', number + 1)
      expect(await peer.receive(await delivered(number), 'test')).toBe('accepted')
      await network.peer('peer0.org2').reach('main', number + 1)
    }
    await updating
    expect(notified).toEqual([2, 3])
    expect(network.peer('peer0.org2').status().channels[0]).toMatchObject({ height: 3, halted: undefined })
  })

  it('rejects a block with altered data, hash chain or signatures, and then accepts the genuine one', async () => {
    const peer = await withManualDelivery()
    const updating = createBlocks(1).catch(() => {})
    await network.peer('peer0.org1').reach('main', 2)
    const good = await delivered(1)
    const otherData = Block.of(good.header, [Uint8Array.of(...good.data[0]!, 0)], good.metadata)
    const otherParent = Block.of({ ...good.header, previousHash: new Uint8Array(32) }, good.data, good.metadata)
    const unsigned = good.withMetadata({ 0: new Uint8Array(0) })
    for (const bad of [otherData, otherParent, unsigned]) expect(await peer.receive(bad, 'liar')).toBe('refused')
    expect(await peer.receive(good, 'orderer')).toBe('accepted')
    await updating
    expect(network.peer('peer0.org2').height('main')).toBe(2)
  })

  it('accepts a block only once when two sources deliver it concurrently', async () => {
    const peer = await withManualDelivery()
    const updating = createBlocks(1).catch(() => {})
    await network.peer('peer0.org1').reach('main', 2)
    const [a, b] = [await delivered(1), await delivered(1)]
    expect((await Promise.all([peer.receive(a, 'a'), peer.receive(b, 'b')])).sort()).toEqual(['accepted', 'known'])
    await updating
  })

  it('halts the channel on a state database error and marks no transaction invalid', async () => {
    const state = new MemoryStateDB()
    let full = false
    const failing: StateDB = new Proxy(state, {
      get(target, name) {
        if (name === 'commit' && full) return () => Promise.reject(new Error('disk full'))
        const value: unknown = Reflect.get(target, name)
        return typeof value === 'function' ? value.bind(target) : value
      },
    })
    const peer = await withManualDelivery(failing)
    full = true
    const updating = createBlocks(1).catch(() => {})
    await network.peer('peer0.org1').reach('main', 2)
    await peer.receive(await delivered(1), 'orderer')
    await network.peer('peer0.org2').reach('main', 2)
    await updating
    const [channel] = network.peer('peer0.org2').status().channels
    expect(channel).toMatchObject({ height: 1, halted: { code: 'PEER_CHANNEL_HALTED' } })
    expect(channel?.halted?.message).toContain('disk full')
    await expect(peer.receive(await delivered(1), 'orderer')).rejects.toMatchObject({ code: 'PEER_CHANNEL_HALTED' })
    // The rest of the network continues, and other peers serve in place of the halted one.
    expect(network.peer('peer0.org1').height('main')).toBe(2)
  })

  it('halts the channel when the identity plugin fails on an already verified block', async () => {
    const provider = new X509IdentityProvider(new InlineSignaturePool())
    let broken = false
    const identity: IdentityProvider = {
      name: 'acme',
      createMembership: (...args) => provider.createMembership(...args),
      signer: (...args) => provider.signer(...args),
      close: () => provider.close(),
      verifyAll(items) {
        // This call verifies the block signature; the next one verifies its transactions.
        broken = breaks
        return provider.verifyAll(items)
      },
      keyOf(serialized) {
        if (broken) throw new TypeError('no directory')
        return provider.keyOf(serialized)
      },
    }
    let breaks = false
    const peer = await withManualDelivery(undefined, identity)
    const updating = createBlocks(1).catch(() => {})
    await network.peer('peer0.org1').reach('main', 2)
    breaks = true
    await expect(peer.receive(await delivered(1), 'orderer')).rejects.toMatchObject({ code: 'PEER_CHANNEL_HALTED' })
    await updating
    const [channel] = network.peer('peer0.org2').status().channels
    expect(channel).toMatchObject({ height: 1, halted: { code: 'PEER_CHANNEL_HALTED' } })
    expect(channel?.halted?.message).toContain('no directory')
  })
})

it('qscc counts a block in the height once its state is committed, not once it is stored', async () => {
  const committing = Promise.withResolvers<void>()
  const gate = Promise.withResolvers<void>()
  class Slow extends MemoryStateDB {
    override commit(...args: Parameters<MemoryStateDB['commit']>): Promise<void> | undefined {
      if (args[1].blockNumber !== 1) {
        super.commit(...args)
        return undefined
      }
      committing.resolve()
      return gate.promise.then(() => super.commit(...args))
    }
  }
  const peer = await withManualDelivery(new Slow())
  const updating = createBlocks(1).catch(() => {})
  await network.peer('peer0.org1').reach('main', 2)
  await peer.receive(await delivered(1), 'orderer')
  await committing.promise
  const qscc = network.gateway('Org2').channel('main').contract('qscc')
  const height = async (): Promise<number> => {
    const info = await qscc.evaluate('GetChainInfo', 'main', { endorsingOrganizations: ['Org2MSP'] })
    return Number(BlockchainInfo.decode(info).height)
  }
  expect(await height()).toBe(1)
  gate.resolve()
  await network.peer('peer0.org2').reach('main', 2)
  expect(await height()).toBe(2)
  await updating
})

it('rejects a call to a chaincode that is not deployed, and names it', async () => {
  network = await createNetwork({
    organizations: ['Org1', 'Org2'],
    base: import.meta.url,
    chaincodes: { asset: { chaincode: asset, endorsement: BOTH } },
  })
  await expect(network.gateway('Org1').contract('aset').submit('put')).rejects.toMatchObject({
    code: 'ENDORSE_REFUSED',
    data: { details: [{ code: 'CHAINCODE_NOT_DEFINED' }] },
  })
})

it('times out a chaincode that never responds, using its own timeout', async () => {
  const hangs = { invoke: () => new Promise(() => {}) }
  network = await createNetwork({
    organizations: ['Org1'],
    base: import.meta.url,
    chaincodes: { hangs: { chaincode: hangs, timeout: 20 } },
  })
  await expect(network.gateway('Org1').contract('hangs').submit('anything')).rejects.toMatchObject({
    code: 'ENDORSE_REFUSED',
    data: { details: [{ code: 'CHAINCODE_TIMEOUT', message: 'chaincode hangs did not answer within 20 ms' }] },
  })
})

describe('verifying blocks before they are received', () => {
  it('verifies a sequence of blocks ahead of the ledger, and waits for a config block to take effect', async () => {
    const peer = await withManualDelivery()
    const updating = createBlocks(2).catch(() => {})
    await network.peer('peer0.org1').reach('main', 2)
    const first = await delivered(1)
    expect(await peer.verifyBlock(await delivered(0))).toBe('not-next')
    expect(await peer.verifyBlock(first)).toBe('good')
    expect(await peer.verifyBlock(Block.of(first.header, [Uint8Array.of(...first.data[0]!, 0)], first.metadata))).toBe('bad')
    expect(await peer.verifyBlock(first.withMetadata({ 0: new Uint8Array(0) }))).toBe('bad')
    expect(await peer.verifyBlock(Block.of(first.header, [], first.metadata), { headerOnly: true })).toBe('good')
    expect(peer.height).toBe(1)
    await network.peer('peer0.org1').reach('main', 2)
    expect(await peer.receive(first, 'test')).toBe('accepted')
    await network.peer('peer0.org1').reach('main', 3)
    const second = await delivered(2)
    // The first block is a config block, so the second can be verified only against the new configuration.
    expect(await peer.verifyBlock(second, { after: first })).toBe('good')
    expect(peer.committed).toBe(2)
    expect(await peer.receive(second, 'test')).toBe('accepted')
    await updating
  })

  it('treats a signed block that does not extend the chain as a fork, and halts the channel when it is reported', async () => {
    const peer = await withManualDelivery()
    const updating = createBlocks(2).catch(() => {})
    await network.peer('peer0.org1').reach('main', 2)
    const first = await delivered(1)
    await peer.receive(first, 'test')
    await network.peer('peer0.org1').reach('main', 3)
    const second = await delivered(2)
    const other = Block.create(1, first.header.previousHash, [...first.data, ...first.data])
    expect(await peer.verifyBlock(second, { after: other })).toBe('forked')
    peer.reportFork(first, other)
    await expect(peer.receive(second, 'test')).rejects.toMatchObject({ code: 'PEER_CHANNEL_FORKED' })
    expect(network.peer('peer0.org2').status().channels).toMatchObject([{ halted: { code: 'PEER_CHANNEL_FORKED' } }])
    void updating
  })

  it('checks whether an identity may read the channel', async () => {
    const peer = await withManualDelivery()
    expect(peer.member(peer.signer.identity)).toMatchObject({ mspId: 'Org2MSP' })
    const message = Uint8Array.of(1, 2, 3)
    const signature = await peer.signer.sign(message)
    expect(await peer.verify(peer.signer.identity, message, signature)).toBe(true)
    expect(await peer.verify(peer.signer.identity, Uint8Array.of(1), signature)).toBe(false)
    expect(() => peer.member(Uint8Array.of(1))).toThrow(expect.objectContaining({ code: 'NODE_NOT_A_MEMBER' }))
  })
})
