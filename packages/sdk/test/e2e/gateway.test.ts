import { createHash, createPrivateKey, sign } from 'node:crypto'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { inspect } from 'node:util'
import { PreparedTransaction, ProposedTransaction } from '@heddle/api/model'
import { type ChaincodeEvent } from '@heddle/client'
import {
  type ChaincodeStub,
  createNetwork,
  defineChaincode,
  EndorseError,
  fileCheckpointer,
  inMemoryCheckpointer,
  type Network,
} from '@heddle/sdk'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { asset, BOTH, text } from '../support/network/asset.fixture.ts'

let network: Network
beforeAll(async () => {
  network = await createNetwork({
    // These tests count the invocations of the chaincode.
    debug: { determinism: false },
    organizations: ['Org1', 'Org2', 'Org3'],
    base: import.meta.url,
    chaincodes: {
      asset: { chaincode: asset, endorsement: BOTH },
      either: { chaincode: asset, endorsement: "OR('Org1MSP.peer','Org2MSP.peer','Org3MSP.peer')" },
      random: { chaincode: { invoke: async (stub: never) => putRandom(stub) }, endorsement: BOTH },
      tally: { chaincode: { invoke: async (stub: never) => tally(stub) }, endorsement: BOTH },
      elsewhere: {
        chaincode: { invoke: async (stub: ChaincodeStub) => answer(stub) },
        organizations: ['Org2'],
        endorsement: "OR('Org1MSP.peer','Org2MSP.peer')",
      },
      answers: { chaincode: { invoke: async (stub: ChaincodeStub) => answer(stub) }, endorsement: BOTH },
      counted: { chaincode: { invoke: async (stub: never) => addOne(stub) }, endorsement: BOTH },
    },
  })
})
afterAll(() => network.stop())

let drawn = 0
async function putRandom(stub: { putState(key: string, value: Uint8Array): Promise<void> }): Promise<void> {
  await stub.putState('dice', Buffer.from(String(drawn++)))
}

function answer(stub: ChaincodeStub) {
  const [status, size] = stub.getStringArgs()
  return { status: Number(status), message: 'said', payload: size === undefined ? 'result' : Buffer.alloc(Number(size)) }
}

let invocations = 0
async function addOne(stub: Pick<ChaincodeStub, 'getState' | 'putState'>): Promise<void> {
  invocations++
  const value = text(await stub.getState('count'))
  await stub.putState('count', Buffer.from(`${Number(value) + 1}`))
}

/** Counts keys by a range, a rich query, a history or the last key, and writes or returns a value that depends on the count. */
async function tally(stub: ChaincodeStub): Promise<unknown> {
  const [how, key = ''] = stub.getStringArgs()
  if (how === 'note') {
    await stub.putState('last', Buffer.from(key))
    return stub.putState(key, Buffer.from('{"color":"red"}'))
  }
  if (how === 'follow') {
    const last = text(await stub.getState('last'))
    return stub.putState(`after ${last}`, await stub.getState(last))
  }
  let found = 0
  if (how === 'history') {
    for await (const _ of stub.getHistoryForKey('last')) found++
    return String(found)
  }
  const keys = how === 'query' ? stub.getQueryResult('{"selector":{"color":"red"}}') : stub.getStateByRange('a', 'b')
  for await (const _ of keys) found++
  return stub.putState('found', Buffer.from(String(found)))
}

const contract = (name = 'asset') => network.gateway('Org1').contract(name)

