import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import type { RuleView } from '@heddle/api/internal/channel/policy-failure'
import { describe, expect, it, onTestFinished } from 'vitest'
import { LedgerInspector } from './ledger-inspector.ts'
import { openOfflineLedger } from './offline-ledger.ts'
import type { TransactionView } from './views.ts'

const folderOf = (name: string) => fileURLToPath(new URL(`../../../core/test/vectors/${name}`, import.meta.url))

interface Recorded {
  readonly note: string
  readonly view: TransactionView
}

/** Decodes every transaction of a ledger that real Fabric wrote. */
async function open(name: string): Promise<{ inspector: LedgerInspector; all: readonly Recorded[] }> {
  const inspector = LedgerInspector.of(await openOfflineLedger(folderOf(name)))
  const all: Recorded[] = []
  for (const line of readFileSync(join(folderOf(name), 'transactions.jsonl'), 'utf8')
    .trim()
    .split('\n')) {
    const { block, tx, index = tx, code, note = '' } = JSON.parse(line)
    const view = (await inspector.transaction({ blockNumber: block, txNumber: index }))!
    expect(view.status).toBe(code)
    all.push({ note, view })
  }
  return { inspector, all }
}

const missing = ({ label, satisfied, rules }: RuleView): string[] => (satisfied ? [] : (rules?.flatMap(missing) ?? [label]))

/** The recorded conflicts that no transaction won: private data expired, or a forged read set names the channel config. */
const WITHOUT_WINNER = /expiry read|read made right after the write|config (read|key)/
/** The recorded failures that satisfy the committed policies, but follow a change of the key's policy in the same block. */
const WITHOUT_POLICY =
  /after the change, same block|after metadata on an absent key|^key policy: (write to m2|delete by|write again)/

describe.each(['fabric-ledger', 'fabric-ledger-2', 'fabric-bft-ledger'])('the recorded ledger %s', async (name) => {
  const { inspector, all } = await open(name)
  const withStatus = (pattern: RegExp) => all.filter(({ view }) => pattern.test(view.status))

  it('has a reason for exactly the invalid transactions', () => {
    for (const { view } of all) expect(view.failure === undefined).toBe(view.status === 'VALID')
  })

  it('names, for each conflict, an earlier valid transaction that changed the key', async () => {
    const conflicts = withStatus(/READ_CONFLICT/)
    expect(conflicts.length).toBeGreaterThan(0)
    for (const { note, view } of conflicts) {
      const { conflict } = view.failure!
      if (conflict === undefined) {
        expect(note).toMatch(WITHOUT_WINNER)
        continue
      }
      const winner = (await inspector.transaction(conflict.winner))!
      expect(winner).toMatchObject({ status: 'VALID', transactionId: conflict.winner.transactionId })
      if (winner.omitted === 0) expect(winner.writes.map(({ key }) => key)).toContain(conflict.key)
      expect(conflict.read).not.toEqual({ blockNumber: winner.blockNumber, txNumber: winner.txNumber })
      if (view.status === 'MVCC_READ_CONFLICT')
        expect(view.reads).toContainEqual(expect.objectContaining({ key: conflict.key, version: conflict.read ?? undefined }))
      else expect(view.ranges).toContainEqual(conflict.range)
    }
  })

  it('marks, for each policy failure, what is missing', () => {
    const failures = withStatus(/ENDORSEMENT_POLICY_FAILURE/)
    expect(failures.length).toBeGreaterThan(0)
    const unexplained = failures.filter(({ view }) => view.failure!.policy?.rule.satisfied !== false)
    for (const { note } of unexplained) expect(note).toMatch(WITHOUT_POLICY)
  })
})

