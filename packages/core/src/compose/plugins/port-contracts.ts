// What the host expects of each method of a port, and how it reacts to a failure. plugin-faults.ts enforces it.

import type { Block } from '../../model/block.ts'
import type { BlockStore } from '../../ports/block-store.ts'
import type { HistoryStore } from '../../ports/history.ts'
import type { Awaitable } from '../../ports/lifecycle.ts'
import type { PluginKind } from '../../ports/plugin.ts'
import { type Height, isAbove, type StateDB } from '../../ports/state-db.ts'

/** The time allowed for one call to a store, a signer or a verifier, and for `stop` and `close`. */
export const CALL_TIMEOUT_MS = 30_000
/** How long a call is repeated if only a request or a node's start depends on it. */
const REQUEST_RETRY_MS = 10_000

/** The contract of one method. */
export interface MethodContract {
  /** `sync`: it must not return a promise. `promise`: callers rely on one. Default: either. */
  readonly timing?: 'sync' | 'promise'
  readonly hasDeadline?: boolean
  /** How long it is repeated after an error with duty `retry`, in milliseconds. Default: the caller gets the error. */
  readonly retryForMs?: number
  /** Whether it may also be repeated when its outcome is unknown. */
  readonly isIdempotent?: boolean
  /** For a write: asks the store what has been applied, and returns the arguments for the rest, or undefined if nothing is left. */
  readonly remaining?: (port: never, args: never) => Awaitable<unknown[] | undefined>
  /** For a stream: returns the arguments that continue it after the item `last`. */
  readonly resume?: (args: never, last: never) => unknown[]
  /** Whether its typed errors can make a transaction invalid. */
  readonly givesVerdicts?: boolean
  /** Whether no caller could handle its error, which is therefore logged. */
  readonly isNotification?: boolean
  /** The rule for its result, and the test of that rule. */
  readonly result?: readonly [rule: string, test: (result: unknown, args: readonly unknown[]) => boolean]
  /** The port that it returns. */
  readonly returns?: PortContract
}

/** The contract of a port. Methods that are not listed only have their untyped errors attributed. */
export interface PortContract {
  readonly name: string
  readonly methods: Readonly<Record<string, MethodContract>>
  /** The methods that an instance must have, if nothing else checks them. */
  readonly required?: readonly string[]
}

const READ = { hasDeadline: true, retryForMs: Number.POSITIVE_INFINITY, isIdempotent: true } as const
const REQUEST = { ...READ, retryForMs: REQUEST_RETRY_MS } as const
const WRITE = { hasDeadline: true, retryForMs: Number.POSITIVE_INFINITY } as const
/** Opening has no deadline, because recovery may take long. */
const OPEN = { timing: 'promise', retryForMs: REQUEST_RETRY_MS } as const
const CLOSE = { timing: 'promise', hasDeadline: true } as const
const LIFECYCLE = { start: { timing: 'promise' }, stop: CLOSE } as const
const SYNC = { timing: 'sync' } as const
const VERDICT = { ...SYNC, givesVerdicts: true } as const

type Test = (value: unknown) => boolean
const isBytes: Test = (value) => value instanceof Uint8Array
const isCount: Test = (value) => Number.isInteger(value) && (value as number) >= 0
const isString: Test = (value) => typeof value === 'string'
const isBoolean: Test = (value) => typeof value === 'boolean'
const isFunction: Test = (value) => typeof value === 'function'
const optional =
  (test: Test): Test =>
  (value) =>
    value === undefined || test(value)
const listOf =
  (test: Test): Test =>
  (value) =>
    Array.isArray(value) && Array.from(value).every(test)
const onePerItem = (test: Test, argument: number) => (value: unknown, args: readonly unknown[]) =>
  listOf(test)(value) && (value as unknown[]).length === (args[argument] as unknown[]).length

function objectWith(fields: Readonly<Record<string, Test>>): Test {
  const entries = Object.entries(fields)
  return (value) =>
    typeof value === 'object' && value !== null && entries.every(([name, test]) => test((value as Record<string, unknown>)[name]))
}

const isHeight = objectWith({ blockNumber: isCount, txNumber: isCount })
const VERSIONED = { value: isBytes, metadata: optional(isBytes), version: isHeight }
const isStored = optional(objectWith(VERSIONED))
const isBlock = objectWith({ number: isCount, hash: isFunction })

const BOOLEAN = ['return a boolean', isBoolean] as const
const SIGNATURE = ['return the signature as a Uint8Array', isBytes] as const
const VERDICTS = ['return one boolean for each signature', onePerItem(isBoolean, 0)] as const
const STATUS = { ...SYNC, result: ['return an object', objectWith({})] } as const

/** With `maxBytes`, the list may end after any key. */
const answersKeys = (value: unknown, args: readonly unknown[]): boolean => {
  const length = args[2] !== undefined && Array.isArray(value) ? Math.max(value.length, 1) : undefined
  return onePerItem(isStored, 0)(value, [(args[1] as unknown[]).slice(0, length)])
}

function stateReads(read: MethodContract): PortContract['methods'] {
  const entries = listOf(objectWith({ key: isString, ...VERSIONED }))
  const methods: PortContract['methods'] = {
    // A call with an unknown outcome may have advanced the iterator.
    next: { ...read, isIdempotent: false, result: ['return an array of { key, value, metadata, version }', entries] },
    bookmark: { ...read, result: ['return a string', isString] },
    close: { hasDeadline: true },
  }
  const required = ['next', 'close']
  return {
    get: { ...read, result: ['return { value, metadata, version } or undefined', isStored] },
    getMany: { ...read, result: ['return { value, metadata, version } or undefined for each key', answersKeys] },
    range: { ...SYNC, returns: { name: 'StateIterator', methods, required } },
    query: { ...SYNC, returns: { name: 'StateQueryIterator', methods, required } },
  }
}

