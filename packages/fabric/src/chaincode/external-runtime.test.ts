import { ChaincodeError, type ChaincodeInstance, type Invocation, type LedgerAccess } from '@heddle/api/chaincode-runtime'
import {
  ChaincodeAdditionalParams,
  ChaincodeID,
  DelState,
  GetQueryResult,
  GetState,
  GetStateMultiple,
  GetStateMultipleResult,
  PurgePrivateState,
  PutState,
  ChaincodeMessageType as Type,
  WriteBatchState,
  WriteRecordType,
} from '@heddle/api/model'
import { manualClock, seededRandom, silentLogger } from '@heddle/api/utilities'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { type ScriptedConnection, ScriptedServer } from '../../test/support/chaincode/scripted-chaincode.fixture.ts'
import { ExternalRuntime, type ExternalRuntimeOptions } from './external-runtime.ts'

const DIAL = 3000
const signal = new AbortController().signal

function invocation(txId: string): Invocation {
  return {
    channelId: 'trade',
    txId,
    chaincode: 'assets',
    args: [Buffer.from('go')],
    isInit: false,
    creator: new Uint8Array(0),
    nonce: new Uint8Array(24),
    transient: new Map(),
    timestamp: { seconds: 1_900_000_000, nanos: 0 },
    signedProposal: new Uint8Array(0),
    decorations: new Map(),
  }
}

/** Returns a ledger that implements only the given methods. */
const ledgerOf = (given: Partial<LedgerAccess> = {}): LedgerAccess => given as LedgerAccess