describe('a recorded ledger', async () => {
  const { inspector, all } = await open('fabric-bft-ledger')
  const noted = (note: string) => all.find((each) => each.note === note)!.view

  it('shows the call, the endorsers and the writes of a transaction', () => {
    expect(noted('public keys')).toMatchObject({
      chaincode: 'kv',
      creator: { mspId: 'Org1MSP' },
      endorsers: [{ mspId: 'Org1MSP' }, { mspId: 'Org2MSP' }],
      writes: expect.arrayContaining([
        { chaincode: 'kv', key: 'k-old', kind: 'put', before: null, after: { size: 1, text: '1' } },
      ]),
    })
  })

  it('marks the organization that did not endorse', () => {
    expect(missing(noted('too few endorsements').failure!.policy!.rule)).toEqual(['Org2MSP.peer'])
  })

  it('shows the previous value of each write as the history has it', () => {
    const latest = new Map<string, unknown>()
    for (const { view } of all)
      for (const { chaincode, key, kind, before, after, isHash } of view.writes) {
        if (isHash || kind === 'policy') continue
        expect(before).toEqual(latest.get(`${chaincode} ${key}`) ?? null)
        if (view.status === 'VALID') latest.set(`${chaincode} ${key}`, after)
      }
    expect(latest.size).toBeGreaterThan(10)
  })

  it('shows a config update as the values that changed', () => {
    const changes = all.flatMap(({ view }) => (view.blockNumber > 0 && view.configChanges) || [])
    expect(changes).toContainEqual({
      path: '/Channel/Orderer/values/ConsensusType',
      before: expect.objectContaining({ value: expect.objectContaining({ type: 'etcdraft' }) }),
      after: expect.objectContaining({ value: expect.objectContaining({ type: 'BFT' }) }),
    })
    expect(changes.map(({ path }) => path)).not.toContain('/Channel/values/HashingAlgorithm')
  })

  it('finds a block by its hash, with the consenters that signed it', async () => {
    const [last] = await inspector.blocks(Number.POSITIVE_INFINITY, 1)
    const view = await inspector.block(Buffer.from(last!.hash, 'hex'))
    expect(view?.number).toBe(62)
    expect(view!.signers.length).toBeGreaterThanOrEqual(3)
  })

  it.each([1, 7, 100])('lists every transaction once, newest first, in pages of %i', async (limit) => {
    const expected = (await inspector.blocks(Number.POSITIVE_INFINITY, 100)).flatMap(({ number, transactions }) =>
      Array.from({ length: transactions }, (_, i) => ({ blockNumber: number, txNumber: transactions - 1 - i })),
    )
    const pages = [await inspector.transactions(undefined, limit)]
    while (pages.at(-1)!.next) pages.push(await inspector.transactions(pages.at(-1)!.next, limit))
    expect(pages.flatMap(({ transactions }) => transactions)).toMatchObject(expected)
    expect(pages).toHaveLength(Math.ceil(expected.length / limit))
  })

  it('decodes the approval and the commit of a definition, and what the commit writes', async () => {
    const called = (name: string) => all.findLast(({ view }) => view.function === name && view.status === 'VALID')!.view
    const commit = called('CommitChaincodeDefinition')
    const { name } = commit.arguments[0]!.decoded as { name: string }
    const { sequence, version, endorsement, collections } = JSON.parse(JSON.stringify(await inspector.chaincode(name)))
    expect(commit.arguments[0]!.decoded).toMatchObject({ sequence, version, collections })
    expect(called('ApproveChaincodeDefinitionForMyOrg').arguments[0]!.decoded).toMatchObject({
      name,
      packageId: expect.stringMatching(/:[0-9a-f]{64}$/),
    })
    const writes = all.flatMap(({ view }) => view.writes).filter(({ key }) => key.split('/')[2] === name)
    expect(Object.fromEntries(writes.map(({ key, after }) => [key.split('/').at(-1), after?.decoded]))).toMatchObject({
      [name]: { datatype: 'ChaincodeDefinition' },
      Sequence: sequence,
      EndorsementInfo: { version },
      ValidationInfo: { endorsement },
      Collections: { collections },
    })
  })

  it('counts the conflicts of each key', async () => {
    const { conflicts, keys } = await inspector.conflicts()
    const explained = all.filter(({ view }) => view.failure?.conflict !== undefined)
    expect(conflicts).toBe(all.filter(({ view }) => /READ_CONFLICT/.test(view.status)).length)
    expect(keys.reduce((sum, { count }) => sum + count, 0)).toBe(explained.length)
  })
})

it('opens a ledger of Fabric 1.4 with its legacy chaincode definitions', async () => {
  const inspector = LedgerInspector.of(await openOfflineLedger(folderOf('fabric-ledger-1.4')))
  expect(await inspector.chaincodes()).toContainEqual(expect.objectContaining({ sequence: 0 }))
})

it('opens a damaged ledger up to the damage, and says so', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'heddle-damaged-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  cpSync(folderOf('fabric-ledger'), folder, { recursive: true })
  writeFileSync(join(folder, '0010.block'), 'not a block')
  expect(await openOfflineLedger(folder)).toMatchObject({
    height: 10,
    damage: expect.stringContaining('block 10 cannot be read'),
  })
})
