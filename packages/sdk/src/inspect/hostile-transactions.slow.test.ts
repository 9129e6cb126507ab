// @module-tag extended
import type { Block } from '@heddle/api/ledger'
import { utf8Bytes } from '@heddle/api/ledger'
import {
  BlockMetadataIndex,
  ChaincodeInvocationSpec,
  ChaincodeProposalPayload,
  CommitChaincodeDefinitionArgs,
  LifecycleStateData,
} from '@heddle/api/model'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { plainProvider } from '../../../core/test/support/channel/plain-identity.fixture.ts'
import { type Plan, peer1, TestLedger, transaction } from '../../../core/test/support/validate/test-ledger.fixture.ts'
import { actionOf, invocationOf } from './block-view.ts'
import { LedgerInspector } from './ledger-inspector.ts'
import { MAX_LIST_ITEMS } from './limits.ts'

const proposalOf = (args: readonly Uint8Array[]): Uint8Array =>
  ChaincodeProposalPayload.encode({
    input: ChaincodeInvocationSpec.encode({ chaincodeSpec: { chaincodeId: { name: 'cc' }, input: { args } } }),
  })
const call = (plan: Plan, options = {}) => transaction(plan, { proposal: proposalOf([utf8Bytes('run')]), ...options })
const many = <T>(count: number, value: T): Record<string, T> =>
  Object.fromEntries(Array.from({ length: count }, (_, i) => [`k${i}`, value]))

/** Commits one transaction in each block, from block 1 on. `writtenIn` stands for the key history. */
async function ledgerOf(envelopes: readonly Promise<Uint8Array>[], writtenIn?: (key: string) => number) {
  const ledger = new TestLedger()
  const blocks = new Map<number, Block>()
  for (const envelope of await Promise.all(envelopes)) {
    const block = ledger.makeBlock([envelope])
    blocks.set(block.number, block.withMetadata({ [BlockMetadataIndex.TRANSACTIONS_FILTER]: (await ledger.add(envelope)).flags }))
  }
  const block = vi.fn(async (number: number) => blocks.get(number))
  const inspector = LedgerInspector.of({
    height: ledger.height,
    config: ledger.config,
    identityProvider: plainProvider,
    state: ledger.state,
    block,
    blockByHash: async () => undefined,
    transaction: async () => undefined,
    async *history() {},
    changedBefore: async (_namespace, key) => writtenIn && { blockNumber: writtenIn(key), txNumber: 0 },
  })
  const last = async () => (await inspector.transaction({ blockNumber: envelopes.length, txNumber: 0 }))!
  return { inspector, block, last }
}

/** Counts the turns of the event loop until the test ends. */
function turns(): { count: number } {
  const turns = { count: 0 }
  let next = setImmediate(function turn() {
    turns.count++
    next = setImmediate(turn)
  })
  onTestFinished(() => clearImmediate(next))
  return turns
}

describe('the view of a transaction', () => {
  it('lists a bounded number of everything, over all namespaces, and counts the rest', async () => {
    const ranges = new Array(150).fill({ startKey: 'a', endKey: 'b', itrExhausted: true, rawReads: {} })
    const collections = { c: { reads: many(150, null), writes: many(150, 'v'), metadata: many(150, null) } }
    const each = { reads: many(150, null), writes: many(150, 'v'), metadata: many(150, null), ranges, collections }
    const proposal = proposalOf(new Array(1 + 150).fill(utf8Bytes('a')))
    const view = await (
      await ledgerOf([call({ cc: each, other: each }, { proposal, endorsers: new Array(150).fill(peer1) })])
    ).last()
    for (const list of [view.arguments, view.endorsers, view.reads, view.ranges, view.writes])
      expect(list).toHaveLength(MAX_LIST_ITEMS)
    expect(view.omitted).toBe((2 + 2 * 7) * 150 - 5 * MAX_LIST_ITEMS)
  })

  it('only counts further arguments, so that they cannot hide the writes', async () => {
    const proposal = proposalOf(new Array(1_100_000).fill(utf8Bytes('a')))
    const { last, block } = await ledgerOf([call({ cc: { writes: { k: 'v' } } }, { proposal })])
    expect(await last()).toMatchObject({ status: 'VALID', function: 'a', writes: [{ key: 'k' }], decodeError: undefined })
    const { args, omitted } = invocationOf(actionOf((await block(1))!.envelope(0)), 2)
    expect([args.length, omitted]).toEqual([2, 1_099_998])
  })

  it('reads a block once for the previous values in it, and stops reading large ones', async () => {
    const padded = (writes: Record<string, string>) => call({ cc: { writes: { ...writes, padding: 'x'.repeat(4e6) } } })
    const envelopes = () => [padded(many(100, 'old')), padded(many(100, 'old')), call({ cc: { writes: many(100, 'new') } })]
    const together = await ledgerOf(envelopes(), () => 2)
    expect((await together.last()).writes[1]?.before?.text).toBe('old')
    expect(together.block).toHaveBeenCalledTimes(2)
    const apart = await ledgerOf(envelopes(), (key) => 1 + (Number(key.slice(1)) % 2))
    expect((await apart.last()).writes.at(-1)).toMatchObject({ before: undefined, after: { text: 'new' } })
    expect(apart.block.mock.calls.length).toBeLessThan(40)
  })
})