describe('a chaincode server', () => {
  const clock = manualClock()
  let server: ScriptedServer
  let runtime: ExternalRuntime
  const open = (options: ExternalRuntimeOptions = {}) =>
    new ExternalRuntime({ clock, random: seededRandom('external'), logger: silentLogger, options })
  const load = (address = server.address): Promise<ChaincodeInstance> =>
    runtime.load('assets:abc', { kind: 'server', connection: { address, dialTimeout: DIAL }, ids: ['assets'] })

  beforeEach(async () => {
    server = await ScriptedServer.listen()
    runtime = open()
  })
  afterEach(async () => {
    await runtime.stop()
    await server.stop()
  })

  /** Loads a chaincode and registers its server. */
  async function registered(): Promise<{ chaincode: ChaincodeInstance; line: ScriptedConnection }> {
    const chaincode = await load()
    const line = await server.connection()
    await line.register('assets')
    return { chaincode, line }
  }

  const run = (chaincode: ChaincodeInstance, txId = 'tx1', ledger = ledgerOf(), until = signal) =>
    Promise.resolve(chaincode.invoke(invocation(txId), ledger, until))

  /** Asserts that the chaincode responds on a new connection. */
  async function recovers(chaincode: ChaincodeInstance): Promise<void> {
    clock.advance(DIAL - 1)
    const line = await server.connection()
    await line.register('assets')
    const answer = run(chaincode, 'again')
    line.complete(await line.next())
    expect((await answer).status).toBe(200)
  }

  it('is told about the batch features of newer shims', async () => {
    await load()
    const line = await server.connection()
    expect(ChaincodeAdditionalParams.decode(await line.register('assets:abc'))).toEqual({
      useWriteBatch: true,
      maxSizeWriteBatch: 1000,
      useGetMultipleKeys: true,
      maxSizeGetMultipleKeys: 1000,
    })
  })

  it('fails an invocation with CHAINCODE_UNREACHABLE if it is down for the whole dial timeout', async () => {
    const { address } = server
    await server.stop()
    const chaincode = await load(address)
    const answer = run(chaincode)
    clock.advance(DIAL)
    await expect(answer).rejects.toMatchObject({ code: 'CHAINCODE_UNREACHABLE', duty: 'retry' })
  })

  it('is disconnected and retried if it accepts the connection but never registers', async () => {
    const chaincode = await load()
    const line = await server.connection()
    const answer = run(chaincode)
    clock.advance(DIAL)
    await expect(answer).rejects.toMatchObject({
      code: 'CHAINCODE_UNREACHABLE',
      message: expect.stringMatching(/did not register within/),
    })
    await line.ended
    await recovers(chaincode)
  })

  it('is rejected if it registers under another name', async () => {
    const chaincode = await load()
    const answer = run(chaincode)
    const line = await server.connection()
    line.send({ type: Type.REGISTER, payload: ChaincodeID.encode({ name: 'bonds:1' }) })
    await line.ended
    clock.advance(DIAL)
    const refused = {
      code: 'CHAINCODE_UNREACHABLE',
      data: { reason: 'CHAINCODE_PROTOCOL_BROKEN' },
      message: expect.stringMatching(/'bonds:1'/),
    }
    await expect(answer).rejects.toMatchObject(refused)
    await recovers(chaincode)
  })

  it.each([
    ['malformed bytes', (line: ScriptedConnection) => line.sendBytes(Buffer.from([0xff, 0xff, 0xff]))],
    ['a message of an unknown type', (line: ScriptedConnection) => line.send({ type: 99 })],
    ['a second registration', (line: ScriptedConnection) => line.send({ type: Type.REGISTER })],
    [
      'a message that only a peer sends',
      (line: ScriptedConnection) => line.send({ type: Type.TRANSACTION, txid: 'tx1', channelId: 'trade' }),
    ],
    [
      'a response for another transaction',
      (line: ScriptedConnection) => line.send({ type: Type.COMPLETED, txid: 'tx2', channelId: 'trade' }),
    ],
    [
      'a response for another channel',
      (line: ScriptedConnection) => line.send({ type: Type.COMPLETED, txid: 'tx1', channelId: 'main' }),
    ],
  ])('is disconnected with CHAINCODE_PROTOCOL_BROKEN if it sends %s, and the peer recovers', async (_what, say) => {
    const { chaincode, line } = await registered()
    const answer = run(chaincode)
    await line.next()
    say(line)
    await expect(answer).rejects.toMatchObject({ code: 'CHAINCODE_PROTOCOL_BROKEN', duty: 'fix-chaincode' })
    await line.ended
    await recovers(chaincode)
  })

  it('is disconnected if it sends a message before registering', async () => {
    await load()
    const line = await server.connection()
    line.send({ type: Type.COMPLETED, txid: 'tx1' })
    await line.ended
  })

  it('is disconnected if it sends a message over the size limit', async () => {
    await runtime.stop()
    runtime = open({ messageBytes: 10_000 })
    const { chaincode, line } = await registered()
    const answer = run(chaincode)
    line.complete(await line.next(), 'x'.repeat(20_000))
    await expect(answer).rejects.toMatchObject({
      code: 'CHAINCODE_PROTOCOL_BROKEN',
      message: expect.stringMatching(/over the limit/),
    })
    await recovers(chaincode)
  })

  it('fails a running transaction with CHAINCODE_CRASHED when it disconnects; the next one uses a new connection', async () => {
    const { chaincode, line } = await registered()
    const answer = run(chaincode)
    await line.next()
    line.disconnect()
    await expect(answer).rejects.toMatchObject({ code: 'CHAINCODE_CRASHED' })
    await recovers(chaincode)
  })

  it('fails only the affected transaction with CHAINCODE_BAD_RESPONSE if it sends a malformed response', async () => {
    const { chaincode, line } = await registered()
    const [bad, good] = [run(chaincode, 'bad'), run(chaincode, 'good')]
    const { txid, channelId } = await line.next()
    line.send({ type: Type.COMPLETED, txid, channelId, payload: Buffer.from([0xff]) })
    line.complete(await line.next())
    await expect(bad).rejects.toMatchObject({ code: 'CHAINCODE_BAD_RESPONSE' })
    expect((await good).status).toBe(200)
  })

  it('produces a response with status 500 and its text if it sends ERROR', async () => {
    const { chaincode, line } = await registered()
    const answer = run(chaincode)
    const { txid, channelId } = await line.next()
    line.send({ type: Type.ERROR, txid, channelId, payload: Buffer.from('out of coffee') })
    expect(await answer).toMatchObject({ status: 500, message: 'transaction returned with failure: out of coffee' })
  })

  it('gets no reply to KEEPALIVE', async () => {
    const { chaincode, line } = await registered()
    line.send({ type: Type.KEEPALIVE })
    const answer = run(chaincode)
    const transaction = await line.next()
    expect(transaction.type).toBe(Type.TRANSACTION)
    line.complete(transaction)
    await answer
  })

  it('keeps the ID of a timed-out transaction reserved until it reports completion', async () => {
    const { chaincode, line } = await registered()
    const abort = new AbortController()
    const answer = run(chaincode, 'tx1', ledgerOf(), abort.signal)
    const transaction = await line.next()
    abort.abort(new ChaincodeError('CHAINCODE_TIMEOUT', 'too late'))
    await expect(answer).rejects.toMatchObject({ code: 'CHAINCODE_TIMEOUT' })

    // The late response would be mistaken for that of the new transaction.
    await expect(run(chaincode)).rejects.toMatchObject({ code: 'CHAINCODE_OVERLOADED', duty: 'retry' })
    const reply = await line.request(transaction, Type.GET_STATE, GetState.encode({ key: 'k' }))
    expect([reply.type, Buffer.from(reply.payload).toString()]).toEqual([
      Type.ERROR,
      'GET_STATE failed: transaction ID: tx1: the transaction has ended',
    ])
    line.complete(transaction, 'late')
    line.send({ type: Type.KEEPALIVE })
    const other = run(chaincode, 'tx2')
    line.complete(await line.next())
    await other
    const second = run(chaincode)
    line.complete(await line.next(), 'in time')
    expect(Buffer.from((await second).payload).toString()).toBe('in time')
  })

  it('gets an error for a ledger request that is pending at the timeout, so that it can finish', async () => {
    const { chaincode, line } = await registered()
    const abort = new AbortController()
    const { promise, resolve } = Promise.withResolvers<Uint8Array>()
    const answer = run(chaincode, 'tx1', ledgerOf({ getState: () => promise }), abort.signal)
    const transaction = await line.next()
    const [first, second] = [
      line.request(transaction, Type.GET_STATE, new Uint8Array(0)),
      line.request(transaction, Type.GET_STATE, new Uint8Array(0)),
    ]
    // Messages are handled in order: once this one is answered, the earlier requests have arrived.
    line.send({ type: Type.GET_STATE, txid: 'unknown' })
    expect((await first).txid).toBe('unknown')
    abort.abort(new ChaincodeError('CHAINCODE_TIMEOUT', 'too late'))
    await expect(answer).rejects.toMatchObject({ code: 'CHAINCODE_TIMEOUT' })
    expect((await second).type).toBe(Type.ERROR)
    resolve(Buffer.from('v'))
    expect((await line.next()).type).toBe(Type.ERROR)
  })

  it('is disconnected if it leaves more transactions unanswered than the limit', async () => {
    await runtime.stop()
    runtime = open({ abandoned: 2 })
    const { chaincode, line } = await registered()
    const beside = run(chaincode, 'beside')
    await line.next()
    for (let i = 0; i < 3; i++) {
      const abort = new AbortController()
      const answer = run(chaincode, `tx${i}`, ledgerOf(), abort.signal)
      await line.next()
      abort.abort(new ChaincodeError('CHAINCODE_TIMEOUT', 'too late'))
      await expect(answer).rejects.toMatchObject({ code: 'CHAINCODE_TIMEOUT' })
    }
    await expect(beside).rejects.toMatchObject({ code: 'CHAINCODE_INTERRUPTED' })
    await recovers(chaincode)
  })

  it('receives no more concurrent transactions than the limit', async () => {
    await runtime.stop()
    runtime = open({ concurrent: 2 })
    const { chaincode, line } = await registered()
    const answers = [run(chaincode, 'tx1'), run(chaincode, 'tx2')]
    await expect(run(chaincode, 'tx3')).rejects.toMatchObject({ code: 'CHAINCODE_OVERLOADED' })
    for (const _ of answers) line.complete(await line.next())
    await Promise.all(answers)
    const third = run(chaincode, 'tx3')
    line.complete(await line.next())
    await third
  })

  it('is disconnected if it exceeds the limit of pending requests', async () => {
    await runtime.stop()
    runtime = open({ pendingRequests: 3 })
    const { chaincode, line } = await registered()
    const answer = run(chaincode, 'tx1', ledgerOf({ getState: () => new Promise(() => {}) }))
    const { txid, channelId } = await line.next()
    for (let i = 0; i < 4; i++) line.send({ type: Type.GET_STATE, payload: GetState.encode({ key: 'k' }), txid, channelId })
    await expect(answer).rejects.toMatchObject({ code: 'CHAINCODE_PROTOCOL_BROKEN' })
  })

  it('gets the responses to concurrent requests in order', async () => {
    const { chaincode, line } = await registered()
    const waits = new Map<string, (value: Uint8Array) => void>()
    const getState = (key: string) =>
      key === 'slow' ? new Promise<Uint8Array>((resolve) => waits.set(key, resolve)) : Buffer.from(key)
    const answer = run(chaincode, 'tx1', ledgerOf({ getState }))
    const transaction = await line.next()
    const first = line.request(transaction, Type.GET_STATE, GetState.encode({ key: 'slow' }))
    const second = line.request(transaction, Type.GET_STATE, GetState.encode({ key: 'quick' }))
    line.send({ type: Type.GET_STATE, txid: 'unknown' })
    // Requests of unknown transactions are answered immediately, so both earlier requests have arrived by then.
    expect((await first).txid).toBe('unknown')
    waits.get('slow')!(Buffer.from('slow'))
    expect(Buffer.from((await second).payload).toString()).toBe('slow')
    expect(Buffer.from((await line.next()).payload).toString()).toBe('quick')
    line.complete(transaction)
    await answer
  })

  it('fails a transaction whose write fails after COMPLETED was sent', async () => {
    const { chaincode, line } = await registered()
    const { promise, reject } = Promise.withResolvers<void>()
    const answer = run(chaincode, 'tx1', ledgerOf({ putState: () => promise }))
    const transaction = await line.next()
    line.send({
      type: Type.PUT_STATE,
      payload: PutState.encode({ key: 'k' }),
      txid: transaction.txid,
      channelId: transaction.channelId,
    })
    line.complete(transaction)
    line.send({ type: Type.GET_STATE, txid: 'unknown' })
    await line.next()
    reject(new ChaincodeError('CHAINCODE_BAD_KEY', 'no such key'))
    await expect(answer).rejects.toMatchObject({ code: 'CHAINCODE_BAD_KEY' })
  })

  it('times out a completed transaction whose last write hangs, without blocking others', async () => {
    const { chaincode, line } = await registered()
    const abort = new AbortController()
    const answer = run(chaincode, 'tx1', ledgerOf({ putState: () => new Promise(() => {}) }), abort.signal)
    const transaction = await line.next()
    line.send({
      type: Type.PUT_STATE,
      payload: PutState.encode({ key: 'k' }),
      txid: transaction.txid,
      channelId: transaction.channelId,
    })
    line.complete(transaction)
    line.send({ type: Type.GET_STATE, txid: 'unknown' })
    await line.next()
    abort.abort(new ChaincodeError('CHAINCODE_TIMEOUT', 'too late'))
    await expect(answer).rejects.toMatchObject({ code: 'CHAINCODE_TIMEOUT' })
    const again = run(chaincode)
    line.complete(await line.next())
    expect((await again).status).toBe(200)
  })

  it('can write and read in batches up to the announced size', async () => {
    const { chaincode, line } = await registered()
    const written: string[] = []
    const ledger = ledgerOf({
      putState: (key, value) => void written.push(`put ${key} ${Buffer.from(value)}`),
      deleteState: async (key) => void written.push(`delete ${key}`),
      putStateMetadata: (key, name, value) => void written.push(`metadata ${key} ${name} ${Buffer.from(value)}`),
      getStates: (keys) => keys.map((key) => (key === 'absent' ? undefined : Buffer.from(key))),
    })
    const answer = run(chaincode, 'tx1', ledger)
    const transaction = await line.next()
    const rec = [
      { type: WriteRecordType.PUT_STATE, key: 'a', value: Buffer.from('1') },
      { type: WriteRecordType.DEL_STATE, key: 'b' },
      { type: WriteRecordType.PUT_STATE_METADATA, key: 'c', metadata: { metakey: 'm', value: Buffer.from('2') } },
    ]
    expect((await line.request(transaction, Type.WRITE_BATCH_STATE, WriteBatchState.encode({ rec }))).type).toBe(Type.RESPONSE)
    expect(written).toEqual(['put a 1', 'delete b', 'metadata c m 2'])
    const many = await line.request(transaction, Type.GET_STATE_MULTIPLE, GetStateMultiple.encode({ keys: ['x', 'absent'] }))
    const { values } = GetStateMultipleResult.decode(many.payload)
    expect(values.map((value) => Buffer.from(value).toString())).toEqual(['x', ''])
    const tooMany = Array.from({ length: 1001 }, () => ({ type: WriteRecordType.DEL_STATE, key: 'k' }))
    const refused = await line.request(transaction, Type.WRITE_BATCH_STATE, WriteBatchState.encode({ rec: tooMany }))
    expect(Buffer.from(refused.payload).toString()).toMatch(/CHAINCODE_BAD_ARGUMENT: a batch of 1001/)
    line.complete(transaction)
    await answer
  })

  it.each([
    [Type.GET_STATE, GetState.encode({ key: 'k', collection: 'secret' })],
    [Type.PUT_STATE, PutState.encode({ key: 'k', collection: 'secret' })],
    [Type.DEL_STATE, DelState.encode({ key: 'k', collection: 'secret' })],
    [Type.GET_QUERY_RESULT, GetQueryResult.encode({ query: '{}', collection: 'secret' })],
    [Type.PURGE_PRIVATE_DATA, PurgePrivateState.encode({ key: 'k', collection: 'secret' })],
    [
      Type.WRITE_BATCH_STATE,
      WriteBatchState.encode({ rec: [{ type: WriteRecordType.PUT_STATE, key: 'k', collection: 'secret' }] }),
    ],
  ])('passes its collection to the ledger (message %i)', async (type, payload) => {
    const { chaincode, line } = await registered()
    const refuse = (...args: unknown[]): never => {
      throw new Error(`denied: ${args.includes('secret')}`)
    }
    const ledger = ledgerOf({
      getState: refuse,
      putState: refuse,
      deleteState: refuse,
      getQueryResult: refuse,
      purgePrivateData: refuse,
    })
    const answer = run(chaincode, 'tx1', ledger)
    const transaction = await line.next()
    const refused = await line.request(transaction, type, payload)
    expect(refused.type).toBe(Type.ERROR)
    expect(Buffer.from(refused.payload).toString()).toContain('denied: true')
    line.complete(transaction)
    await answer
  })

  it('gets an error for a malformed request and can continue', async () => {
    const { chaincode, line } = await registered()
    const answer = run(chaincode)
    const transaction = await line.next()
    expect((await line.request(transaction, Type.GET_HISTORY_FOR_KEY, Buffer.from([0xff]))).type).toBe(Type.ERROR)
    line.complete(transaction)
    expect((await answer).status).toBe(200)
  })

  it('is not reconnected once the chaincode is closed: CHAINCODE_RUNTIME_STOPPED', async () => {
    const { chaincode, line } = await registered()
    const answer = run(chaincode)
    await line.next()
    await chaincode.close()
    await expect(answer).rejects.toMatchObject({ code: 'CHAINCODE_RUNTIME_STOPPED' })
    await expect(run(chaincode, 'tx2')).rejects.toMatchObject({ code: 'CHAINCODE_RUNTIME_STOPPED' })
    await line.ended
    expect(clock.untilNext).toBeUndefined()
  })

  it('is the only source that this runtime accepts: CHAINCODE_LOAD_FAILED', async () => {
    const failed = { code: 'CHAINCODE_LOAD_FAILED' }
    await expect(runtime.load('a', { kind: 'object', value: {} })).rejects.toMatchObject(failed)
    await expect(runtime.load('a', { kind: 'module', url: 'file:///a.js' })).rejects.toMatchObject(failed)
    const tls = { rootCertificate: 'no certificate' }
    const connection = { address: server.address, dialTimeout: DIAL, tls: { ...tls, client: { key: 'no', certificate: 'key' } } }
    await expect(runtime.load('a', { kind: 'server', connection })).rejects.toMatchObject(failed)
    await runtime.stop()
    await expect(load()).rejects.toMatchObject({ code: 'CHAINCODE_RUNTIME_STOPPED' })
  })

  it('cannot register in plain text on a public address, or on a port in use', async () => {
    const listen = (address: string) => runtime.load('a', { kind: 'server', connection: { listen: address } })
    await expect(listen('0.0.0.0:0')).rejects.toMatchObject({
      code: 'CHAINCODE_LOAD_FAILED',
      message: expect.stringMatching(/plain text/),
    })
    await expect(listen(server.address)).rejects.toMatchObject({
      code: 'CHAINCODE_LOAD_FAILED',
      message: expect.stringMatching(/cannot listen/),
    })
  })
})
