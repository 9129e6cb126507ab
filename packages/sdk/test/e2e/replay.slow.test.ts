import { cpSync, globSync, readFileSync, writeFileSync } from 'node:fs'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { type ChaincodeStub, createNetwork, defineChaincode, KeyEndorsementPolicy } from '@heddle/sdk'
import { LedgerInspector, openOfflineLedger } from '@heddle/sdk/inspect'
import type { CallArguments } from '@heddle/sdk/types'
import { afterAll, expect, it } from 'vitest'
import { kv } from '../../../core/test/support/endorse/recorded-kv.fixture.ts'

const OWN = '_implicit_org_Org2MSP'
async function values(results: AsyncIterable<{ value: Buffer }>): Promise<string> {
  let text = ''
  for await (const { value } of results) text += value
  return text
}
const store = defineChaincode({
  put: (stub, value, ...keys) => Promise.all(keys.map((key) => stub.putState(key, value))).then(() => {}),
  async append(stub, key) {
    await stub.putState(key, `${await stub.getState(key)}+`)
    stub.setEvent('appended', `${stub.getCreator().mspid} ${stub.getDateTimestamp().toJSON()} ${stub.getTxID()}`)
  },
  range: (stub, prefix) => values(stub.getStateByRange(prefix, `${prefix}~`)),
  async first(stub, prefix) {
    const { iterator } = await stub.getStateByRangeWithPagination(prefix, `${prefix}~`, 2)
    return (await iterator.next()).value?.key
  },
  query: (stub) => values(stub.getQueryResult('{"selector":{"color":"red"}}')),
  history: (stub, key) => values(stub.getHistoryForKey(key)),
  async swapPolicy(stub, key, mspId) {
    const policy = new KeyEndorsementPolicy()
    policy.addOrgs('PEER', mspId)
    await stub.setStateValidationParameter(key, policy.getPolicy())
    return new KeyEndorsementPolicy(await stub.getStateValidationParameter(key)).listOrgs()
  },
  touch: async (stub, key) => stub.putState(key, `${(await stub.getStateValidationParameter(key))?.length}`),
  hide: (stub) => stub.putPrivateData(OWN, 'p', stub.getTransient().get('value')!),
  reveal: (stub) => stub.getPrivateData(OWN, 'p'),
})
const folder = await mkdtemp(join(tmpdir(), 'heddle-replay-'))
const network = await createNetwork({
  organizations: ['Org1', 'Org2'],
  chaincodes: { store: { chaincode: store, endorsement: "OR('Org1MSP.peer', 'Org2MSP.peer')" } },
  storage: { folder },
  limits: { heldProposals: 0 },
})
afterAll(() => network.stop().then(() => rm(folder, { recursive: true })))
const channel = network.channel('main')
const contract = network.gateway('Org2').contract('store')
const SAME = { differences: [], gaps: [] }

async function submit(name: string, ...args: CallArguments): Promise<string> {
  const { transactionId, status } = await (await contract.submitAsync(name, ...args)).getStatus()
  expect(status).toBe('VALID')
  await channel.synchronize()
  return transactionId
}

it('runs a transaction on the versions that it read, even if it lost a conflict, and writes nothing', async () => {
  await submit('put', 'a', 'k')
  const loser = await contract.newProposal('append', 'k').endorse()
  const winner = await submit('append', 'k')
  await (await loser.submit()).getStatus()
  await submit('put', 'later', 'k')
  const { height } = channel
  expect(await channel.replay(loser.getTransactionId())).toMatchObject({ ...SAME, status: 'MVCC_READ_CONFLICT' })
  const replayed = await channel.replay(winner)
  expect(replayed).toMatchObject(SAME)
  expect(replayed.trace.calls[0]).toMatchObject({
    call: 'getState("k")',
    result: 'a',
    at: expect.stringContaining('replay.slow'),
  })
  expect([channel.height, String(await contract.evaluate('range', 'k'))]).toEqual([height, 'later'])
})