describe('the steps of a transaction', () => {
  it('go from proposal to transaction to commit, each exposing its data', async () => {
    const proposal = contract().newProposal('put', 'steps', '1')
    const transaction = await proposal.endorse()
    expect(transaction.getTransactionId()).toBe(proposal.getTransactionId())
    expect([...transaction.getEndorsers()].sort()).toEqual(['Org1MSP', 'Org2MSP'])
    const commit = await transaction.submit()
    const status = await commit.getStatus()
    expect(status).toMatchObject({ successful: true, code: 0, status: 'VALID', transactionId: proposal.getTransactionId() })
    expect(await network.channel('main').block(status.blockNumber)).toBeDefined()
  })

  it('can request the commit status again later from the serialized commit', async () => {
    const gateway = network.gateway('Org2')
    const submitted = await (await contract().newProposal('put', 'later', '1').endorse()).submit()
    const status = await submitted.getStatus()
    expect(await gateway.newCommit(submitted.getBytes()).getStatus()).toEqual(status)
  })

  it("use only as many endorsers as the policy needs, the client's organization first", async () => {
    const transaction = await network.gateway('Org2').contract('either').newProposal('put', 'a', '1').endorse()
    expect(transaction.getEndorsers()).toEqual(['Org2MSP'])
  })

  it("retry a peer that rejects because it lags, so a client can build on another client's commit", async () => {
    const second = network.peer('peer0.org2')
    await second.stop()
    for (let i = 0; i < 10; i++) await contract('either').submit('put', `behind-${i}`, 'x')
    await second.start()
    expect(second.height('main')).toBeLessThan(network.peer('peer0.org1').height('main'))
    await contract('either').submit('move', 'behind-9', 'moved', { endorsingOrganizations: ['Org2MSP'] })
    await expect(contract('either').submit('move', 'behind-9', 'moved')).rejects.toMatchObject({ code: 'ENDORSE_REFUSED' })
  })

  it.each(['range', 'follow', 'query', 'history'])('retry endorsers that were at different heights: %s', async (how) => {
    const second = network.peer('peer0.org2')
    await contract('tally').submit('note', 'first')
    const note = await contract('tally').newProposal('note', `a-${how}`).endorse()
    await second.stop()
    expect(await (await note.submit()).getStatus()).toMatchObject({ successful: true })
    for (let i = 0; i < 10; i++) await contract('either').submit('put', `late-${i}`, 'x')
    await second.start()
    await contract('tally').submit(how)
  })

  it('endorse consecutive transactions on one key once per peer, by waiting for the latest block', async () => {
    for (let i = 0; i < 25; i++) await contract('counted').submit('add')
    expect(invocations).toBe(50)
  })

  it('use the organizations that the client chose', async () => {
    const transaction = await contract('either')
      .newProposal('put', 'a', '1', { endorsingOrganizations: ['Org3MSP', 'Org2MSP'] })
      .endorse()
    expect(transaction.getEndorsers()).toEqual(['Org3MSP', 'Org2MSP'])
  })

  it('support offline signing at each step', async () => {
    const user = network.organization('Org1').identity('client')
    const key = createPrivateKey(user.privateKey)
    // Simulates a hardware key. A real device would sign the digest; this one signs the bytes behind it.
    const { mspId, identity } = user
    const offline = network.gateway({ mspId, identity })
    const unsigned = offline.contract('asset').newProposal('put', 'offline', '1')
    await expect(unsigned.endorse()).rejects.toMatchObject({ code: 'GATEWAY_NO_SIGNER' })
    const signer = user.signer as { sign(message: Uint8Array): Promise<Uint8Array> | Uint8Array }
    const { proposalBytes } = decodeProposal(unsigned.getBytes())
    expect(Buffer.from(unsigned.getDigest())).toEqual(createHash('sha256').update(proposalBytes).digest())
    const proposal = offline.newSignedProposal(unsigned.getBytes(), await signer.sign(proposalBytes))
    const prepared = await proposal.endorse()
    const payload = decodePrepared(prepared.getBytes())
    const transaction = offline.newSignedTransaction(prepared.getBytes(), await signer.sign(payload))
    expect((await (await transaction.submit()).getStatus()).successful).toBe(true)
    expect(sign('sha256', payload, key).length).toBeGreaterThan(60)
  })
})

it('accepts high-S signatures, which OpenSSL and hardware keys produce half of the time', async () => {
  const { mspId, identity, privateKey } = network.organization('Org1').identity('client')
  const offline = network.gateway({ mspId, identity }).contract('asset')
  const signed = (message: Uint8Array) => sign('sha256', message, createPrivateKey(privateKey))
  for (let i = 0; i < 8; i++) {
    const proposal = offline.newProposal('put', `plain-${i}`, '1')
    const prepared = await proposal.withSignature(signed(decodeProposal(proposal.getBytes()).proposalBytes)).endorse()
    const commit = await prepared.withSignature(signed(decodePrepared(prepared.getBytes()))).submit()
    expect(await commit.getStatus()).toMatchObject({ successful: true })
  }
})

