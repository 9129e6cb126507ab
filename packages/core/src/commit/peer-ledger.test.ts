import { Readable } from 'node:stream'
import type { StateDB } from '@heddle/api'
import type { BlockStore } from '@heddle/api/block-store'
import { ManualClock } from '@heddle/api/internal/environment/clock'
import type { HistoryStore } from '@heddle/api/internal/ports/history'
import { Block } from '@heddle/api/ledger'
import { BlockMetadataIndex, HashedRWSet, sha256, TxReadWriteSet } from '@heddle/api/model'
import { silentLogger as logger, seededRandom } from '@heddle/api/utilities'
import { BlockFileStore } from '@heddle/storage/internal/block-store/block-file-store'
import { type MemoryDisk, memoryDisk } from '@heddle/storage/internal/disk/memory-disk'
import { MemoryHistory } from '@heddle/storage/internal/history/memory-history'
import { PrivateFileStore } from '@heddle/storage/internal/private-data/private-file-store'
import { MemoryStateDB } from '@heddle/storage/internal/state-db/memory/memory-state-db'
import { describe, expect, it, vi } from 'vitest'
import { plainChannel, plainDefinition } from '../../test/support/channel/plain-channel.fixture.ts'
import { plainProvider } from '../../test/support/channel/plain-identity.fixture.ts'
import { definitionWrites, type Plan, transaction } from '../../test/support/validate/test-ledger.fixture.ts'
import { genesisBlock } from '../channel/genesis/genesis-block.ts'
import { BlockValidator } from '../validate/block-validator.ts'
import { UpdateBatch } from '../validate/update-batch.ts'
import { commitHash } from './commit-hash.ts'
import { PeerLedger } from './peer-ledger.ts'

const CHANNEL = 'trade'
const put = (key: string, value: string | null): Plan => ({ cc: { writes: { [key]: value } } })
const config = plainChannel()

interface Stores {
  readonly disk: MemoryDisk
  readonly state: StateDB
  readonly history: HistoryStore
  readonly onFailure?: (error: Error) => void
}

const stores = (): Stores => ({ disk: memoryDisk(), state: new MemoryStateDB(), history: new MemoryHistory() })
const openBlocks = (disk: MemoryDisk): Promise<BlockStore> =>
  BlockFileStore.open({ disk, folder: 'blocks', random: seededRandom(1), logger })

async function open({ disk, ...given }: Stores): Promise<PeerLedger> {
  const privateStore = new PrivateFileStore(disk, 'private', seededRandom(2))
  return PeerLedger.open({
    channel: CHANNEL,
    blocks: await openBlocks(disk),
    ...given,
    privateStore,
    clock: new ManualClock(),
    logger,
  })
}

/** A ledger with its genesis block and the definition of `cc`, committed by a lifecycle transaction. */
async function started(given: Stores = stores()): Promise<PeerLedger> {
  const ledger = await open(given)
  await ledger.commitGenesis(genesisBlock(plainDefinition()))
  const writes = definitionWrites('cc').map(({ key, value }) => ({ key, value: value! }))
  await add(ledger, transaction({ _lifecycle: { kv: { writes } } }, { chaincode: '_lifecycle' }))
  return ledger
}

const validators = new WeakMap<PeerLedger, BlockValidator>()

async function add(ledger: PeerLedger, ...envelopes: Promise<Uint8Array>[]): Promise<Block> {
  let validator = validators.get(ledger)
  if (validator === undefined) {
    validator = new (class extends BlockValidator {
      protected override readonly checkConfig = () => config
    })(CHANNEL, plainProvider)
    validators.set(ledger, validator)
  }
  const block = Block.create(ledger.height, ledger.blocks.lastHash!, await Promise.all(envelopes))
  return ledger.commit(await validator.validate(validator.prepare(block), ledger.context(config)))
}

async function contentOf(state: StateDB): Promise<unknown[]> {
  const entries: unknown[] = []
  for await (const { namespace, key, value, version } of state.entries())
    entries.push([namespace, key, Buffer.from(value).toString('hex'), version])
  return entries
}

