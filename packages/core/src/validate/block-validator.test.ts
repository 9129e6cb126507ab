import type { Identity, IdentityProvider } from '@heddle/api'
import { utf8Bytes, validationCodeName } from '@heddle/api/ledger'
import type { ChaincodeAction, Input } from '@heddle/api/model'
import {
  BatchSize,
  ChannelHeader,
  ConfigEnvelope,
  Envelope,
  HeaderType,
  KVMetadataWrite,
  SignatureHeader,
  TxReadWriteSet,
} from '@heddle/api/model'
import { STATE_PAGE_BYTES, type StateReader } from '@heddle/api/state-db'
import { describe, expect, it } from 'vitest'
import { setCapabilities } from '../../../sdk/src/channel-config/edit-config.ts'
import { admin1, admin2, plainChannel, updateTo } from '../../test/support/channel/plain-channel.fixture.ts'
import { plainProvider, plainSigner } from '../../test/support/channel/plain-identity.fixture.ts'
import {
  CHANNEL,
  keyPolicy,
  type Plan,
  peer1,
  seal,
  TestLedger,
  type TransactionOptions,
  transaction,
} from '../../test/support/validate/test-ledger.fixture.ts'
import { channelConfigFrom } from '../channel/config/load-config.ts'
import { applyConfigUpdate } from '../channel/update/config-transaction.ts'
import { CONFIG_KEY, CONFIG_NAMESPACE } from './config-state.ts'
import { ValidationHalted } from './errors.ts'

const put = (key: string, value: string | null = 'v'): Plan => ({ cc: { writes: { [key]: value } } })
const ORG1 = "OR('Org1MSP.peer')"

describe('duplicate transaction IDs', () => {
  it('the ID of a valid transaction in an earlier block is DUPLICATE_TXID', async () => {
    const ledger = new TestLedger()
    const envelope = await transaction(put('k'))
    expect(await ledger.codes(envelope)).toEqual(['VALID'])
    expect(await ledger.codes(envelope)).toEqual(['DUPLICATE_TXID'])
  })

  it('the ID of an invalid transaction in an earlier block is DUPLICATE_TXID, whatever else is wrong', async () => {
    const ledger = new TestLedger()
    expect(await ledger.codes(transaction(put('k'), { nonce: 'same', endorsers: [] }))).toEqual(['ENDORSEMENT_POLICY_FAILURE'])
    expect(await ledger.codes(transaction(put('k'), { nonce: 'same' }))).toEqual(['DUPLICATE_TXID'])
    expect(await ledger.codes(transaction(put('k'), { nonce: 'same', version: '' }))).toEqual(['DUPLICATE_TXID'])
  })

  it('a malformed body or a bad signature takes precedence', async () => {
    const ledger = new TestLedger()
    await ledger.add(transaction(put('k'), { nonce: 'same' }))
    expect(await ledger.codes(transaction(put('k'), { nonce: 'same', data: Uint8Array.of(0xff) }))).toEqual([
      'INVALID_ENDORSER_TRANSACTION',
    ])
    expect(await ledger.codes(transaction(put('k'), { nonce: 'same', signature: () => utf8Bytes('x') }))).toEqual([
      'BAD_CREATOR_SIGNATURE',
    ])
  })

  it('a transaction without an ID in its header counts under the ID computed from nonce and creator', async () => {
    const ledger = new TestLedger()
    expect(await ledger.codes(transaction(put('k'), { nonce: 'same', txId: '' }))).toEqual(['BAD_PROPOSAL_TXID'])
    expect(await ledger.codes(transaction(put('k'), { nonce: 'same' }))).toEqual(['DUPLICATE_TXID'])
  })

  it('within a block, the first validly endorsed transaction wins', async () => {
    const ledger = new TestLedger()
    const good = await transaction(put('k'), { nonce: 'same' })
    const bad = await transaction(put('k'), { nonce: 'same', endorsers: [] })
    expect(await ledger.codes(bad, good, bad, good)).toEqual([
      'ENDORSEMENT_POLICY_FAILURE',
      'VALID',
      'ENDORSEMENT_POLICY_FAILURE',
      'DUPLICATE_TXID',
    ])
  })

  it('within a block, the first transaction wins even if it then fails MVCC', async () => {
    const ledger = new TestLedger()
    const stale = await transaction({ cc: { reads: { k: [5, 5] }, writes: { k: 'v' } } })
    expect(await ledger.codes(stale, stale)).toEqual(['MVCC_READ_CONFLICT', 'DUPLICATE_TXID'])
  })
})