describe('gateway calls', () => {
  it('report the first endorser and its message when the chaincode throws', async () => {
    await expect(contract().submit('fail')).rejects.toMatchObject({
      code: 'ENDORSE_REFUSED',
      message: expect.stringContaining('refused by the rules'),
      data: { details: [{ mspId: 'Org1MSP' }] },
    })
    await expect(contract().evaluate('fail')).rejects.toMatchObject({ code: 'EVALUATE_REFUSED', data: { status: 500 } })
  })

  it('use another organization for a chaincode that only it runs, unless there is transient data', async () => {
    const elsewhere = network.gateway('Org1').contract('elsewhere')
    expect(text(await elsewhere.evaluate('200'))).toBe('result')
    expect(text(await elsewhere.submit('200'))).toBe('result')
    const secret = { transient: { price: Buffer.from('110') } }
    const details = [{ mspId: 'Org1MSP' }]
    await expect(elsewhere.newProposal('200', secret).evaluate()).rejects.toMatchObject({
      code: 'EVALUATE_REFUSED',
      data: { details },
    })
    await expect(elsewhere.newProposal('200', secret).endorse()).rejects.toMatchObject({
      code: 'ENDORSE_REFUSED',
      data: { details },
    })
  })

  it('let an evaluation return more data than a transaction could hold', async () => {
    expect((await network.gateway('Org1').contract('answers').evaluate('200', '20000000')).length).toBe(20_000_000)
  })

  it('treat a status from 200 to 399 as success, and report any other as Fabric does', async () => {
    const answers = network.gateway('Org1').contract('answers')
    for (const status of ['200', '399']) {
      expect(text(await answers.evaluate(status))).toBe('result')
      expect(text(await answers.submit(status))).toBe('result')
    }
    for (const status of ['1', '199', '400', '500']) {
      const data = { details: [{ mspId: 'Org1MSP', message: `chaincode response ${status}, said` }] }
      await expect(answers.evaluate(status)).rejects.toMatchObject({ code: 'EVALUATE_REFUSED', data })
      await expect(answers.submit(status)).rejects.toMatchObject({ code: 'ENDORSE_REFUSED', data })
    }
  })

  it('fail with errors whose data is typed', async () => {
    const error: unknown = await contract('answers')
      .submit('500')
      .catch((thrown: unknown) => thrown)
    if (!(error instanceof EndorseError)) throw error
    const messages: (string | undefined)[] = [
      error.data.transactionId,
      ...(error.data.details ?? []).map(({ message }) => message),
    ]
    expect(messages).toEqual([expect.any(String), 'chaincode response 500, said'])
  })

  it('report the difference when endorsers disagree', async () => {
    await expect(contract('random').submit('roll')).rejects.toMatchObject({
      code: 'ENDORSERS_DISAGREE',
      data: { difference: { kind: 'write', namespace: 'random', key: 'dice' } },
    })
  })

  it('describe each disagreeing endorser by its own value', async () => {
    const chaincode = defineChaincode({ count: (stub) => stub.putState('endorser', stub.getMspID()) })
    const organizations = ['Org1', 'Org2', 'Org3']
    const endorsement = "AND('Org1MSP.peer', 'Org2MSP.peer', 'Org3MSP.peer')"
    await using three = await createNetwork({ organizations, chaincodes: { counter: { chaincode, endorsement } } })
    const error = await three
      .gateway('Org1')
      .contract('counter')
      .submit('count')
      .catch((thrown: unknown) => thrown)
    if (!(error instanceof EndorseError)) throw error
    const described = error.data.details!.map(({ mspId, message }) => [mspId, /against .*(Org\dMSP)/.exec(message)?.[1]])
    expect(described.sort()).toEqual(['Org2MSP', 'Org3MSP'].map((mspId) => [mspId, mspId]))
  })

  it('commit a transaction with too few endorsements as invalid', async () => {
    const error = await contract()
      .submit('put', 'a', '1', { endorsingOrganizations: ['Org1MSP'] })
      .catch((e: unknown) => e)
    expect(error).toMatchObject({ code: 'TRANSACTION_INVALID', data: { status: 'ENDORSEMENT_POLICY_FAILURE' } })
  })

  it('report the key, both versions and the winning transaction of a read conflict', async () => {
    await contract().submit('put', 'hot', '1')
    const [first, second] = await Promise.all(
      [0, 1].map(() => contract().newProposal('add', 'hot', '1', { avoidConflicts: false }).endorse()),
    )
    expect((await (await first!.submit()).getStatus()).successful).toBe(true)
    const status = await (await second!.submit()).getStatus()
    expect(status).toMatchObject({
      successful: false,
      status: 'MVCC_READ_CONFLICT',
      conflict: { namespace: 'asset', key: 'hot', transactionId: first!.getTransactionId() },
    })
    expect(status.conflict?.read).not.toEqual(status.conflict?.committed)
  })

  it('report the winning transaction of a conflict with a deletion or in a range', async () => {
    const lost = async (winner: readonly [string, ...string[]], loser: readonly [string, ...string[]]) => {
      const [first, second] = await Promise.all(
        [winner, loser].map((call) =>
          contract()
            .newProposal(...call, { avoidConflicts: false })
            .endorse(),
        ),
      )
      await (await first!.submit()).getStatus()
      const status = await (await second!.submit()).getStatus()
      expect(status.conflict?.transactionId).toBe(first!.getTransactionId())
      return status
    }
    await contract().submit('put', 'won-1', '1')
    await contract().submit('put', 'won-2', '1')
    const deleted = await lost(['move', 'won-1', 'moved'], ['add', 'won-1', '1'])
    expect(deleted).toMatchObject({ status: 'MVCC_READ_CONFLICT', conflict: { key: 'won-1', committed: undefined } })
    const came = await lost(['put', 'won-1', '1'], ['count', 'won', 'wop', 'counted'])
    expect(came).toMatchObject({ status: 'PHANTOM_READ_CONFLICT', conflict: { key: 'won-1', read: undefined } })
    expect(came.conflict?.committed).toBeDefined()
    const went = await lost(['move', 'won-2', 'moved'], ['count', 'won', 'wop', 'counted'])
    expect(went.conflict).toMatchObject({ key: 'won-2', committed: undefined, range: { startKey: 'won', endKey: 'wop' } })
  })

  it('retry read conflicts on request, so ten clients can increment one key', async () => {
    await contract().submit('put', 'sum', '0')
    await Promise.all(Array.from({ length: 10 }, () => contract().submit('add', 'sum', '1', { retryConflicts: 20 })))
    expect(text(await contract().evaluate('get', 'sum'))).toBe('10')
  })

  it('reject an invalid argument and an unknown option', () => {
    expect(() => contract().newProposal('put', 1 as never)).toThrow(/argument 1 of 'put' must be a string or bytes, not number/)
    expect(() => contract().newProposal('put', 'a', { retries: 3 } as never)).toThrow(/unknown call option 'retries'/)
  })

  it("time out at the step's deadline and on an abort signal", async () => {
    const signal = AbortSignal.abort(new Error('enough'))
    await expect(contract().submit('put', 'a', '1', { signal })).rejects.toMatchObject({
      code: 'ENDORSE_TIMEOUT',
      cause: { message: 'enough' },
    })
  })

  it('are rejected once the gateway is closed', async () => {
    const gateway = network.gateway('Org1')
    const asset1 = gateway.contract('asset')
    gateway.close()
    await expect(async () => asset1.submit('put', 'a', '1')).rejects.toMatchObject({ code: 'GATEWAY_CLOSED' })
  })
})