describe('commit', () => {
  it('reports the failure of the state even if the history store throws synchronously', async () => {
    const given = stores()
    const ledger = await started(given)
    given.state.commit = () => Promise.reject(new Error('state failed'))
    given.history.commit = () => {
      throw new Error('history failed')
    }
    await expect(add(ledger, transaction(put('a', '1')))).rejects.toThrow('state failed')
  })

  it('stores the block with its flags and a chained commit hash, which the genesis block lacks', async () => {
    const ledger = await started()
    expect((await ledger.blocks.get(0))!.metadataAt(BlockMetadataIndex.COMMIT_HASH)).toEqual(new Uint8Array(0))
    const before = ledger.commitHash
    expect(before).toHaveLength(32)
    const stored = await add(ledger, transaction(put('a', '1')), transaction(put('b', '1'), { endorsers: [] }))
    expect([...stored.metadataAt(BlockMetadataIndex.TRANSACTIONS_FILTER)]).toEqual([0, 10])
    const updates = new UpdateBatch()
    updates.set('cc', 'a', Buffer.from('1'), undefined, { blockNumber: 2, txNumber: 0 })
    expect(ledger.commitHash).toEqual(commitHash(Uint8Array.of(0, 10), updates, before))
    expect(Buffer.from(stored.metadataAt(BlockMetadataIndex.COMMIT_HASH)).includes(Buffer.from(ledger.commitHash))).toBe(true)
  })

  it('writes the block store first, then the state, then the history', async () => {
    const order: string[] = []
    const watched = stores()
    const state = new MemoryStateDB()
    const commitState = state.commit.bind(state)
    state.commit = (writes, savePoint) => {
      order.push('state')
      commitState(writes, savePoint)
    }
    const history = new MemoryHistory()
    const commitHistory = history.commit.bind(history)
    history.commit = (number, writes) => {
      order.push('history')
      return commitHistory(number, writes)
    }
    const ledger = await open({ ...watched, state, history })
    const append = ledger.blocks.append.bind(ledger.blocks)
    ledger.blocks.append = (block) => append(block).then(() => void order.push('blocks'))
    await ledger.commitGenesis(genesisBlock(plainDefinition()))
    expect(order).toEqual(['blocks', 'state', 'history'])
  })

  it('gives a history whose values do not keep their transactions in memory', async () => {
    const ledger = await started()
    await add(ledger, transaction(put('a', '1')))
    expect((await Readable.from(ledger.history('cc', 'a')).toArray()).map(({ value }) => value.buffer.byteLength)).toEqual([1])
  })

  it('rejects a block that is not the next one', async () => {
    const ledger = await started()
    await expect(ledger.commitGenesis(genesisBlock(plainDefinition()))).rejects.toMatchObject({ code: 'PEER_LEDGER_NOT_NEXT' })
  })

  it('accepts no further blocks after a failure', async () => {
    const given = stores()
    const ledger = await started(given)
    given.state.commit = () => Promise.reject(new Error('no space'))
    await expect(add(ledger, transaction(put('a', '1')))).rejects.toMatchObject({ code: 'PEER_LEDGER_COMMIT_FAILED' })
    await expect(add(ledger, transaction(put('b', '1')))).rejects.toMatchObject({ code: 'PEER_LEDGER_COMMIT_FAILED' })
    expect(ledger.height).toBe(2)
  })

  it('fails when the disk is too full for a write between two blocks', async () => {
    const given = { ...stores(), onFailure: vi.fn() }
    const ledger = await started(given)
    const full = new Error('IO error: 000003.log: No space left on device')
    vi.spyOn(given.state, 'commit').mockRejectedValueOnce(full)
    const write = { namespace: 'a', key: 'b', value: undefined, metadata: undefined, version: { blockNumber: 0, txNumber: 0 } }
    // biome-ignore lint/complexity/useLiteralKeys: only reconciliation and erasure call it
    await expect(ledger['amend']([write])).rejects.toBe(full)
    expect(given.onFailure).toHaveBeenCalledWith(full)
    await expect(add(ledger, transaction(put('a', '1')))).rejects.toBe(full)
  })

  it('expires private data with the longest allowed hash, also for a validator that has already read it', async () => {
    const ledger = await started()
    const definition = definitionWrites('timed', { collections: { col: null }, blockToLive: 1 })
    const writes = definition.map(({ key, value }) => ({ key, value: value! }))
    await add(ledger, transaction({ _lifecycle: { kv: { writes } } }, { chaincode: '_lifecycle' }))
    const keyHash = sha256(Buffer.from('k'))
    const hashedRwset = HashedRWSet.encode({ hashedWrites: [{ keyHash, valueHash: new Uint8Array(64) }] })
    const results = TxReadWriteSet.encode({
      nsRwset: [{ namespace: 'timed', collectionHashedRwset: [{ collectionName: 'col', hashedRwset }] }],
    })
    await add(ledger, transaction({}, { chaincode: 'timed', action: (action) => ({ ...action, results }) }))
    const read = async (version: [number, number] | null): Promise<number> => {
      const plan: Plan = { timed: { collections: { col: { reads: { k: version } } } } }
      const block = await add(ledger, transaction(plan, { chaincode: 'timed' }))
      return block.metadataAt(BlockMetadataIndex.TRANSACTIONS_FILTER)[0]!
    }
    expect([await read([3, 0]), await read([3, 0]), await read(null)]).toEqual([0, 0, 0])
  })
})

