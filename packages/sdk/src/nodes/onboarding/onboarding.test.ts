import { ManualClock } from '@heddle/api/internal/environment/clock'
import { ONBOARDING_MAX_BACKOFF_MS } from '@heddle/api/internal/ordering/limits'
import { Block } from '@heddle/api/ledger'
import {
  BlockMetadataIndex,
  ConfigEnvelope,
  Envelope,
  Payload,
  SeekContentType,
  SeekInfo,
  SignatureHeader,
} from '@heddle/api/model'
import { sleep } from '@heddle/api/utilities'
import { lastConfigOf } from '@heddle/core/internal/channel/block/block-metadata'
import { channelConfigFromBlock, readConfigBlock } from '@heddle/core/internal/channel/config/load-config'
import { genesisBlockOf } from '@heddle/core/internal/channel/genesis/genesis-block'
import { applyConfigUpdate } from '@heddle/core/internal/channel/update/config-transaction'
import { configEnvelope } from '@heddle/core/internal/channel/update/sign-update'
import { ordererMetadata, sealBlock, signedBytes } from '@heddle/core/internal/order/block-assembly'
import { describe, expect, it, vi } from 'vitest'
import { ordererAdmin, updateTo } from '../../../../core/test/support/channel/plain-channel.fixture.ts'
import { plainProvider, plainSigner } from '../../../../core/test/support/channel/plain-identity.fixture.ts'
import { BftOrderers, bftDefinition } from '../../../../core/test/support/order/bft.fixture.ts'
import {
  envelope,
  HeldStore,
  type TestOrderer,
  testEnvironment,
  testGenesis,
  testOrderer,
  textsOf,
  Wire,
} from '../../../../core/test/support/order/ordering.fixture.ts'
import { setBatchTimeout, setCapabilities } from '../../channel-config/edit-config.ts'
import { Onboarding } from './onboarding.ts'

const CHANNEL = 'trade'
/** Guards against hangs only. Each tick advances the joining orderer's clock by 50 ms. */
const MAX_TICKS = 4000
const signer = plainSigner('OrdererMSP', 'orderer', 'newcomer')

/** Creates an orderer with one block per text. */
async function orderer(wire: Wire, name: string, texts: readonly string[]): Promise<TestOrderer> {
  const made = await testOrderer({ wire, name })
  for (const text of texts) await order(made, text)
  return made
}

async function order({ host, consensus }: TestOrderer, text: string): Promise<void> {
  const ordered = host.broadcast(await envelope(text))
  while (consensus.waiting.length === 0) await tick()
  consensus.decideAll()
  await ordered
}

const tick = (): Promise<void> => new Promise((resolve) => setImmediate(resolve))

/** An orderer that joins the channel, with a clock that advances while it waits. */
class Newcomer {
  store = new HeldStore([])
  removed = 0
  readonly clock = new ManualClock()
  private readonly environment: ReturnType<typeof testEnvironment>

  constructor(wire: Wire) {
    this.environment = testEnvironment(wire.node('newcomer', signer.identity), this.clock)
  }

  async join(joinBlock: Block, others: readonly string[], abort = new AbortController()): Promise<Block | undefined> {
    const blocks = {
      open: async () => this.store,
      remove: async () => {
        this.removed++
        this.store = new HeldStore([])
      },
    }
    const { environment } = this
    const deps = { channel: CHANNEL, joinBlock, blocks, others, environment, provider: plainProvider, signer }
    let isDone = false
    const done = new Onboarding(deps).run(abort.signal).finally(() => {
      isDone = true
    })
    done.catch(() => {})
    for (let i = 0; !isDone; i++) {
      if (i === MAX_TICKS) {
        abort.abort()
        throw new Error(`onboarding did not finish; the height is ${this.store.height}`)
      }
      this.clock.advance(50)
      await tick()
    }
    return done
  }
}

const hashes = (store: HeldStore) => store.blocks.map((block) => Buffer.from(block.hash()).toString('hex'))

const liarSigner = plainSigner('OrdererMSP', 'orderer', 'liar')

/** Adds the orderer `liar`, which has the true chain and sends true headers, but replaces one of the blocks. */
function addLiar(wire: Wire, chain: readonly Block[], replacement: Block): void {
  wire.node('liar', liarSigner.identity).onStream('deliver', CHANNEL, async function* (_from, message) {
    const { start, stop, contentType } = SeekInfo.decode(message)
    for (let number = Number(start!.specified!.number); number <= Number(stop!.specified!.number); number++)
      yield (contentType === SeekContentType.BLOCK && number === replacement.number ? replacement : chain[number]!).encode()
  })
}