describe('writes', () => {
  const metadataOf = (ledger: TestLedger, key: string) => ledger.state.get('cc', key)?.metadata
  const policy = KVMetadataWrite.encode({ entries: [{ name: 'VALIDATION_PARAMETER', value: keyPolicy(ORG1) }] })

  it('an empty value is a delete', async () => {
    const ledger = new TestLedger()
    await ledger.add(transaction(put('k')))
    await ledger.add(transaction({ cc: { kv: { writes: [{ key: 'k', value: new Uint8Array(0) }] } } }))
    expect(ledger.value('cc', 'k')).toBeUndefined()
  })

  it("a value write retains the key's metadata, and a delete drops it", async () => {
    const ledger = new TestLedger()
    await ledger.add(transaction({ cc: { writes: { k: 'v' }, metadata: { k: ORG1 } } }))
    expect(metadataOf(ledger, 'k')).toEqual(policy)
    await ledger.add(transaction(put('k', 'w')))
    expect(metadataOf(ledger, 'k')).toEqual(policy)
    await ledger.add(transaction(put('k', null)))
    await ledger.add(transaction(put('k', 'x')))
    expect(metadataOf(ledger, 'k')).toBeUndefined()
  })

  it('a metadata-only write raises the version and retains the value', async () => {
    const ledger = new TestLedger()
    await ledger.add(transaction(put('k')))
    await ledger.add(transaction({ cc: { metadata: { k: ORG1 } } }))
    expect(ledger.value('cc', 'k')).toBe('v@2.0')
    expect(metadataOf(ledger, 'k')).toEqual(policy)
  })

  it('a metadata-only write has no effect on a key that is absent or was deleted earlier in the block', async () => {
    const ledger = new TestLedger()
    expect(await ledger.codes(transaction({ cc: { metadata: { absent: ORG1 } } }))).toEqual(['VALID'])
    expect(ledger.value('cc', 'absent')).toBeUndefined()
    await ledger.add(transaction(put('k')))
    const { updates } = await ledger.add(transaction(put('k', null)), transaction({ cc: { metadata: { k: ORG1 } } }))
    expect(updates.get('cc', 'k')).toMatchObject({ value: undefined, version: { blockNumber: 3, txNumber: 0 } })
    expect(ledger.value('cc', 'k')).toBeUndefined()
  })

  it('a metadata write sees the writes of earlier transactions in the block', async () => {
    const ledger = new TestLedger()
    await ledger.add(transaction(put('k', 'old')))
    await ledger.add(transaction(put('k', 'new')), transaction({ cc: { metadata: { k: ORG1 } } }))
    expect(ledger.value('cc', 'k')).toBe('new@2.1')
  })

  it('the hash of an empty private value is a delete', async () => {
    const ledger = new TestLedger({ definitions: { cc: { collections: { col: null } } } })
    const hashed = (value: string): Plan => ({ cc: { collections: { col: { writes: { k: value } } } } })
    const { updates } = await ledger.add(transaction(hashed('v')))
    const [write] = updates.writes()
    expect(ledger.state.get('cc\u0000col', write!.key)).toBeDefined()
    await ledger.add(transaction(hashed('')))
    expect(ledger.state.get('cc\u0000col', write!.key)).toBeUndefined()
  })

  it('metadata-only writes cannot make peers load more values than the limit', async () => {
    const ledger = new TestLedger()
    const value = new Uint8Array(64 << 20)
    const version = { blockNumber: 0, txNumber: 1 }
    const keys = Array.from({ length: 9 }, (_, i) => `k${i}`)
    ledger.state.commit(
      keys.map((key) => ({ namespace: 'cc', key, value, metadata: undefined, version })),
      version,
    )
    const change = (...names: string[]) => transaction({ cc: { metadata: Object.fromEntries(names.map((key) => [key, ORG1])) } })
    expect(await ledger.haltingLimit(change(...keys))).toBe('MAX_BLOCK_RETAINED_VALUE_BYTES')
    expect(await ledger.codes(change(...keys))).toEqual(['INVALID_WRITESET'])
    const values = Object.fromEntries(keys.map((key) => [key, 'short']))
    const metadata = Object.fromEntries(keys.map((key) => [key, ORG1]))
    const { flags } = await ledger.validate(ledger.makeBlock([await transaction({ cc: { writes: values, metadata } })]))
    expect([...flags]).toEqual([0])
    // A transaction that merely came too late can be retried.
    expect(await ledger.codes(change(...keys.slice(0, 5)), change(...keys.slice(5)), transaction(put('k')))).toEqual([
      'VALID',
      'MVCC_READ_CONFLICT',
      'VALID',
    ])
    expect(await ledger.codes(change(...keys.slice(5)))).toEqual(['VALID'])
  })

  // No simulation produces these, but endorsers can sign them; see write-rules.ts.
  it.each<[string, object, string | undefined]>([
    [
      'two values read as a change of metadata: the committed value stays',
      {
        writes: [
          { key: 'k', value: utf8Bytes('x') },
          { key: 'k', value: utf8Bytes('y') },
        ],
      },
      'v@2.0',
    ],
    [
      'a value and a delete are a delete',
      {
        writes: [
          { key: 'k', value: utf8Bytes('x') },
          { key: 'k', isDelete: true },
        ],
      },
      undefined,
    ],
    [
      'two deletes delete nothing',
      {
        writes: [
          { key: 'k', isDelete: true },
          { key: 'k', isDelete: true },
        ],
      },
      'v@2.0',
    ],
    ['two removals of metadata are a delete', { metadataWrites: [{ key: 'k' }, { key: 'k' }] }, undefined],
  ])("a repeated operation on a key follows Fabric's sum of flags: %s", async (_, kv, expected) => {
    const ledger = new TestLedger()
    await ledger.add(transaction(put('k')))
    expect(await ledger.codes(transaction({ cc: { kv } }))).toEqual(['VALID'])
    expect(ledger.value('cc', 'k')).toBe(expected)
  })

  it('one value write and eight metadata writes act as a metadata-only write', async () => {
    const ledger = new TestLedger()
    const [first] = (await ledger.add(transaction(put('k')))).updates.writes()
    const metadataWrites = new Array(8).fill({ key: 'k', entries: [{ name: 'a', value: utf8Bytes('b') }] })
    const kv = { writes: [{ key: 'k', value: utf8Bytes('x') }], metadataWrites }
    const [second] = (await ledger.add(transaction({ cc: { kv } }))).updates.writes()
    expect(second).toMatchObject({ value: first!.value, metadata: expect.anything(), version: { blockNumber: 2 } })
  })
})