describe('recovery', () => {
  async function filled(given: Stores): Promise<PeerLedger> {
    const ledger = await started(given)
    await add(ledger, transaction(put('a', '1')), transaction(put('b', '1')))
    await add(
      ledger,
      transaction({ cc: { reads: { a: [2, 0] }, writes: { a: '2' } } }),
      transaction({ cc: { reads: { a: [2, 0] }, writes: { b: null } } }),
    )
    await add(ledger, transaction(put('c', '3')))
    return ledger
  }

  it('rebuilds an empty state and history from the stored flags, with the same commit hash', async () => {
    const given = stores()
    const ledger = await filled(given)
    const state = new MemoryStateDB()
    const recovered = await open({ ...given, state, history: new MemoryHistory() })
    expect(recovered.height).toBe(5)
    expect(recovered.commitHash).toEqual(ledger.commitHash)
    expect(await contentOf(state)).toEqual(await contentOf(given.state))
    expect(await recovered.contentHash()).toBe(await ledger.contentHash())
  })

  it.each(['state', 'history'] as const)('recovers from a crash between the block store and the %s', async (where) => {
    const given = stores()
    const ledger = await filled(given)
    const target: { commit: unknown } = given[where]
    const commit = target.commit
    target.commit = () => Promise.reject(new Error('killed'))
    await expect(add(ledger, transaction(put('d', '4')))).rejects.toThrow('killed')
    target.commit = commit
    const recovered = await open(given)
    expect(recovered.height).toBe(6)
    expect(await given.state.get('cc', 'd')).toBeDefined()
    expect(await given.history.writes('cc', 'd', 10)).toEqual([{ blockNumber: 5, txNumber: 0 }])
    const reference = await filled(stores())
    await add(reference, transaction(put('d', '4')))
    expect(recovered.commitHash).toEqual(reference.commitHash)
    expect(await add(recovered, transaction(put('e', '5')))).toMatchObject({ number: 6 })
  })

  it('rejects a state built from other blocks, even if it is not ahead', async () => {
    const [own, other] = [stores(), stores()]
    await add(await started(own), transaction(put('a', '1')))
    await add(await started(other), transaction(put('a', '2')))
    await expect(open({ ...own, state: other.state })).rejects.toMatchObject({
      code: 'PEER_LEDGER_STATE_FOREIGN',
      data: { block: 2 },
    })
    expect((await open({ ...own, state: new MemoryStateDB() })).height).toBe(3)
  })

  it('rejects the blocks of an ordering node, which have no validation flags', async () => {
    const ledger = await started()
    await add(ledger, transaction(put('a', '1'), { endorsers: [] }))
    const copy = stores()
    const blocks = await openBlocks(copy.disk)
    for await (const block of ledger.blocks.read(0))
      await blocks.append(
        block.withMetadata({
          [BlockMetadataIndex.TRANSACTIONS_FILTER]: new Uint8Array(0),
          [BlockMetadataIndex.COMMIT_HASH]: new Uint8Array(0),
        }),
      )
    await blocks.close()
    await expect(open(copy)).rejects.toMatchObject({ code: 'PEER_LEDGER_NOT_VALIDATED' })
    expect(await contentOf(copy.state)).toEqual([])
  })

  it('rejects a history built from other blocks', async () => {
    const [own, other] = [stores(), stores()]
    await add(await started(own), transaction(put('a', '1')))
    await add(await started(other), transaction(put('b', '1')))
    await expect(open({ ...own, history: other.history })).rejects.toThrow('the history does not match block 2')
    expect((await open({ ...own, history: new MemoryHistory() })).height).toBe(3)
  })

  it('rejects a state that is ahead of the blocks', async () => {
    const given = stores()
    await filled(given)
    await expect(open({ ...given, disk: memoryDisk() })).rejects.toMatchObject({ code: 'PEER_LEDGER_STATE_AHEAD' })
  })

  it('resumes validation where it stopped', async () => {
    const given = stores()
    await filled(given)
    const recovered = await open({ ...given, state: new MemoryStateDB() })
    const stored = await add(
      recovered,
      transaction({ cc: { reads: { a: [3, 0] } } }),
      transaction({ cc: { reads: { b: [2, 1] } } }),
    )
    expect([...stored.metadataAt(BlockMetadataIndex.TRANSACTIONS_FILTER)]).toEqual([0, 0])
  })
})