describe('a lifecycle call', () => {
  const commit = async (argument: Uint8Array, writes: Record<string, string> = {}, chaincode = '_lifecycle') => {
    const proposal = proposalOf([utf8Bytes('CommitChaincodeDefinition'), argument])
    return (await ledgerOf([call({ [chaincode]: { writes } }, { chaincode, proposal })])).last()
  }
  const encode = (fields: object) => CommitChaincodeDefinitionArgs.encode({ name: 'cc', ...fields })

  it.each([
    ['is malformed', Uint8Array.of(0xff), '_lifecycle'],
    ['has a malformed policy', encode({ validationParameter: Uint8Array.of(0xff) }), '_lifecycle'],
    ['is very large', encode({ version: 'x'.repeat(40_000) }), '_lifecycle'],
    ['goes to another chaincode', encode({}), 'cc'],
  ])('is shown as bytes if it %s', async (_, argument, chaincode) => {
    const view = await commit(argument, { 'namespaces/fields/cc/Collections': 'junk' }, chaincode)
    expect(view).toMatchObject({ decodeError: undefined, arguments: [{ size: argument.length }] })
    expect(view.arguments[0]).not.toHaveProperty('decoded')
    expect(view.writes[0]!.after).toEqual({ size: 4, text: 'junk' })
  })

  it('is decoded within bounds, whatever its policies and numbers are', async () => {
    const staticCollectionConfig = { memberOrgsPolicy: { signaturePolicy: { rule: { signedBy: 9 } } } }
    const collections = { config: new Array(150).fill({ staticCollectionConfig }) }
    // The length is chosen so that the encoding is valid UTF-8.
    const value = Buffer.from(LifecycleStateData.encode({ string: 'x'.repeat(20_546) })).toString()
    const writes = Object.fromEntries(Array.from({ length: 100 }, (_, i) => [`a/fields/${i}/PackageID`, value]))
    const view = await commit(encode({ sequence: 2n ** 60n, collections }), writes)
    expect(view.arguments[0]!.decoded).toMatchObject({
      sequence: `${2n ** 60n}`,
      collections: new Array(100).fill({ policy: expect.stringContaining('without a text form') }),
      omittedCollections: 50,
    })
    expect([0, 99].map((i) => typeof view.writes[i]!.after!.decoded)).toEqual(['string', 'undefined'])
  })
})

describe('the explanation of a failure', () => {
  const phantom = (count: number) =>
    ledgerOf([
      call({ cc: { writes: { a: 'v', ...many(count, 'v') } } }),
      call({ cc: { ranges: new Array(count).fill({ startKey: 'a', endKey: 'b', itrExhausted: true, rawReads: {} }) } }),
    ])

  it('finds a conflict among a thousand writes and ranges', async () => {
    expect((await (await phantom(1000)).last()).failure?.conflict?.key).toBe('a')
  })

  it('stops comparing very many writes with very many ranges, and lets other work run meanwhile', async () => {
    const { last, inspector } = await phantom(10_000)
    const loop = turns()
    expect((await last()).failure).toEqual({ summary: expect.stringContaining('was stopped') })
    expect(loop.count).toBeGreaterThan(100)
    expect(await inspector.conflicts()).toMatchObject({ conflicts: 1, keys: [] })
  })

  it('stops verifying very many endorsements of a large transaction', async () => {
    const envelope = call({ cc: { writes: { k: 'x'.repeat(2e6) } } }, { endorsers: new Array(100).fill(peer1) })
    const { status, failure } = await (await ledgerOf([envelope])).last()
    expect([status, failure]).toEqual(['ENDORSEMENT_POLICY_FAILURE', { summary: expect.stringContaining('was stopped') }])
  })
})