const StateSnapshot: PortContract = {
  name: 'StateSnapshot',
  methods: { ...stateReads(REQUEST), release: { hasDeadline: true } },
  required: ['get', 'getMany', 'range', 'release'],
}

const STATE_DB: PortContract = {
  name: 'StateDB',
  methods: {
    ...stateReads(READ),
    open: OPEN,
    close: CLOSE,
    savePoint: { ...READ, result: ['return { blockNumber, txNumber } or undefined', optional(isHeight)] },
    snapshot: { ...REQUEST, isIdempotent: false, returns: StateSnapshot },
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
}

const HISTORY_STORE: PortContract = {
  name: 'HistoryStore',
  methods: {
    close: CLOSE,
    savePoint: { ...READ, result: ['return a block number or undefined', optional(isCount)] },
    writes: { ...READ, result: ['return an array of { blockNumber, txNumber }', listOf(isHeight)] },
    commit: {
      ...WRITE,
      remaining: async (store: HistoryStore, args: [number]) => (((await store.savePoint()) ?? -1) < args[0] ? args : undefined),
    },
  },
}

const LOOKUP = { ...READ, timing: 'promise' } as const
const BLOCK_STORE: PortContract = {
  name: 'BlockStore',
  methods: {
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
}

const SIGNER: PortContract = { name: 'Signer', methods: { sign: { ...READ, result: SIGNATURE } }, required: ['sign'] }

const Membership: PortContract = {
  name: 'Membership',
  methods: {
    identity: { ...VERDICT, result: ['return an Identity', objectWith({ mspId: isString, id: isString, bytes: isBytes })] },
    satisfies: { ...VERDICT, result: BOOLEAN },
  },
}

const SUBMIT = { timing: 'promise', result: ['resolve with { blockNumber }', objectWith({ blockNumber: isCount })] } as const
const ORDERING_SERVICE: PortContract = {
  name: 'OrderingService',
  methods: {
    ...LIFECYCLE,
    submit: SUBMIT,
    configure: SUBMIT,
    receive: { isNotification: true },
    adopted: SYNC,
    status: STATUS,
  },
}

const ChaincodeInstance: PortContract = {
  name: 'ChaincodeInstance',
  methods: {
    invoke: { result: ['return a response with a numeric status', objectWith({ status: Number.isInteger })] },
    close: CLOSE,
  },
}

/** The contract of what each kind of plugin creates. */
export const PRODUCT_CONTRACTS: { readonly [K in PluginKind]: PortContract } = {
  ordering: {
    name: 'Consenter',
    methods: {
      ...LIFECYCLE,
      join: { ...SYNC, returns: ORDERING_SERVICE },
      validateMetadata: SYNC,
      isConsenter: { ...SYNC, result: BOOLEAN },
    },
  },
  stateDb: {
    name: 'StateDBProvider',
    methods: {
      open: { ...OPEN, returns: STATE_DB },
      openStaging: { ...OPEN, returns: STATE_DB },
      promoteStaging: { timing: 'promise' },
      close: CLOSE,
    },
  },
  identity: {
    name: 'IdentityProvider',
    methods: {
      createMembership: { ...VERDICT, returns: Membership },
      keyOf: { ...SYNC, result: ['return a PublicKey or undefined', optional(objectWith({}))] },
      verifyAll: { ...READ, result: VERDICTS },
      signer: { ...SYNC, returns: SIGNER },
      generateKey: { hasDeadline: true, result: ['return a public key or undefined', optional(isBytes)] },
      signWith: { ...READ, result: SIGNATURE },
      signWithSync: { ...SYNC, result: SIGNATURE },
      close: CLOSE,
    },
  },
  chaincodeRuntime: { name: 'ChaincodeRuntime', methods: { ...LIFECYCLE, load: { returns: ChaincodeInstance } } },
  dissemination: { name: 'Dissemination', methods: { ...LIFECYCLE, join: OPEN, leave: CLOSE, status: STATUS } },
  blockStore: { name: 'BlockStoreProvider', methods: { open: { ...OPEN, returns: BLOCK_STORE }, close: CLOSE } },
  certificateAuthority: { name: 'AuthorityService', methods: {} },
  service: { name: 'Service', methods: {} },
}

export const SIGNATURE_POOL: PortContract = {
  name: 'SignaturePool',
  methods: {
    sign: { ...READ, result: SIGNATURE },
    verify: { ...READ, result: BOOLEAN },
    verifyAll: { ...READ, result: VERDICTS },
  },
}

const PRIVATE_DATA_STORE: PortContract = {
  name: 'PrivateDataStore',
  methods: {
    put: { ...WRITE, timing: 'promise', isIdempotent: true },
    get: {
      ...READ,
      timing: 'promise',
      result: [
        'return an array of { txNumber, namespace, collection, rwset }',
        listOf(objectWith({ txNumber: isCount, namespace: isString, collection: isString, rwset: isBytes })),
      ],
    },
    erase: { timing: 'promise' },
    close: CLOSE,
  },
}

/** The ports that an override can replace or wrap, by the name of their token. */
export const OVERRIDE_CONTRACTS: ReadonlyMap<string, PortContract> = new Map(
  [
    ...Object.values(PRODUCT_CONTRACTS),
    ...[STATE_DB, HISTORY_STORE, BLOCK_STORE, SIGNER, ORDERING_SERVICE, SIGNATURE_POOL, PRIVATE_DATA_STORE],
  ].map((contract) => [contract.name, contract]),
)
