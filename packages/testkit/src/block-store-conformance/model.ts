import assert from 'node:assert/strict'
import type { BlockStore, TransactionLocation } from '@heddle/api/block-store'
import { Block } from '@heddle/api/ledger'
import { type BackendHooks, duringOutage, retrying } from '../backend.ts'
import { graceOf } from '../faults/grace.ts'
import { assertCorrectOrFailing, type Reads } from '../faults/io-errors.ts'
import { cutAtEachPoint } from '../faults/points.ts'
import { fingerprint, RandomData } from '../random-data.ts'
import { needs, type Rules } from '../test-api.ts'
import { longChain, sampleEnvelope } from './chain.ts'

/** A block store under test. */
export interface BlockStoreSubject extends BackendHooks {
  readonly store: BlockStore
  /** Closes the store and reopens the same data. Only durable stores provide it. */
  reopen?(): Promise<BlockStore>
  dispose(): Promise<void>
}

/** More than one page of most backends, and enough for block numbers to sort differently as text. */
const CHAIN_LENGTH = 130

/** Returns a chain with random contents, validation codes and transaction IDs, some of which repeat. */
function randomChain(length: number): Block[] {
  const random = new RandomData('blocks')
  const blocks: Block[] = []
  for (let number = 0; number < length; number++) {
    const txIds = Array.from({ length: 1 + random.below(5) }, () => (random.below(3) === 0 ? random.key() : random.text(64)))
    const data = txIds.map((txId) => sampleEnvelope(txId, number === 5 ? random.bytes(1 << 20) : random.value()))
    const flags = Uint8Array.from(txIds, () => random.pick([0, 0, 10, 11, 254]))
    blocks.push(Block.create(number, blocks.at(-1)?.hash() ?? new Uint8Array(0), data).withMetadata({ 2: flags }))
  }
  return blocks
}

const summary = (block: Block | undefined): string | undefined => block && `${block.number}: ${fingerprint(block.encode())}`

/** Asserts that a store holds exactly the first `height` blocks of a chain, in every lookup of the blocks from `from` on. */
export async function compare(store: BlockStore, chain: readonly Block[], height: number, from = 0): Promise<void> {
  assert.equal(store.height, height, `the height is ${store.height} instead of ${height}`)
  assert.equal(store.lastHash && fingerprint(store.lastHash), height === 0 ? undefined : fingerprint(chain[height - 1]!.hash()))
  const read: unknown[] = []
  for await (const block of store.read(from)) assert.ok(read.push(summary(block)) <= height, 'read yields too many blocks')
  assert.deepEqual(read, chain.slice(from, height).map(summary))
  const locations = new Map<string, TransactionLocation | undefined>()
  for (const block of chain.slice(from)) {
    const isStored = block.number < height
    assert.equal(summary(await store.get(block.number)), isStored ? summary(block) : undefined)
    assert.equal(summary(await store.byHash(block.hash())), isStored ? summary(block) : undefined)
    for (const [txNumber, code] of block.metadataAt(2).entries()) {
      const { txId } = block.envelope(txNumber)
      if (!locations.has(txId)) locations.set(txId, isStored ? { blockNumber: block.number, txNumber, code } : undefined)
    }
  }
  for (const [txId, expected] of locations) {
    const found = await store.transaction(txId)
    assert.deepEqual({ txId, ...found }, { txId, ...expected })
  }
  const txIds = [...locations.keys()]
  assert.deepEqual([...(await store.knownTransactions(txIds))].sort(), txIds.filter((txId) => locations.get(txId)).sort())
}

/** Returns each way to read the first block of a chain that a store holds. */
export function blockReads(store: BlockStore, chain: readonly Block[]): Reads {
  const block = chain[0]!
  const { txId } = block.envelope(0)
  return {
    height: async () => assert.equal(store.height, chain.length),
    get: async () => assert.equal(summary(await store.get(0)), summary(block)),
    byHash: async () => assert.equal(summary(await store.byHash(block.hash())), summary(block)),
    transaction: async () => assert.equal((await store.transaction(txId))?.blockNumber, 0),
    knownTransactions: async () => assert.ok((await store.knownTransactions([txId])).has(txId), 'it missed a stored ID'),
    async envelope() {
      if (store.envelope !== undefined) assert.equal((await store.envelope(0, 0))?.length, block.data[0]!.length)
    },
    async read() {
      const read: unknown[] = []
      for await (const each of store.read(0)) if (read.push(summary(each)) > chain.length) break
      assert.deepEqual(read, chain.map(summary))
    },
  }
}

/** The rules that compare a block store with a model on random data. */
export const modelRules: Rules<BlockStoreSubject> = {
  'every lookup matches a model on a random chain of incompressible blocks': async ({ store }) => {
    const chain = randomChain(CHAIN_LENGTH)
    await store.appendAll(chain.slice(0, 20))
    await compare(store, chain, 20)
    await Promise.all(chain.slice(20).map((block) => store.append(block)))
    await compare(store, chain, CHAIN_LENGTH)
  },

  'every lookup matches the model after a restart': needs('durable', async ({ store, reopen }) => {
    const chain = randomChain(CHAIN_LENGTH)
    await store.appendAll(chain)
    await compare(await reopen!(), chain, CHAIN_LENGTH)
  }),

  'a crash loses no acknowledged block, and leaves the index consistent': needs(['durable', 'crash'], async (subject) => {
    const chain = randomChain(40)
    let acknowledged = 0
    const append = async (block: Block): Promise<void> => {
      await subject.store.append(block)
      acknowledged = block.number + 1
    }
    for (const block of chain.slice(0, 20)) await append(block)
    await Promise.all([Promise.allSettled(chain.slice(20).map(append)), subject.crash!()])
    const store = await retrying(() => subject.reopen!())
    assert.ok(store.height >= acknowledged, `${acknowledged} blocks were acknowledged, but only ${store.height} survived`)
    await compare(store, chain, store.height)
  }),

  'a lookup whose connection is cut at any point is correct or fails with a temporary error': needs(
    'proxy',
    async ({ store, proxy }) => {
      const chain = longChain(2, 1)
      const grace = await graceOf(proxy, () => store.appendAll(chain))
      const call = () => compare(store, chain, 2)
      await cutAtEachPoint(proxy!, grace, { call, check: () => retrying(call) })
    },
  ),

  'during an outage a lookup fails with a temporary error, and never reports an item as absent': needs(
    'disconnect',
    async (subject) => {
      const { store } = subject
      const chain = randomChain(4)
      const grace = await graceOf(subject.proxy, () => store.appendAll(chain))
      const { txId } = chain[0]!.envelope(0)
      await duringOutage(
        subject,
        grace,
        async () => assert.equal(summary(await store.get(1)), summary(chain[1])),
        async () => assert.ok(await store.transaction(txId), 'transaction missed a stored ID'),
        async () => assert.ok((await store.knownTransactions([txId])).has(txId), 'knownTransactions missed a stored ID'),
        ...Object.entries(blockReads(store, chain)).map(
          ([name, read]) =>
            () =>
              assertCorrectOrFailing({ [name]: read }),
        ),
      )
      await retrying(() => store.get(0))
      await compare(store, chain, 4)
    },
  ),
}