it('a hash written by two entries of one collection is retained, like one that is written twice', async () => {
  const ledger = new TestLedger({ definitions: { cc: { collections: { col: null } } } })
  const write = { cc: { collections: { col: { writes: { k: 'v' } } } } }
  const [first] = (await ledger.add(transaction(write))).updates.writes()
  const twice = (action: Input<ChaincodeAction>): Input<ChaincodeAction> => {
    const [cc] = TxReadWriteSet.decode(action.results!).nsRwset
    const collectionHashedRwset = [...cc!.collectionHashedRwset, ...cc!.collectionHashedRwset]
    return { ...action, results: TxReadWriteSet.encode({ nsRwset: [{ ...cc!, collectionHashedRwset }] }) }
  }
  const { updates } = await ledger.add(transaction(write, { action: twice }))
  expect(updates.writes()).toEqual([{ ...first, version: { blockNumber: 2, txNumber: 0 } }])
})

describe('config transactions', () => {
  const orderer = plainSigner('OrdererMSP', 'orderer')
  const config = plainChannel()

  async function configEnvelope(count: number, ...signers: (typeof admin1)[]): Promise<Uint8Array> {
    const next = structuredClone(config.config)
    const value = next.channelGroup!.groups.get('Orderer')!.values.get('BatchSize')!
    value.value = BatchSize.encode({ ...BatchSize.decode(value.value), maxMessageCount: count })
    const update = await updateTo(config, next, ...signers)
    return wrapped((await applyConfigUpdate(config, update, plainProvider)).configEnvelope)
  }

  function wrapped(data: Uint8Array): Promise<Uint8Array> {
    const channelHeader = ChannelHeader.encode({ type: HeaderType.CONFIG, channelId: CHANNEL })
    const signatureHeader = SignatureHeader.encode({ creator: orderer.identity, nonce: utf8Bytes('nonce') })
    return seal({ channelHeader, signatureHeader }, data, orderer)
  }

  it('are recomputed, and a valid one sets the configuration from this block on', async () => {
    const ledger = new TestLedger({ config })
    const envelope = await configEnvelope(7, plainSigner('OrdererMSP', 'admin'))
    const { flags, nextConfig } = await ledger.add(envelope)
    expect([...flags]).toEqual([0])
    expect(nextConfig?.ordering.batchSize.maxMessageCount).toBe(7)
    expect(ledger.value(CONFIG_NAMESPACE, CONFIG_KEY)).toBeDefined()
    expect(await ledger.codes(envelope)).toEqual(['INVALID_CONFIG_TRANSACTION'])
  })

  it('are INVALID_CONFIG_TRANSACTION if they are malformed or out of sequence, and stop no peer', async () => {
    const ledger = new TestLedger({ config })
    expect(await ledger.codes(wrapped(Uint8Array.of(0xff)), wrapped(new Uint8Array(0)))).toEqual([
      'INVALID_CONFIG_TRANSACTION',
      'INVALID_CONFIG_TRANSACTION',
    ])
    expect(ledger.value(CONFIG_NAMESPACE, CONFIG_KEY)).toBeUndefined()
  })

  it('halt validation if they require an unknown capability, because later blocks follow other rules', async () => {
    const ledger = new TestLedger({ config })
    const next = setCapabilities(config.config, 'application', ['V2_5', 'V9_9'])
    const lastUpdate = Envelope.decode(await updateTo(config, next, admin1, admin2))
    const envelope = wrapped(ConfigEnvelope.encode({ config: { ...next, sequence: config.sequence + 1 }, lastUpdate }))
    await expect(ledger.codes(envelope)).rejects.toMatchObject({
      code: 'VALIDATION_CAPABILITY_UNKNOWN',
      data: { block: 1, capability: 'V9_9' },
    })
  })
})