/** Unless a channel is BFT, the signature of one orderer suffices. */
async function signedByLiar(block: Block, lastConfig: number): Promise<Block> {
  const metadata = ordererMetadata(lastConfig, new Uint8Array(0))
  const signatureHeader = SignatureHeader.encode({ creator: liarSigner.identity, nonce: new Uint8Array(24) })
  const signature = await liarSigner.sign(signedBytes(metadata, signatureHeader, block.headerBytes()))
  return sealBlock(block, lastConfig, metadata, [{ signatureHeader, signature }])
}

/** Returns a valid transaction that changes the configuration of a genesis block. */
async function configTransaction(genesis: Block): Promise<Uint8Array> {
  const config = channelConfigFromBlock(genesis, plainProvider)
  const update = await updateTo(config, setBatchTimeout(config.config, 700), ordererAdmin)
  const { configEnvelope: data } = await applyConfigUpdate(config, update, plainProvider)
  return configEnvelope(CHANNEL, data, liarSigner, { timestamp: 0, nonce: new Uint8Array(24) })
}

/** Returns a genesis block with a channel capability that may be too old for a new channel. */
function genesisWith(capability: string): Block {
  const genesis = testGenesis({ ordererAddresses: ['honest:7050'] })
  const config = setCapabilities(readConfigBlock(genesis).config, 'channel', [capability])
  const payload = Payload.encode({ ...Payload.decode(genesis.envelope(0).payload), data: ConfigEnvelope.encode({ config }) })
  return genesisBlockOf([Envelope.encode({ payload })])
}