it('shows what changed code does, with the earlier values of keys that the transaction did not read', async () => {
  await submit('put', 'then', 'other')
  const id = await submit('put', 'v', 'changed')
  await submit('put', 'now', 'other')
  const chaincode = async (stub: ChaincodeStub) => stub.putState('changed', await stub.getState('other'))
  expect((await channel.replay(id, { chaincodes: { store: { chaincode } } })).differences).toEqual([
    { kind: 'write', chaincode: 'store', key: 'changed', committed: 'v', replayed: 'then' },
    { kind: 'read', chaincode: 'store', key: 'other', committed: undefined, replayed: '(read)' },
  ])
  await expect(channel.replay(id, { chaincodes: { stor: { chaincode } } })).rejects.toMatchObject({
    code: 'NETWORK_UNKNOWN_NAME',
  })
})

it.each([3, 130])('restores a range of %i keys that has changed since', async (length) => {
  const prefix = `r${length}-`
  await submit('put', 'x', ...Array.from({ length }, (_, i) => prefix + i))
  const id = await submit('range', prefix)
  await submit('put', '', `${prefix}0`, `${prefix}1`, `${prefix}99`)
  await submit('put', 'y', `${prefix}1`, `${prefix}2`, `${prefix}5a`)
  expect(await channel.replay(id)).toMatchObject({ ...SAME, response: { payload: 'x'.repeat(length) } })
})

it('restores a page that lost a conflict', async () => {
  await submit('put', 'x', 'p1', 'p2', 'p3')
  const loser = await contract.newProposal('first', 'p').endorse()
  await submit('put', 'x', 'p0')
  await (await loser.submit()).getStatus()
  expect(await channel.replay(loser.getTransactionId())).toMatchObject({ ...SAME, status: 'PHANTOM_READ_CONFLICT' })
})

it('ignores the policy of a key that had no value, as the commit did', async () => {
  await submit('swapPolicy', 'ghost', 'Org1MSP')
  await submit('put', 'x', 'ghost')
  expect(await channel.replay(await submit('swapPolicy', 'ghost', 'Org2MSP'))).toMatchObject(SAME)
})

it('tells bytes from their hex, and names another version of the code', async () => {
  const id = await submit('put', '0x01', 'hex')
  const chaincode = (stub: ChaincodeStub) => stub.putState('hex', Uint8Array.of(1))
  const { differences, gaps } = await channel.replay(id, { chaincodes: { store: { chaincode, version: '9' } } })
  expect(differences).toMatchObject([{ key: 'hex' }])
  expect(gaps[0]).toContain('version 9 ran instead')
})

it('restores histories, key policies and the results of rich queries', async () => {
  await submit('put', '{"color":"red"}', 'doc')
  await submit('swapPolicy', 'doc', 'Org2MSP')
  const ids = [await submit('history', 'doc'), await submit('query'), await submit('swapPolicy', 'doc', 'Org1MSP')]
  await submit('put', '{"color":"blue"}', 'doc')
  expect(await Promise.all(ids.map((id) => channel.replay(id)))).toMatchObject([
    SAME,
    { differences: [], gaps: [expect.stringContaining('rich query')] },
    { ...SAME, response: { payload: '["Org2MSP"]' } },
  ])
})

it('reads earlier private values from a peer or its folder, and says what it lacks', async () => {
  const hidden = await submit('hide', { transient: { value: 'first' } })
  const revealed = await submit('reveal')
  await submit('hide', { transient: { value: 'second' } })
  expect((await channel.replay(hidden)).gaps).toEqual([expect.stringContaining('transient data')])
  expect(await channel.replay(hidden, { transient: { value: 'first' } })).toMatchObject(SAME)
  expect(await channel.replay(revealed)).toMatchObject(SAME)
  expect(await channel.replay(revealed, { ledger: join(folder, 'nodes/peer0.org2') })).toMatchObject(SAME)
  expect((await channel.replay(revealed, { peer: 'peer0.org1' })).gaps[0]).toContain('the private value of "p"')
})

it('reads a folder only up to the transaction', async () => {
  const id = await submit('put', 'v', 'early')
  const { height } = channel
  await submit('put', 'v', 'late')
  expect((await openOfflineLedger(join(folder, 'nodes/peer0.org2'), undefined, id)).height).toBe(height)
})

