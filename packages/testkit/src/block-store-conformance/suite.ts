import assert from 'node:assert/strict'
import type { BlockStore, ChainStart } from '@heddle/api/block-store'
import { Block } from '@heddle/api/ledger'
import { cutWrite, lateWrite, storeSubject } from '../faults/store-rules.ts'
import { hasCode } from '../has-code.ts'
import { needs, type Rules, registerSuite, type SuiteOptions, type TestApi } from '../test-api.ts'
import { progress } from '../wait.ts'
import { longChain, sampleChain } from './chain.ts'
import { type BlockStoreSubject, modelRules } from './model.ts'
import { blockWorkload } from './workload.ts'

export type { BlockStoreSubject }

/** The options of {@link blockStoreConformance}. */
export interface BlockStoreSuite extends SuiteOptions {
  readonly name: string
  /** Creates an empty store. */
  create(): Promise<BlockStoreSubject>
}

const hex = (bytes: Uint8Array | undefined): string | undefined => bytes && Buffer.from(bytes).toString('hex')
const sameBlock = (actual: Block | undefined, expected: Block): void => {
  assert.ok(actual, `block ${expected.number} is missing`)
  assert.equal(hex(actual.encode()), hex(expected.encode()))
}
/** Checks a block, and each of its envelopes if the store can read them alone. */
async function assertStored(store: BlockStore, block: Block): Promise<void> {
  const { number, data } = block
  if (store.envelope !== undefined)
    for (let i = 0; i <= data.length; i++)
      for (const maxBytes of [undefined, data[i]?.length])
        assert.equal(hex(await store.envelope(number, i, maxBytes)), hex(data[i]), `envelope ${i} of block ${number}`)
  sameBlock(await store.get(number), block)
}

async function collect(blocks: AsyncIterable<Block>): Promise<number[]> {
  const numbers: number[] = []
  for await (const block of blocks) assert.ok(numbers.push(block.number) < 5000, 'read does not end')
  return numbers
}

async function* earlierIds(): AsyncIterable<string[]> {
  yield ['tx-0-0', 'tx-4-1']
}

/** Checks a store of 8 blocks whose chain starts at block 5, and again after a restart if the store is durable. */
async function assertStartsAt(subject: BlockStoreSubject, start: ChainStart, blocks: readonly Block[]): Promise<void> {
  const check = async (store: BlockStore): Promise<void> => {
    assert.deepEqual([store.first, store.height], [5, 8])
    assert.equal(await store.get(4), undefined)
    assert.equal(await store.envelope?.(4, 0), undefined)
    assert.equal(await store.byHash(blocks[4]!.hash()), undefined)
    if (start.configBlock !== undefined) sameBlock(await store.get(2), start.configBlock)
    assert.deepEqual(await collect(store.read(5)), [5, 6, 7])
    await assert.rejects(collect(store.read(4)), hasCode('LEDGER_BLOCK_PRUNED'))
    assert.deepEqual([...(await store.knownTransactions(['tx-0-0', 'tx-9-0', 'tx-7-0']))].sort(), ['tx-0-0', 'tx-7-0'])
    if (store.transactionIds === undefined) return
    const idsBelow = async (height: number) => {
      const ids: string[] = []
      for await (const batch of store.transactionIds!(height)) ids.push(...batch)
      return ids
    }
    const ids = await idsBelow(7)
    assert.ok((await idsBelow(8)).includes('tx-7-1'), 'transactionIds misses an ID')
    assert.deepEqual(ids, [...new Set(ids)].sort())
    assert.ok(ids.includes('tx-4-1') && ids.includes('tx-6-1'), 'transactionIds misses an ID')
    assert.ok(!ids.includes('tx-7-1'), 'transactionIds(7) yields an ID of block 7')
  }
  await check(subject.store)
  const reopened = await subject.reopen?.()
  if (reopened === undefined) return
  await reopened.startAt!(start, earlierIds)
  await check(reopened)
}

