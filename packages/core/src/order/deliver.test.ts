import { Block } from '@heddle/api/ledger'
import { Metadata, SeekBehavior, SeekContentType, SeekInfo } from '@heddle/api/model'
import { describe, expect, it } from 'vitest'
import { setBatchSize, setMaintenance } from '../../../sdk/src/channel-config/edit-config.ts'
import { ordererAdmin, updateTo } from '../../test/support/channel/plain-channel.fixture.ts'
import { plainSigner } from '../../test/support/channel/plain-identity.fixture.ts'
import { envelope, HeldStore, settled, type TestOrderer, testOrderer, Wire } from '../../test/support/order/ordering.fixture.ts'
import { RESERVED_BLOCK_BYTES } from '../deliver/limits.ts'

const code = (expected: string) => expect.objectContaining({ code: expected })

/** Broadcasts an envelope and waits until consensus has received it. */
async function submitted({ host }: TestOrderer, text: string) {
  const outcome = host.broadcast(await envelope(text))
  await settled()
  return outcome
}

async function collect(blocks: AsyncIterable<Block>): Promise<number[]> {
  const numbers: number[] = []
  for await (const { number } of blocks) numbers.push(number)
  return numbers
}

describe('deliver', () => {
  it('yields stored blocks, then new ones, up to the requested end', async () => {
    await using orderer = await testOrderer()
    const numbers = collect(orderer.host.deliver(0, undefined, 2))
    for (const text of ['a', 'b']) {
      const outcome = submitted(orderer, text)
      await settled()
      orderer.consensus.decideAll()
      await outcome
    }
    expect(await numbers).toEqual([0, 1, 2])
  })

  it('gives a peer no block during maintenance, but the headers with which it compares chains', async () => {
    const wire = new Wire()
    await using orderer = await testOrderer({ wire })
    const { config } = orderer.host
    const entered = orderer.host.broadcast(await updateTo(config, setMaintenance(config.config, true), ordererAdmin))
    await settled()
    orderer.consensus.decideConfig()
    await entered
    const read = async (name: string, seek: Partial<SeekInfo>) => {
      const request = SeekInfo.encode({ start: { newest: {} }, stop: { newest: {} }, ...seek })
      const reader = wire.node(name, plainSigner('Org1MSP', 'peer', 'peer0').identity)
      const route = { to: 'orderer0', service: 'deliver', channel: 'trade' }
      for await (const bytes of reader.stream(route, request, new AbortController().signal)) return Block.decode(bytes).number
      return undefined
    }
    const probe = { contentType: SeekContentType.HEADER_WITH_SIG, behavior: SeekBehavior.FAIL_IF_NOT_READY }
    expect(await read('peer0', probe)).toBe(1)
    await expect(read('peer1', { behavior: probe.behavior })).rejects.toEqual(code('ORDER_FORBIDDEN'))
    await expect(read('peer2', { contentType: probe.contentType })).rejects.toEqual(code('ORDER_FORBIDDEN'))
    await expect(read('Org1MSP/client', probe)).rejects.toEqual(code('ORDER_FORBIDDEN'))
  })

  it("serves an organization's peer while its clients leave their whole share of blocks unread", async () => {
    const wire = new Wire()
    await using orderer = await testOrderer({ wire })
    const outcome = submitted(orderer, 'a'.repeat(RESERVED_BLOCK_BYTES))
    await settled()
    orderer.consensus.decideAll()
    await outcome
    const abort = new AbortController()
    const position = { specified: { number: 1 } }
    const open = (name: string) =>
      wire
        .node(name, plainSigner('Org1MSP', 'peer', name).identity)
        .stream(
          { to: 'orderer0', service: 'deliver', channel: 'trade' },
          SeekInfo.encode({ start: position, stop: position }),
          abort.signal,
        )
        [Symbol.asyncIterator]()
        .next()
    for (let i = 0; i < 16; i++) open(`Org1MSP/client${i}`).catch(() => {})
    await settled()
    expect((await open('peer0')).done).toBe(false)
    abort.abort()
  })

  it('ends when aborted while waiting for a block', async () => {
    await using orderer = await testOrderer()
    const abort = new AbortController()
    const numbers = collect(orderer.host.deliver(0, abort.signal))
    await settled()
    abort.abort()
    expect(await numbers).toEqual([0])
  })

  it('omits the transactions of all but config blocks when headers are requested', async () => {
    const wire = new Wire()
    await using orderer = await testOrderer({ wire })
    const outcome = submitted(orderer, 'a')
    await settled()
    orderer.consensus.decideAll()
    await outcome
    const reader = wire.node('peer0', plainSigner('Org1MSP', 'peer', 'peer0').identity)
    const seek = SeekInfo.encode({ start: { oldest: {} }, stop: { newest: {} }, contentType: SeekContentType.HEADER_WITH_SIG })
    const received: Uint8Array[] = []
    for await (const bytes of reader.stream({ to: 'orderer0', service: 'deliver', channel: 'trade' }, seek)) received.push(bytes)
    const [genesis, { header, metadata }] = orderer.store.blocks as [Block, Block]
    expect(received).toEqual([genesis.encode(), Block.of(header, [], metadata).encode()])
  })

  it('ends when the orderer stops', async () => {
    const orderer = await testOrderer()
    const numbers = collect(orderer.host.deliver(0))
    await settled()
    await orderer.host.stop()
    expect(await numbers).toEqual([0])
  })
})

