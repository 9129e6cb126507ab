import type { Block } from '../../model/block.ts'
import type { BlockStore } from '../block-store.ts'
import type { HistoryStore } from '../history.ts'
import type { BlockStoreProvider } from '../plugin.ts'
import type { PrivateDataStore } from '../private-data.ts'
import type { Height, StateDB, StateDBProvider, StateSnapshot } from '../state-db.ts'
import { isAbove } from '../state-db.ts'
import type { MethodContract } from './descriptor.ts'
import { CLOSE, describePort, OPEN, READ, REQUEST, SYNC, WRITE } from './descriptor.ts'
import { isBytes, isCount, isFunction, isString, listOf, objectWith, onePerItem, optional } from './result-tests.ts'

const isHeight = objectWith({ blockNumber: isCount, txNumber: isCount })
const VERSIONED = { value: isBytes, metadata: optional(isBytes), version: isHeight }
const isStored = optional(objectWith(VERSIONED))
const isBlock = objectWith({ number: isCount, hash: isFunction })

/** With `maxBytes`, the list may end after any key. */
const answersKeys = (value: unknown, args: readonly unknown[]): boolean => {
  const length = args[2] !== undefined && Array.isArray(value) ? Math.max(value.length, 1) : undefined
  return onePerItem(isStored, 0)(value, [(args[1] as unknown[]).slice(0, length)])
}

function stateReads(base: MethodContract): Record<string, MethodContract> {
  const read = { ...base, finalCode: 'STATE_SNAPSHOT_EXPIRED' }
  const entries = listOf(objectWith({ key: isString, ...VERSIONED }))
  const contracts: Record<string, MethodContract> = {
    // A call with an unknown outcome may have advanced the iterator.
    next: { ...read, isIdempotent: false, result: ['return an array of { key, value, metadata, version }', entries] },
    bookmark: { ...read, result: ['return a string', isString] },
    close: { hasDeadline: true },
  }
  const methods = ['next', 'close']
  return {
    get: { ...read, result: ['return { value, metadata, version } or undefined', isStored] },
    getMany: { ...read, result: ['return { value, metadata, version } or undefined for each key', answersKeys] },
    range: { ...SYNC, returns: { name: 'StateIterator', methods, contracts } },
    query: { ...SYNC, returns: { name: 'StateQueryIterator', methods, contracts } },
  }
}

const STATE_SNAPSHOT = describePort<StateSnapshot>({
  name: 'StateSnapshot',
  methods: ['get', 'getMany', 'range', 'release'],
  contracts: { ...stateReads(REQUEST), release: { hasDeadline: true } },
})

export const STATE_DB = describePort<StateDB>({
  name: 'StateDB',
  methods: ['get', 'getMany', 'range', 'snapshot', 'savePoint', 'commit', 'entries', 'close'],
  capabilityMethods: ['snapshot'],
  properties: ['capabilities'],
  contracts: {
    ...stateReads(READ),
    open: OPEN,
    close: CLOSE,
    savePoint: { ...READ, result: ['return { blockNumber, txNumber } or undefined', optional(isHeight)] },
    snapshot: { ...REQUEST, isIdempotent: false, returns: STATE_SNAPSHOT },
    erase: { timing: 'promise' },
    setIndexes: { timing: 'promise', retryForMs: Number.POSITIVE_INFINITY, isIdempotent: true },
    commit: {
      ...WRITE,
      async remaining(db: StateDB, args: [unknown, Height]) {
        const saved = await db.savePoint()
        return saved === undefined || isAbove(args[1], saved) ? args : undefined
      },
    },
  },
})

export const HISTORY_STORE = describePort<HistoryStore>({
  name: 'HistoryStore',
  methods: ['savePoint', 'commit', 'writes', 'close'],
  contracts: {
    close: CLOSE,
    savePoint: { ...READ, result: ['return a block number or undefined', optional(isCount)] },
    writes: { ...READ, result: ['return an array of { blockNumber, txNumber }', listOf(isHeight)] },
    prune: { timing: 'promise' },
    writesAfter: { ...READ, result: ['return an array of { blockNumber, txNumber }', listOf(isHeight)] },
    keys: {
      ...READ,
      result: ['return an array of { key, lastBlock }', listOf(objectWith({ key: isString, lastBlock: isCount }))],
    },
    commit: {
      ...WRITE,
      remaining: async (store: HistoryStore, args: [number]) => (((await store.savePoint()) ?? -1) < args[0] ? args : undefined),
    },
  },
})

const LOOKUP = { ...READ, timing: 'promise' } as const
export const BLOCK_STORE = describePort<BlockStore>({
  name: 'BlockStore',
  methods: ['append', 'appendAll', 'get', 'byHash', 'transaction', 'knownTransactions', 'read', 'close'],
  contracts: {
    close: CLOSE,
    append: {
      ...WRITE,
      timing: 'promise',
      remaining: (store: BlockStore, args: [Block]) => (store.height > args[0].number ? undefined : args),
    },
    appendAll: {
      ...WRITE,
      timing: 'promise',
      remaining({ height }: BlockStore, [blocks]: [Block[]]) {
        const rest = blocks.filter(({ number }) => number >= height)
        return rest.length === 0 ? undefined : [rest]
      },
    },
    get: {
      ...LOOKUP,
      result: [
        'return the Block with that number or undefined',
        (block, [number]) => block === undefined || (isBlock(block) && (block as Block).number === number),
      ],
    },
    envelope: { ...LOOKUP, result: ['return bytes or undefined', optional(isBytes)] },
    byHash: { ...LOOKUP, ...REQUEST, result: ['return a Block or undefined', optional(isBlock)] },
    transaction: {
      ...LOOKUP,
      result: [
        'return { blockNumber, txNumber, code } or undefined',
        optional(objectWith({ blockNumber: isCount, txNumber: isCount, code: isCount })),
      ],
    },
    knownTransactions: { ...READ, result: ['return a Set', objectWith({ has: isFunction })] },
    read: {
      resume: (args: [number, number?], last: Block) => [last.number + 1, args[1]],
    },
  },
})

export const PRIVATE_DATA_STORE = describePort<PrivateDataStore>({
  name: 'PrivateDataStore',
  methods: ['put', 'get', 'blockNumbers', 'erase', 'close'],
  contracts: {
    put: { ...WRITE, timing: 'promise', isIdempotent: true },
    get: {
      ...READ,
      timing: 'promise',
      result: [
        'return an array of { txNumber, namespace, collection, rwset }',
        listOf(objectWith({ txNumber: isCount, namespace: isString, collection: isString, rwset: isBytes })),
      ],
    },
    // It has no deadline, because it may read the whole store.
    blockNumbers: { timing: 'promise', result: ['return an array of block numbers', listOf(isCount)] },
    erase: { timing: 'promise' },
    close: CLOSE,
  },
})

export const STATE_DB_PROVIDER = describePort<StateDBProvider>({
  name: 'StateDBProvider',
  methods: ['open', 'close'],
  contracts: {
    open: { ...OPEN, returns: STATE_DB },
    openStaging: { ...OPEN, returns: STATE_DB },
    promoteStaging: { timing: 'promise' },
    close: CLOSE,
  },
})

export const BLOCK_STORE_PROVIDER = describePort<BlockStoreProvider>({
  name: 'BlockStoreProvider',
  methods: ['open', 'close'],
  contracts: { open: { ...OPEN, returns: BLOCK_STORE }, close: CLOSE },
})