describe('an infrastructure failure', () => {
  it('in the state halts validation and marks nothing, so the block can be validated later', async () => {
    const ledger = new TestLedger()
    const block = ledger.makeBlock([await transaction({ cc: { reads: { k: null } } })])
    const { validator, config } = ledger
    let broken = true
    const state = {
      get: () => ledger.state.get('', ''),
      range: () => ledger.state.range('cc', '', ''),
      getMany: (namespace: string, keys: readonly string[]) => {
        if (broken) throw new Error('disk on fire')
        return ledger.state.getMany(namespace, keys)
      },
    }
    const context = { config, state, knownTransactions: () => new Set<string>() }
    const prepared = validator.prepare(block)
    await expect(validator.validate(prepared, context)).rejects.toThrow(ValidationHalted)
    await expect(validator.validate(prepared, context)).rejects.toMatchObject({ code: 'VALIDATION_STATE_UNAVAILABLE' })
    broken = false
    expect([...(await validator.validate(prepared, context)).flags]).toEqual([0])
  })

  it('in the block store or in signature verification also halts validation', async () => {
    const ledger = new TestLedger()
    const block = ledger.makeBlock([await transaction(put('k'))])
    const knownTransactions = () => Promise.reject(new Error('no index'))
    const context = { config: ledger.config, state: ledger.state, knownTransactions }
    await expect(ledger.validator.validate(ledger.validator.prepare(block), context)).rejects.toMatchObject({
      code: 'VALIDATION_STATE_UNAVAILABLE',
    })
    const provider = { ...plainProvider, verifyAll: () => Promise.reject(new Error('no worker')) }
    await expect(new TestLedger({ provider }).codes(transaction(put('k')))).rejects.toMatchObject({
      code: 'VALIDATION_SIGNATURES_UNAVAILABLE',
    })
  })
})

describe('an identity plugin that fails', () => {
  /** Recognizes every identity until it breaks, as from a bug or an unavailable directory. */
  function ledgerOf(isAskedFor: (identity: Identity) => boolean) {
    const plugin = { broken: true }
    const provider: IdentityProvider = {
      ...plainProvider,
      createMembership(...args) {
        const membership = plainProvider.createMembership(...args)
        const identity = (bytes: Uint8Array): Identity => {
          const known = membership.identity(bytes)
          if (plugin.broken && isAskedFor(known)) throw new TypeError('no directory')
          return known
        }
        return { ...membership, identity }
      },
    }
    const { channel, config } = plainChannel()
    return { plugin, ledger: new TestLedger({ provider, config: channelConfigFrom(channel, config, provider) }) }
  }

  it.each([
    ['a creator', 'client'],
    ['an endorser', 'peer'],
  ])('while identifying %s halts validation, because other peers find the transaction valid', async (_, role) => {
    const { plugin, ledger } = ledgerOf(({ id }) => id.startsWith(role))
    const envelope = await transaction(put('k'))
    await expect(ledger.codes(envelope)).rejects.toMatchObject({ code: 'VALIDATION_SIGNATURES_UNAVAILABLE' })
    plugin.broken = false
    expect(await ledger.codes(envelope)).toEqual(['VALID'])
  })
})