describe('onboarding', () => {
  it('fetches blocks up to the join block and no further', async () => {
    const wire = new Wire()
    await using first = await orderer(wire, 'first', ['a', 'b', 'c', 'd'])
    const newcomer = new Newcomer(wire)
    const genesis = await newcomer.join(first.store.blocks[3]!, ['absent', 'first'])
    expect(genesis?.number).toBe(0)
    expect(hashes(newcomer.store)).toEqual(hashes(first.store).slice(0, 4))
  })

  it('waits for orderers that are down or do not have the join block yet', async () => {
    const wire = new Wire()
    await using ahead = await orderer(new Wire(), 'first', ['a', 'b'])
    const store = new HeldStore(ahead.store.blocks.slice(0, 2))
    const newcomer = new Newcomer(wire)
    const joining = newcomer.join(ahead.store.blocks[2]!, ['first'])
    for (let i = 0; i < 20; i++) await tick()
    await using first = await testOrderer({ wire, name: 'first', store })
    for (let i = 0; i < 20; i++) await tick()
    expect(newcomer.store.height).toBe(0)
    const batch = { envelopes: ahead.store.blocks[2]!.data, isConfig: false }
    first.consensus.host.decide({ batch, consenterMetadata: new Uint8Array(0) })
    expect((await joining)?.number).toBe(0)
    expect(textsOf(newcomer.store.blocks[2]!)).toEqual(['b'])
  })

  it.each([
    ['stalls', 1e9, 1],
    ['trickles blocks', 20_000, 1],
    ['repeats a block', 5, 0],
  ])('abandons an orderer that %s', async (_, delayMs, step) => {
    const wire = new Wire()
    await using honest = await orderer(wire, 'honest', [...'abcdefghijklmnopqrst'])
    const newcomer = new Newcomer(wire)
    const liar = wire.node('liar', plainSigner('OrdererMSP', 'orderer', 'liar').identity)
    liar.onStream('deliver', CHANNEL, async function* (_from, message, signal) {
      const { start, stop } = SeekInfo.decode(message)
      const [from, to] = [Number(start!.specified!.number), Number(stop!.specified!.number)]
      for (let number = from; number <= to; number += step) {
        if (from !== to) await sleep(newcomer.clock, delayMs, signal)
        if (signal.aborted) return
        yield honest.store.blocks[number]!.encode()
      }
    })
    await newcomer.join(honest.store.blocks[20]!, ['liar', 'honest'])
    expect(hashes(newcomer.store)).toEqual(hashes(honest.store))
    expect(newcomer.removed).toBe(0)
  })

  it('loads no genesis block from which the join block does not descend', async () => {
    const wire = new Wire()
    const texts = Array.from({ length: 9 }, (_, i) => `text ${i}`)
    await using honest = await orderer(wire, 'honest', texts)
    const invented = testGenesis(bftDefinition())
    const liar = wire.node('liar', plainSigner('OrdererMSP', 'orderer', 'liar').identity)
    liar.onStream('deliver', CHANNEL, async function* (_from, message) {
      const { start, stop } = SeekInfo.decode(message)
      for (let number = Number(start!.specified!.number); number <= Number(stop!.specified!.number); number++)
        yield (number === 0 ? invented : honest.store.blocks[number]!).encode()
    })
    const newcomer = new Newcomer(wire)
    await newcomer.join(honest.store.blocks[9]!, ['liar', 'honest'])
    expect(hashes(newcomer.store)).toEqual(hashes(honest.store))
    expect(newcomer.removed, 'an invented genesis block was stored').toBe(0)
  })

  it.each([
    ['cannot be decoded', BlockMetadataIndex.SIGNATURES],
    ['marks its transaction as invalid', BlockMetadataIndex.TRANSACTIONS_FILTER],
  ])('does not store metadata of the genesis block that %s', async (_, slot) => {
    await using orderers = await BftOrderers.create()
    await orderers.order([await envelope('a')])
    const chain = orderers.first.store.blocks
    addLiar(orderers.wire, chain, chain[0]!.withMetadata({ [slot]: Uint8Array.of(0xff) }))
    const genesis = await new Newcomer(orderers.wire).join(chain[1]!, ['liar', 'orderer0'])
    expect(genesis?.metadata).toEqual(chain[0]!.metadata)
  })

  it('loads no later config block from which the join block does not descend', async () => {
    const wire = new Wire()
    await using honest = await orderer(wire, 'honest', ['a', 'b'])
    const chain = honest.store.blocks
    const invented = Block.create(1, chain[0]!.hash(), [await configTransaction(chain[0]!)])
    addLiar(wire, chain, await signedByLiar(invented, 1))
    using loads = vi.spyOn(plainProvider, 'createMembership')
    await new Newcomer(wire).join(chain[2]!, ['honest'])
    const expected = loads.mock.calls.length
    loads.mockClear()
    await new Newcomer(wire).join(chain[2]!, ['liar', 'honest'])
    expect(loads).toHaveBeenCalledTimes(expected)
  })

  it.each([
    ['refuses a true block that names a wrong last config block', 'V2_0', 2, 1, ['liar', 'honest']],
    ['refuses a true block that names no last config block', 'V2_0', 4, 0, ['liar', 'honest']],
    ['refuses a join block that names none, whatever the capabilities', 'V1_3', 5, 0, ['liar', 'honest']],
    ['accepts an earlier block that names none, if Fabric 1.4.0 may have ordered it', 'V1_3', 4, 0, ['liar']],
  ])('%s', async (_, capability, number, lastConfig, sources) => {
    const wire = new Wire()
    await using honest = await testOrderer({ wire, name: 'honest', store: new HeldStore([genesisWith(capability)]) })
    await order(honest, 'a')
    await order(honest, 'b')
    const chain = honest.store.blocks
    const batch = { envelopes: [await configTransaction(chain[0]!)], isConfig: true }
    await honest.consensus.host.decide({ batch, consenterMetadata: new Uint8Array(0) }).durable
    await order(honest, 'c')
    await order(honest, 'd')
    addLiar(wire, chain, await signedByLiar(chain[number]!, lastConfig))
    const newcomer = new Newcomer(wire)
    await newcomer.join(chain[5]!, sources)
    await using joined = await testOrderer({ store: newcomer.store })
    expect(joined.host.config.sequence).toBe(1)
    // The orderer finds its earlier configs, and the start of its consensus, by these numbers.
    if (sources.includes('honest')) expect(newcomer.store.blocks.map(lastConfigOf)).toEqual([0, 0, 0, 3, 3, 3])
  })

  it('does not back off further while it gets more headers', async () => {
    const wire = new Wire()
    await using honest = await orderer(new Wire(), 'honest', [...'abcdefghijklmnopqrstuvwxyz'])
    const newcomer = new Newcomer(wire)
    // Each attempt gets three headers before a request fails, as if the blocks were too large to read in time.
    wire.node('slow', liarSigner.identity).onStream('deliver', CHANNEL, async function* (_from, message) {
      const { start, stop, contentType } = SeekInfo.decode(message)
      const blocks = honest.store.blocks.slice(Number(start!.specified!.number), Number(stop!.specified!.number) + 1)
      for (const block of contentType === SeekContentType.BLOCK ? blocks : blocks.slice(0, 2)) yield block.encode()
    })
    await newcomer.join(honest.store.blocks[26]!, ['slow'])
    expect(newcomer.clock.monotonic()).toBeLessThan(ONBOARDING_MAX_BACKOFF_MS / 3)
  })

  it('rejects the join block of a BFT channel only if more orderers contradict it than may lie', async () => {
    const wire = new Wire()
    const joinBlock = testGenesis(bftDefinition())
    await using _liar = await testOrderer({ wire, name: 'liar' })
    const joining = new Newcomer(wire).join(joinBlock, ['liar', 'honest'])
    for (let i = 0; i < 20; i++) await tick()
    await using _honest = await testOrderer({ wire, name: 'honest', store: new HeldStore([joinBlock]) })
    expect((await joining)?.hash()).toEqual(joinBlock.hash())
    await using _second = await testOrderer({ wire, name: 'second' })
    await expect(new Newcomer(wire).join(joinBlock, ['liar', 'second'])).rejects.toMatchObject({
      code: 'ORDER_JOIN_BLOCK_REFUSED',
    })
  })

  it('resumes where it was stopped', async () => {
    const wire = new Wire()
    await using first = await orderer(wire, 'first', ['a', 'b', 'c', 'd'])
    const abort = new AbortController()
    const asked: number[] = []
    const relay = wire.node('relay', plainSigner('OrdererMSP', 'orderer', 'relay').identity)
    // Serves two blocks after the genesis block, then stalls.
    relay.onStream('deliver', CHANNEL, async function* (_from, message, signal) {
      const from = Number(SeekInfo.decode(message).start!.specified!.number)
      const to = Number(SeekInfo.decode(message).stop!.specified!.number)
      const wantsBlocks = SeekInfo.decode(message).contentType === SeekContentType.BLOCK
      if (wantsBlocks && from !== to) asked.push(from)
      for (let number = from; number <= to; number++) {
        if (wantsBlocks && number === 3 && from === 1) {
          abort.abort()
          return
        }
        if (!signal.aborted) yield first.store.blocks[number]!.encode()
      }
    })
    const newcomer = new Newcomer(wire)
    expect(await newcomer.join(first.store.blocks[4]!, ['relay'], abort)).toBeUndefined()
    expect(newcomer.store.height).toBe(3)
    expect((await newcomer.join(first.store.blocks[4]!, ['relay']))?.number).toBe(0)
    expect(asked).toEqual([1, 3])
    expect(newcomer.removed).toBe(0)
    expect(hashes(newcomer.store)).toEqual(hashes(first.store))
  })

  it('rejects a join block that differs from that of the other orderers, before storing any block', async () => {
    const wire = new Wire()
    await using first = await orderer(wire, 'first', ['a', 'b'])
    await using other = await orderer(new Wire(), 'other', ['a', 'forged'])
    const newcomer = new Newcomer(wire)
    await expect(newcomer.join(other.store.blocks[2]!, ['first', 'absent'])).rejects.toMatchObject({
      code: 'ORDER_JOIN_BLOCK_REFUSED',
      data: { orderers: ['first'] },
    })
    expect(first.store.height).toBe(3)
    expect(newcomer.store.height).toBe(0)
  })

  it.each([2, 4])('removes %i blocks of another chain that an earlier attempt has stored', async (height) => {
    const wire = new Wire()
    await using first = await orderer(wire, 'first', ['a', 'b', 'c'])
    await using other = await orderer(new Wire(), 'other', ['x', 'y', 'z'])
    const newcomer = new Newcomer(wire)
    newcomer.store = new HeldStore(other.store.blocks.slice(0, height))
    await newcomer.join(first.store.blocks[3]!, ['first'])
    expect(hashes(newcomer.store)).toEqual(hashes(first.store))
  })

  it.each([
    ['the join block does not continue', (_isAlone: boolean, number: number) => number === 3],
    ['ends in a different block with the same number', (isAlone: boolean) => isAlone],
  ])('stores nothing of a chain that %s', async (_what, isTrue) => {
    const wire = new Wire()
    await using first = await orderer(wire, 'first', ['a', 'b', 'c'])
    await using other = await orderer(new Wire(), 'other', ['x', 'y', 'z'])
    let pulls = 0
    const faulty = wire.node('faulty', plainSigner('OrdererMSP', 'orderer', 'faulty').identity)
    faulty.onStream('deliver', CHANNEL, async function* (_from, message) {
      const { start, stop, contentType } = SeekInfo.decode(message)
      const [from, to] = [Number(start!.specified!.number), Number(stop!.specified!.number)]
      const wantsBlocks = contentType === SeekContentType.BLOCK
      if (wantsBlocks && from !== to) pulls++
      for (let number = from; number <= to; number++)
        yield (!wantsBlocks || isTrue(from === to, number) ? first : other).store.blocks[number]!.encode()
    })
    const newcomer = new Newcomer(wire)
    expect((await newcomer.join(first.store.blocks[3]!, ['faulty', 'first']))?.number).toBe(0)
    expect(newcomer.removed).toBe(0)
    expect(hashes(newcomer.store)).toEqual(hashes(first.store))

    // With no other source available, the retries back off.
    pulls = 0
    newcomer.store = new HeldStore([])
    await expect(newcomer.join(first.store.blocks[3]!, ['faulty'])).rejects.toThrow(/onboarding did not finish/)
    expect(pulls).toBeGreaterThan(1)
    expect(pulls).toBeLessThan(100)
  })
})