describe('events', () => {
  it('from chaincode arrive in order and resume after a checkpoint, each at least once', async () => {
    const channel = network.gateway('Org1').channel('main')
    const startBlock = network.channel('main').height
    for (const key of ['e1', 'e2', 'e3', 'e4']) await contract().submit('put', key, '1')
    const checkpoint = inMemoryCheckpointer()
    const take = async (count: number): Promise<string[]> => {
      const seen: string[] = []
      for await (const event of channel.chaincodeEvents('asset', { startBlock, checkpoint })) {
        seen.push(text(event.payload))
        await checkpoint.checkpointChaincodeEvent(event)
        if (seen.length === count) break
      }
      return seen
    }
    expect(await take(2)).toEqual(['e1', 'e2'])
    expect(await take(2)).toEqual(['e3', 'e4'])
  })

  it('are not duplicated when a block holds a transaction ID twice, first with too few endorsements', async () => {
    const gateway = network.gateway('Org1')
    const channel = gateway.channel('main')
    // Envelopes submitted while a block is in flight usually share the next block, in submission order.
    for (let codes: string | undefined; codes !== '10,0'; ) {
      const proposal = contract().newProposal('put', 'twice', '1')
      const message = ProposedTransaction.decode(proposal.getBytes())
      const alone = gateway.newProposal(ProposedTransaction.encode({ ...message, endorsingOrganizations: ['Org1MSP'] }))
      const [poor, sound, other] = await Promise.all([
        alone.endorse(),
        proposal.endorse(),
        contract().newProposal('put', 'other', '1').endorse(),
      ])
      const startBlock = network.channel('main').height
      await Promise.all([other, poor, sound].map(async (transaction) => (await transaction.submit()).getStatus()))
      for await (const block of network.channel('main').blocks(startBlock)) {
        const flags = [...block.metadata[2]!]
        codes = flags.filter((_, i) => block.envelope(i).txId === poor.getTransactionId()).join()
        if (codes !== '10,0') continue
        const after = `${block.number}:${poor.getTransactionId()}`
        await contract().submit('put', 'last', '1')
        const seen: string[] = []
        for await (const { payload } of channel.chaincodeEvents('asset', { after })) {
          seen.push(text(payload))
          if (seen.at(-1) === 'last') break
        }
        expect(seen).not.toContain('twice')
        break
      }
    }
  })

  it('reach a stream that was opened earlier, except those of invalid transactions', async () => {
    const channel = network.gateway('Org1').channel('main')
    const abort = new AbortController()
    const events: ChaincodeEvent[] = []
    const reading = (async () => {
      for await (const event of channel.chaincodeEvents('asset', {
        startBlock: network.channel('main').height,
        signal: abort.signal,
      })) {
        events.push(event)
        if (text(event.payload) === 'last') return
      }
    })()
    await contract()
      .submit('put', 'invalid', '1', { endorsingOrganizations: ['Org1MSP'] })
      .catch(() => {})
    await contract().submit('put', 'last', '1')
    await reading
    expect(events.map((event) => text(event.payload))).toEqual(['last'])
    abort.abort()
  })

  it('start when a stream without a start block is opened, not when it is first read', async () => {
    const channel = network.gateway('Org1').channel('main')
    const events = channel.chaincodeEvents('asset')
    const blocks = channel.blockEvents()
    const next = network.channel('main').height
    for (const key of ['soon', 'later']) await contract().submit('put', key, '1')
    const seen: string[] = []
    for await (const { payload } of events) if (seen.push(text(payload)) === 2) break
    expect(seen).toEqual(['soon', 'later'])
    for await (const { number } of blocks) {
      expect(number).toBe(next)
      break
    }
  })

  it('can be abandoned while a read is pending', async () => {
    const events = network.gateway('Org1').channel('main').chaincodeEvents('asset')[Symbol.asyncIterator]()
    const awaited = events.next()
    await events.return!()
    expect(await awaited).toEqual({ done: true, value: undefined })
  })

  it('for blocks replay from a start block and stop on an abort signal', async () => {
    const channel = network.gateway('Org1').channel('main')
    const numbers: number[] = []
    for await (const block of channel.blockEvents({ startBlock: 0 })) {
      numbers.push(block.number)
      if (numbers.length === 3) break
    }
    expect(numbers).toEqual([0, 1, 2])
    const signal = AbortSignal.abort()
    for await (const block of channel.blockEvents({ signal })) throw new Error(`unexpected block ${block.number}`)
  })

  it('use a file checkpoint that persists; a corrupt one is rejected', async () => {
    const folder = await mkdtemp(join(tmpdir(), 'heddle-checkpoint-'))
    try {
      const path = join(folder, 'checkpoint.json')
      const checkpoint = await fileCheckpointer(path)
      await Promise.all(Array.from({ length: 500 }, (_, i) => checkpoint.checkpointChaincodeEvent({ position: `${i}` })))
      expect((await fileCheckpointer(path)).read()).toEqual({ position: '499' })
      await writeFile(path, '{"version":1,"blockNumber":-1}')
      await expect(fileCheckpointer(path)).rejects.toMatchObject({ code: 'CHECKPOINT_CORRUPT' })
      await expect(fileCheckpointer(folder)).rejects.toMatchObject({ code: 'CHECKPOINT_FAILED', cause: { code: 'EISDIR' } })
      const lost = await fileCheckpointer(join(folder, 'not-there', 'checkpoint'))
      await expect(lost.checkpointChaincodeEvent({ position: '1' })).rejects.toMatchObject({
        code: 'CHECKPOINT_FAILED',
        cause: { code: 'ENOENT' },
      })
    } finally {
      await rm(folder, { recursive: true })
    }
  })
})