const tests: Rules<BlockStoreSubject> = {
  'a new store is empty': async ({ store }) => {
    assert.equal(store.height, 0)
    assert.equal(store.lastHash, undefined)
    assert.equal(await store.get(0), undefined)
    assert.deepEqual(await collect(store.read(0)), [])
  },

  'returns blocks byte for byte, including metadata': async ({ store }) => {
    const blocks = longChain(5)
    for (const block of blocks) await store.append(block)
    assert.equal(store.height, 5)
    assert.equal(hex(store.lastHash), hex(blocks[4]!.hash()))
    for (const block of blocks) await assertStored(store, block)
    assert.equal(await store.envelope?.(5, 0), undefined)
    assert.equal(await store.get(5), undefined)
    assert.equal(await store.get(-1), undefined)
  },

  'finds a block by its header hash': async ({ store }) => {
    const blocks = longChain(3)
    await store.appendAll(blocks)
    sameBlock(await store.byHash(blocks[1]!.hash()), blocks[1]!)
    assert.equal(await store.byHash(new Uint8Array(32)), undefined)
  },

  'finds a transaction by ID, with its position and validation code': async ({ store }) => {
    await store.appendAll(sampleChain([['a', 'b'], ['c']], { codes: { 0: [0, 11] } }))
    assert.deepEqual({ ...(await store.transaction('b'))! }, { blockNumber: 0, txNumber: 1, code: 11 })
    assert.deepEqual({ ...(await store.transaction('c'))! }, { blockNumber: 1, txNumber: 0, code: 0 })
    assert.equal(await store.transaction('z'), undefined)
  },

  'indexes the first occurrence of a transaction ID, valid or not': async (subject) => {
    let { store } = subject
    const codes = { 0: [10, 0], 1: [0], 2: [9, 0], 3: [0] }
    const chain = sampleChain([['a', 'a'], ['a'], ['b', 'b'], ['b']], { codes })
    for (const block of chain) await store.append(block)
    const check = async (): Promise<void> => {
      assert.deepEqual({ ...(await store.transaction('a'))! }, { blockNumber: 0, txNumber: 0, code: 10 })
      assert.deepEqual({ ...(await store.transaction('b'))! }, { blockNumber: 2, txNumber: 0, code: 9 })
    }
    await check()
    if (subject.reopen === undefined) return
    store = await subject.reopen()
    await check()
    await store.append(sampleChain([['a', 'b']], { after: chain.at(-1)! })[0]!)
    await check()
  },

  'knownTransactions returns the IDs that are in the chain': async ({ store }) => {
    assert.deepEqual([...(await store.knownTransactions(['a', 'b']))], [])
    await store.appendAll(sampleChain([['a', 'b'], ['c']]))
    assert.deepEqual([...(await store.knownTransactions(['c', 'x', 'a']))].sort(), ['a', 'c'])
    assert.deepEqual([...(await store.knownTransactions(['x', 'y']))], [])
    assert.deepEqual([...(await store.knownTransactions([]))], [])
  },

  'reads only the first block, or more than a thousand, and looks up as many IDs': async ({ store }) => {
    const blocks = longChain(1100, 1, 1)
    for (let i = 0; i < blocks.length; i += 50) await store.appendAll(blocks.slice(i, i + 50))
    assert.deepEqual(await collect(store.read(0, 0)), [0])
    assert.equal((await collect(store.read(0))).length, blocks.length)
    assert.equal([...(await store.knownTransactions(blocks.map(({ number }) => `tx-${number}-0`)))].length, blocks.length)
  },

  'stores malformed envelopes and does not index an empty ID': async ({ store }) => {
    const [first] = sampleChain([['a']])
    const odd = Block.create(1, first!.hash(), [Uint8Array.of(255, 255), new Uint8Array(0)])
    await store.appendAll([first!, odd])
    sameBlock(await store.get(1), odd)
    assert.equal(await store.transaction(''), undefined)
  },

  'rejects an out-of-order block and remains usable': async ({ store }) => {
    const blocks = longChain(4)
    await store.append(blocks[0]!)
    await assert.rejects(async () => store.append(blocks[2]!), hasCode('LEDGER_OUT_OF_ORDER'))
    await assert.rejects(async () => store.append(blocks[0]!), hasCode('LEDGER_OUT_OF_ORDER'))
    await assert.rejects(async () => store.appendAll([blocks[1]!, blocks[3]!]), hasCode('LEDGER_OUT_OF_ORDER'))
    const [, other] = longChain(2, 3)
    await assert.rejects(async () => store.append(other!), hasCode('LEDGER_OUT_OF_ORDER'))
    const unlinked = Block.create(2, other!.hash(), blocks[2]!.data)
    await assert.rejects(async () => store.appendAll([blocks[1]!, unlinked]), hasCode('LEDGER_OUT_OF_ORDER'))
    const misnumbered = Block.create(2, blocks[0]!.hash(), blocks[1]!.data)
    await assert.rejects(async () => store.append(misnumbered), hasCode('LEDGER_OUT_OF_ORDER'))
    assert.equal(store.height, 1)
    await store.appendAll(blocks.slice(1))
    assert.equal(store.height, 4)
  },

  'accepts pipelined appends and resolves them in order': async ({ store }) => {
    const blocks = longChain(30)
    const resolved: number[] = []
    await Promise.all(
      blocks.map(async (block) => {
        await store.append(block)
        assert.ok(store.height > block.number, 'an appended block must be visible')
        resolved.push(block.number)
      }),
    )
    assert.deepEqual(
      resolved,
      blocks.map(({ number }) => number),
    )
    for (const block of blocks) sameBlock(await store.get(block.number), block)
  },

  'read yields a range in order, up to the height at its start': async ({ store }) => {
    const blocks = longChain(10)
    await store.appendAll(blocks.slice(0, 8))
    assert.deepEqual(await collect(store.read(3)), [3, 4, 5, 6, 7])
    assert.deepEqual(await collect(store.read(2, 4)), [2, 3, 4])
    assert.deepEqual(await collect(store.read(8)), [])
    const reading = store.read(7)[Symbol.asyncIterator]()
    assert.equal((await reading.next()).value.number, 7)
    await store.append(blocks[8]!)
    assert.equal((await reading.next()).done, true)
  },

  'stores a large block intact': async ({ store }) => {
    const blocks = longChain(2, 3, 3 << 20)
    await store.appendAll(blocks)
    sameBlock(await store.get(1), blocks[1]!)
  },

  'keeps the chain across a restart and accepts further blocks': needs('durable', async (subject) => {
    const blocks = longChain(40)
    await subject.store.appendAll(blocks.slice(0, 30))
    const store = await subject.reopen!()
    assert.equal(store.height, 30)
    assert.equal(hex(store.lastHash), hex(blocks[29]!.hash()))
    for (const block of blocks.slice(0, 30)) await assertStored(store, block)
    assert.deepEqual({ ...(await store.transaction('tx-29-1'))! }, { blockNumber: 29, txNumber: 1, code: 0 })
    await assert.rejects(async () => store.append(blocks[31]!), hasCode('LEDGER_OUT_OF_ORDER'))
    await store.appendAll(blocks.slice(30))
    assert.equal(store.height, 40)
  }),

  'if it has startAt, continues an empty chain after a snapshot and knows the earlier IDs': needs('startAt', async (subject) => {
    const blocks = longChain(8)
    const start = { first: 5, previousHash: blocks[4]!.hash() }
    await subject.store.startAt!(start, earlierIds)
    assert.equal(subject.store.height, 5)
    await assert.rejects(async () => subject.store.append(blocks[0]!), hasCode('LEDGER_OUT_OF_ORDER'))
    await subject.store.appendAll(blocks.slice(5))
    await assertStartsAt(subject, start, blocks)
  }),

  'if it has startAt, prunes earlier blocks and keeps their IDs and the config block': needs('startAt', async (subject) => {
    const blocks = longChain(8)
    await subject.store.appendAll(blocks)
    const start = { first: 5, previousHash: blocks[4]!.hash(), configBlock: blocks[2]! }
    await subject.store.startAt!(start, earlierIds)
    await assertStartsAt(subject, start, blocks)
  }),

  'if it has replace, takes copies with longer and shorter signatures during appends': needs('replace', async (subject) => {
    const { store } = subject
    const blocks = longChain(10).map((block) => block.withMetadata({ 0: new Uint8Array(50) }))
    await store.appendAll(blocks.slice(0, 8))
    for (const [from, to, bytes, next] of [
      [2, 4, 900, 8],
      [7, 8, 1, 9],
    ] as const) {
      for (let i = from; i < to; i++) blocks[i] = blocks[i]!.withMetadata({ 0: new Uint8Array(bytes) })
      await Promise.all([store.replace!(blocks.slice(from, to)), store.append(blocks[next]!)])
    }
    const check = async (each: BlockStore): Promise<void> => {
      for await (const _ of each.verify?.() ?? []) progress()
      for (const block of blocks) {
        await assertStored(each, block)
        sameBlock(await (each.reread?.(block.number) ?? block), block)
      }
    }
    await check(store)
    if (subject.reopen !== undefined) await check(await subject.reopen())
  }),

  'rejects calls after close, and close is idempotent': async ({ store }) => {
    const [block, next] = longChain(2)
    await store.append(block!)
    await store.close()
    await store.close()
    const calls = [
      () => store.append(next!),
      () => store.get(0),
      () => store.byHash(block!.hash()),
      () => store.transaction('a'),
      () => store.knownTransactions(['a']),
      () => collect(store.read(0)),
    ]
    for (const call of calls)
      await assert.rejects(async () => call(), hasCode('LEDGER_CLOSED'), `${call} must fail with LEDGER_CLOSED`)
  },
}

const faultRules = {
  'an append whose connection is cut at any point can be repeated from the height': cutWrite(blockWorkload()),
  'a failed append can be repeated although its request arrives after the height was read': lateWrite(blockWorkload(), 'a read'),
  'a request of a failed append that arrives after later appends changes nothing': lateWrite(blockWorkload(), 'writes'),
}

/** Registers the conformance tests of the BlockStore port. */
export function blockStoreConformance(api: TestApi, suite: BlockStoreSuite): void {
  registerSuite<BlockStoreSubject>(
    api,
    {
      name: `BlockStore: ${suite.name}`,
      rules: { ...tests, ...modelRules, ...faultRules },
      async create() {
        const given = await suite.create()
        return storeSubject(given, given.store)
      },
      dispose: (subject) => subject.dispose(),
      features: (subject) => ({
        ...subject,
        durable: subject.reopen,
        startAt: subject.store.startAt,
        replace: subject.store.replace,
      }),
    },
    suite,
  )
}