it("gives the results of Fabric's peers for a recorded ledger, and typed errors for what is not a call", async () => {
  const vectors = fileURLToPath(new URL('../../../core/test/vectors/fabric-ledger', import.meta.url))
  const ledger = await openOfflineLedger(vectors)
  const chaincodes = { kv: { chaincode: kv }, kv2: { chaincode: kv } }
  const outcomes: Record<string, number> = {}
  for (const line of readFileSync(join(vectors, 'transactions.jsonl'), 'utf8').trim().split('\n')) {
    const { block: blockNumber, tx: txNumber } = JSON.parse(line)
    const { transactionId, status, function: name } = (await LedgerInspector.of(ledger).transaction({ blockNumber, txNumber }))!
    // The reconstructed chaincode lacks the functions whose values were transient.
    if (/^pvt(put|del)$/.test(name)) continue
    const outcome = await channel.replay(transactionId, { ledger, chaincodes }).then(
      ({ differences, gaps }) => (differences.length === 0 ? 'same' : (gaps.at(-2)?.slice(0, 12) ?? `${status} ${name}`)),
      (error) => error.code,
    )
    outcomes[outcome] = (outcomes[outcome] ?? 0) + 1
  }
  expect(outcomes).toEqual({
    same: 373,
    'a long range': 3,
    REPLAY_NOT_A_CALL: 14,
    REPLAY_UNKNOWN_TRANSACTION: 3,
    // The results of these two were altered before the endorsers signed them.
    'VALID put': 1,
    'INVALID_CHAINCODE put': 1,
  })
})

it('replays across a migration, on a peer that has not pruned the block', async () => {
  const before = await submit('append', 'moved')
  await channel.migrate({ ordering: 'bft', orderers: 4 })
  const after = await submit('append', 'moved')
  const ledger = join(folder, 'nodes/peer0.org1')
  expect(await channel.replay(after, { ledger })).toMatchObject(SAME)
  const snapshots = network.peer('peer0.org2').snapshots('main')
  await snapshots.prune((await snapshots.create()).block)
  expect(await channel.replay(before)).toMatchObject(SAME)
  await expect(channel.replay(before, { peer: 'peer0.org2' })).rejects.toMatchObject({ code: 'REPLAY_UNKNOWN_TRANSACTION' })
})

it('replays from the folder of a pruned peer, with the values of its snapshot', async () => {
  const before = await submit('append', 'old')
  const snapshots = network.peer('peer0.org2').snapshots('main')
  await snapshots.prune((await snapshots.create()).block)
  const ledger = join(folder, 'nodes/peer0.org2')
  for (const key of ['old', 'old', 'new'])
    expect(await channel.replay(await submit('append', key), { ledger })).toMatchObject(SAME)
  expect(await channel.replay(await submit('touch', 'new'), { ledger })).toMatchObject(SAME)
  await expect(channel.replay(before, { ledger })).rejects.toMatchObject({ code: 'REPLAY_UNKNOWN_TRANSACTION' })
})

it('refuses to replay on a damaged block', async () => {
  await submit('put', 'intact value', 'damaged')
  const id = await submit('append', 'damaged')
  const ledger = join(folder, 'copy')
  cpSync(join(folder, 'nodes/peer0.org1/ledgers/main/blocks'), ledger, { recursive: true })
  const file = globSync(join(ledger, 'blocks-*')).sort().at(-1)!
  writeFileSync(file, readFileSync(file, 'latin1').replace('intact value', 'forged value'), 'latin1')
  await expect(channel.replay(id, { ledger })).rejects.toThrow(/block \d+ cannot be read: it is damaged/)
})

it('uses the version of the code that endorsed the transaction', async () => {
  const id = await submit('put', 'v', 'before-upgrade')
  await channel.deploy('store', { version: '2', chaincode: () => 'new' })
  expect(await channel.replay(id, { peer: 'peer0.org1' })).toMatchObject(SAME)
  // This peer has pruned the block with the earlier definition.
  expect((await channel.replay(id, { peer: 'peer0.org2' })).differences).toEqual([])
})