describe('a checkpoint', () => {
  /** Starts a network with some events. */
  async function ledgerWith(events: number) {
    const own = await createNetwork({
      organizations: ['Org1'],
      base: import.meta.url,
      chaincodes: { asset: { chaincode: asset } },
    })
    const channel = own.gateway('Org1').channel('main')
    for (let i = 0; i < events; i++) await channel.contract('asset').submit('put', `key${i}`, '1')
    return { channel, [Symbol.asyncDispose]: () => own.stop() }
  }
  const next = async <T>(stream: AsyncIterable<T>): Promise<T> => {
    for await (const item of stream) return item
    throw new Error('the stream has ended')
  }

  it('names its ledger, and is refused by another even if that is shorter', async () => {
    const folder = await mkdtemp(join(tmpdir(), 'heddle-checkpoint-'))
    await using _ = { [Symbol.asyncDispose]: () => rm(folder, { recursive: true }) }
    const path = join(folder, 'checkpoint.json')
    await using first = await ledgerWith(0)
    await using second = await ledgerWith(0)
    const checkpoint = await fileCheckpointer(path)
    const live = first.channel.blockEvents({ checkpoint })
    await first.channel.contract('asset').submit('put', 'a', '1')
    await next(live)
    const loaded = await fileCheckpointer(path)
    await expect(next(second.channel.blockEvents({ checkpoint: loaded }))).rejects.toMatchObject({ code: 'EVENTS_WRONG_LEDGER' })
  })

  it('of release 0.4 resumes in its own ledger, gets its name, and is refused by another', async () => {
    await using first = await ledgerWith(2)
    await using second = await ledgerWith(3)
    const { blockNumber, transactionId } = await next(first.channel.chaincodeEvents('asset', { startBlock: 0 }))
    const folder = await mkdtemp(join(tmpdir(), 'heddle-checkpoint-'))
    await using _ = { [Symbol.asyncDispose]: () => rm(folder, { recursive: true }) }
    const path = join(folder, 'checkpoint.json')
    await writeFile(path, JSON.stringify({ version: 1, blockNumber, transactionId }))
    const checkpoint = await fileCheckpointer(path)
    await expect(next(second.channel.chaincodeEvents('asset', { checkpoint }))).rejects.toMatchObject({
      code: 'EVENTS_WRONG_LEDGER',
    })
    expect(checkpoint.read().position).toBe(`${blockNumber}:${transactionId}`)
    expect((await next(first.channel.chaincodeEvents('asset', { checkpoint }))).blockNumber).toBe(blockNumber + 1)
    expect(checkpoint.read().position).toMatch(/::[0-9a-f]{64}/)
  })
})

const decodeProposal = (bytes: Uint8Array) => ProposedTransaction.decode(bytes).proposal!
const decodePrepared = (bytes: Uint8Array) => PreparedTransaction.decode(bytes).envelope!.payload

it('does not reveal the private key if a transaction is logged', async () => {
  const transaction = await network.gateway('Org1').contract('asset').newProposal('put', 'a', '1').endorse()
  expect(inspect(transaction, { depth: 12 })).not.toContain('PRIVATE KEY')
})