describe('the state that a block refers to', () => {
  async function keysRead(plan: Plan, options: TransactionOptions = {}): Promise<string[][]> {
    const ledger = new TestLedger()
    const { validator, config, state } = ledger
    const block = ledger.makeBlock([await transaction(plan, options)])
    const calls: string[][] = []
    const reader: StateReader = {
      get: (namespace, key) => state.get(namespace, key),
      range: (namespace, start, end) => state.range(namespace, start, end),
      getMany(namespace, keys) {
        if (namespace === 'cc') calls.push([...keys])
        return state.getMany(namespace, keys)
      },
    }
    await validator.validate(validator.prepare(block), { config, state: reader, knownTransactions: () => new Set() })
    return calls
  }

  it("is not read for a transaction's read set until its endorsements are valid", async () => {
    const plan = { cc: { reads: { r: null }, writes: { w: '1' } } }
    expect(await keysRead(plan)).toEqual([['w'], ['r']])
    expect(await keysRead(plan, { endorsers: [] })).toEqual([['w']])
    expect(await keysRead({ cc: { reads: { r: null } } }, { endorsers: [] })).toEqual([])
  })

  it('is not read for a million writes if the first one is not endorsed', async () => {
    const writes = Object.fromEntries(Array.from({ length: 1000 }, (_, i) => [`k${i}`, 'v']))
    expect(await keysRead({ cc: { writes } }, { endorsers: [peer1] })).toEqual([['k0']])
    expect((await keysRead({ cc: { writes } })).flat()).toHaveLength(1000)
    const metadata = Object.fromEntries(Array.from({ length: 1000 }, (_, i) => [`k${i}`, ORG1]))
    expect(await keysRead({ cc: { metadata } }, { endorsers: [peer1] })).toEqual([['k0']])
    // Nor is it read after an undefined chaincode.
    expect(await keysRead({ absent: { writes }, cc: { writes } }, { chaincode: 'absent' })).toEqual([])
  })

  it('is read in small batches, because the values may be large', async () => {
    const reads = Object.fromEntries(Array.from({ length: 1000 }, (_, i) => [`k${i}`, null]))
    const calls = await keysRead({ cc: { reads } })
    expect(calls.flat()).toHaveLength(1000)
    expect(Math.max(...calls.map((keys) => keys.length))).toBeLessThan(200)
  })
})

it('loads every key of a block from a store that ends its answers early', async () => {
  const ledger = new TestLedger()
  await ledger.add(transaction(put('b')))
  const { validator, config, state } = ledger
  const limits: (number | undefined)[] = []
  const reader: StateReader = {
    get: (namespace, key) => state.get(namespace, key),
    range: (namespace, start, end) => state.range(namespace, start, end),
    getMany(namespace, keys, maxBytes) {
      if (namespace === 'cc') limits.push(maxBytes)
      return state.getMany(namespace, maxBytes === undefined ? keys : keys.slice(0, 1))
    },
  }
  const block = ledger.makeBlock([await transaction({ cc: { reads: { a: null, b: null } } })])
  const { flags } = await validator.validate(validator.prepare(block), {
    config,
    state: reader,
    knownTransactions: () => new Set(),
  })
  expect([...flags].map(validationCodeName)).toEqual(['MVCC_READ_CONFLICT'])
  expect(limits).toEqual([STATE_PAGE_BYTES, STATE_PAGE_BYTES])
})

describe('a validated block', () => {
  it('has the IDs of all transactions, empty for malformed ones', async () => {
    const ledger = new TestLedger()
    const validated = await ledger.add(transaction(put('a')), transaction(put('b'), { endorsers: [] }), Uint8Array.of(0xff))
    expect(validated.txIds.map((txId) => txId.length)).toEqual([64, 64, 0])
  })

  it('has the same flags and updates for the same block and state', async () => {
    const envelopes = await Promise.all([
      transaction(put('a')),
      transaction(put('b'), { endorsers: [] }),
      transaction(put('a', null)),
    ])
    const [one, other] = await Promise.all([new TestLedger().add(...envelopes), new TestLedger().add(...envelopes)])
    expect(one.flags).toEqual(other.flags)
    expect(one.updates.writes()).toEqual(other.updates.writes())
  })
})