describe('reading the ledger', () => {
  it('a status lookup returns the first entry with the transaction ID', async () => {
    const ledger = await started()
    const envelope = await transaction(put('a', '1'), { nonce: 'same', endorsers: [] })
    const { txId } = (await add(ledger, Promise.resolve(envelope))).envelope(0)
    await add(ledger, transaction(put('a', '1'), { nonce: 'same' }))
    expect(await ledger.hasTransaction(txId)).toBe(true)
    expect(await ledger.transaction(txId)).toEqual({ blockNumber: 2, txNumber: 0, code: 10 })
    expect(await ledger.hasTransaction('missing')).toBe(false)
  })

  it('the history of a key has its valid changes, newest first', async () => {
    const ledger = await started()
    await add(ledger, transaction(put('a', '1')), transaction(put('a', 'x'), { endorsers: [] }))
    await add(ledger, transaction(put('a', '2')))
    await add(ledger, transaction(put('a', null)))
    const changes: unknown[] = []
    for await (const { value, isDelete, timestamp } of ledger.history('cc', 'a'))
      changes.push([Buffer.from(value).toString(), isDelete, timestamp.nanos])
    expect(changes).toEqual([
      ['', true, 5],
      ['2', false, 5],
      ['1', false, 5],
    ])
  })

  it('the current configuration is stored in the state', async () => {
    expect((await (await started()).config(plainProvider)).channel).toBe(CHANNEL)
    await expect((await open(stores())).config(plainProvider)).rejects.toMatchObject({ code: 'PEER_LEDGER_NO_CONFIG' })
  })

  it('a snapshot neither shows nor blocks later commits', async () => {
    const ledger = await started()
    await add(ledger, transaction(put('a', '1')))
    const snapshot = await ledger.snapshot()
    await add(ledger, transaction(put('a', '2')))
    expect(Buffer.from((await snapshot.get('cc', 'a'))!.value).toString()).toBe('1')
    await snapshot.release()
  })
})