describe('a remote reader that has caught up', () => {
  it('is disconnected from an orderer that receives no more blocks, but not during a brief election', async () => {
    const wire = new Wire()
    await using orderer = await testOrderer({ wire })
    const reader = wire.node('peer0', plainSigner('Org1MSP', 'peer', 'peer0').identity)
    const number = (at: number) => ({ specified: { number: at } })
    const seek = SeekInfo.encode({ start: number(0), stop: number(1000), behavior: SeekBehavior.BLOCK_UNTIL_READY })
    const blocks: number[] = []
    let end: unknown
    const reading = (async () => {
      for await (const block of reader.stream({ to: 'orderer0', service: 'deliver', channel: 'trade' }, seek))
        blocks.push(Block.decode(block).number)
    })().catch((error: unknown) => {
      end = error
    })
    const pass = async (seconds: number): Promise<void> => {
      orderer.clock.advance(seconds * 1000)
      await settled()
    }
    await settled()
    await pass(100)
    orderer.consensus.notReadyReason = 'there is no leader'
    await pass(5)
    orderer.consensus.notReadyReason = undefined
    await pass(100)
    // A follower may report that it is not ready and still receive blocks.
    orderer.consensus.notReadyReason = 'there is no leader'
    for (const text of ['a', 'b', 'c']) {
      await pass(5)
      const outcome = submitted(orderer, text)
      await settled()
      orderer.consensus.decideAll()
      await outcome
    }
    await settled()
    expect([blocks, end]).toEqual([[0, 1, 2, 3], undefined])
    await pass(10)
    await reading
    expect(end).toMatchObject({ code: 'ORDER_UNAVAILABLE', duty: 'retry' })
  })
})

describe('catch-up', () => {
  async function chainOf(texts: readonly string[], wire: Wire, members: readonly string[]): Promise<TestOrderer> {
    const orderer = await testOrderer({ name: 'orderer0', wire, members })
    for (const text of texts) {
      const outcome = submitted(orderer, text)
      await settled()
      orderer.consensus.decideAll()
      await outcome
    }
    return orderer
  }

  it('stores verified blocks from another orderer and notifies the plugin', async () => {
    const wire = new Wire()
    const members = ['orderer0', 'orderer1']
    await using behind = await testOrderer({ name: 'orderer1', wire, members })
    await using ahead = await chainOf(['a', 'b', 'c'], wire, members)
    await behind.consensus.host.pull(1, 3, new AbortController().signal)
    expect(behind.store.blocks.map((block) => block.hash())).toEqual(ahead.store.blocks.map((block) => block.hash()))
    expect(behind.consensus.adoptedTips.map(({ number }) => number)).toEqual([1, 2, 3])
    expect(behind.host.height).toBe(4)
  })

  it('applies the configuration of fetched config blocks', async () => {
    const wire = new Wire()
    const members = ['orderer0', 'orderer1']
    await using ahead = await testOrderer({ wire, members })
    const { config } = ahead.host
    const outcome = ahead.host.broadcast(
      await updateTo(config, setBatchSize(config.config, { maxMessageCount: 9 }), ordererAdmin),
    )
    await settled()
    ahead.consensus.decideConfig()
    await outcome
    await using behind = await testOrderer({ name: 'orderer1', wire, members })
    await behind.consensus.host.pull(1, 1, new AbortController().signal)
    expect([behind.host.config.sequence, behind.consensus.host.tip.lastConfig]).toEqual([1, 1])
  })

  it('rejects blocks with an invalid signature and tries the next orderer', async () => {
    const wire = new Wire()
    const members = ['orderer0', 'orderer2', 'orderer1']
    await using ahead = await chainOf(['a'], wire, members)
    const good = ahead.store.blocks[1]!
    const { value } = Metadata.decode(good.metadataAt(0))
    const forged = new HeldStore([ahead.store.blocks[0]!, good.withMetadata({ 0: Metadata.encode({ value, signatures: [] }) })])
    await ahead.host.stop()
    await using liar = await testOrderer({ name: 'orderer0', wire, members, store: forged })
    await using honest = await testOrderer({ name: 'orderer2', wire, members, store: ahead.store })
    await using behind = await testOrderer({ name: 'orderer1', wire, members })
    await behind.consensus.host.pull(1, 1, new AbortController().signal)
    expect(Buffer.compare(behind.store.blocks[1]!.encode(), good.encode())).toBe(0)
    expect([liar.host.height, honest.host.height]).toEqual([2, 2])
  })

  it('fails with a typed error when no node has the blocks', async () => {
    await using orderer = await testOrderer({ members: ['orderer0', 'gone'] })
    const pulled = orderer.consensus.host.pull(1, 3, new AbortController().signal)
    const expected = expect(pulled).rejects.toEqual(code('ORDER_CATCH_UP_FAILED'))
    for (let i = 0; i < 10; i++) {
      await settled()
      orderer.clock.advance(10_000)
    }
    await expected
  })
})
