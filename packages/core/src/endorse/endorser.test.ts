import { defaultSimulationLimits, MAX_CONCURRENT_BULK_READS } from '@heddle/api/internal/endorsement/limits'
import {
  ChaincodeEvent,
  ChaincodeHeaderExtension,
  Header,
  HeaderType,
  Proposal,
  ProposalResponsePayload,
  SignedProposal,
  transactionId,
} from '@heddle/api/model'
import type { StateSnapshot } from '@heddle/api/state-db'
import { StateError } from '@heddle/api/state-db'
import { wrapPort } from '@heddle/api/utilities'
import type { ChaincodeStub } from '@heddle/chaincode-node'
import { defineChaincode } from '@heddle/chaincode-node/internal/shim/chaincode'
import { describe, expect, it } from 'vitest'
import { MemoryMetrics } from '../../../sdk/src/observability/metrics.ts'
import {
  actionOf,
  fakeConfig,
  fakeSignature,
  identityBytes,
  NOW,
  object,
  type ProposalOptions,
  rwsetOf,
  signedProposal,
  type TestPeer,
  type TestPeerOptions,
  testPeer,
} from '../../test/support/endorse/endorsement.fixture.ts'
import type { EndorserChannel } from './endorser-channel.ts'
import { parseProposal, parseProposalParts } from './proposal.ts'
import { success } from './system-chaincode.ts'

const text = (payload: Uint8Array | undefined): string => Buffer.from(payload ?? []).toString()

const basic = defineChaincode({
  put: (stub, key, value) => stub.putState(key!, value!),
  get: (stub, key) => stub.getState(key!),
  event: (stub, name) => stub.setEvent(name!, 'payload'),
  status: (stub, status, message) => ({ status: Number(status), message, payload: stub.getTxID() }) as never,
  throws() {
    throw new Error('no')
  },
  hangs: () => new Promise(() => {}),
  async calls(stub, name, ...args) {
    stub.setEvent('outer', '')
    const { status, payload } = await stub.invokeChaincode(name!, args)
    return `${status} ${payload}`
  },
  async callsOn(stub, channel, name, ...args) {
    return (await stub.invokeChaincode(name!, args, channel)).payload
  },
})

/** Returns a raw response object, which defineChaincode would send as JSON. */
const responder = (stub: ChaincodeStub) => {
  const [status, message] = stub.getStringArgs()
  stub.setEvent('e', 'p')
  return { status: Number(status), message, payload: Buffer.from('p') }
}

async function peerWith(options: TestPeerOptions = {}): Promise<TestPeer> {
  const peer = testPeer(options)
  await peer.define('cc', object(basic))
  return peer
}

describe("a proposal's timestamp (CVE-2024-45244)", () => {
  const at = (offsetSeconds: number, nanos = 0) => ({ seconds: NOW / 1000 + offsetSeconds, nanos })

  it.each([-900, 0, 900])('may be %d s from the clock', async (offset) => {
    const { endorsement } = await (await peerWith()).invoke({ args: ['put', 'a', '1'], timestamp: at(offset) })
    expect(endorsement).toBeDefined()
  })

  it.each<[string, ProposalOptions['timestamp']]>([
    ['too early', at(-901)],
    ['too late', at(900, 1_000_000)],
    ['missing', undefined],
    ['beyond the range of Date', { seconds: 2n ** 63n - 1n, nanos: 0 }],
    ['negative in its nanoseconds', at(0, -1)],
    ['a second in its nanoseconds', at(0, 1e9)],
  ])('must not be %s', async (_name, timestamp) => {
    const invoking = (await peerWith()).invoke({ args: ['get', 'a'], timestamp })
    await expect(invoking).rejects.toMatchObject({ code: 'ENDORSER_BAD_TIMESTAMP', duty: 'fix-input' })
  })

  it.each([
    ['a second, empty timestamp', [0x1a, 0]],
    ['a timestamp inside a field of the wrong type', [0x12, 2, 0x1a, 0]],
  ])('must not be followed by %s, which a shim would read instead', (_name, suffix) => {
    const { proposalBytes, signature } = SignedProposal.decode(signedProposal({ args: ['get', 'a'] }))
    const proposal = Proposal.decode(proposalBytes)
    const { channelHeader, signatureHeader } = Header.decode(proposal.header)
    const header = Header.encode({ channelHeader: Uint8Array.of(...channelHeader, ...suffix), signatureHeader })
    expect(() => parseProposalParts(Proposal.encode({ ...proposal, header }), signature)).toThrow(
      'a field twice, out of order or of the wrong type',
    )
  })

  it('is in a channel header to which nothing can move from the signature header after endorsement', () => {
    const { proposalBytes, signature } = SignedProposal.decode(signedProposal({ args: ['get', 'a'] }))
    const proposal = Proposal.decode(proposalBytes)
    const { channelHeader, signatureHeader } = Header.decode(proposal.header)
    const otherChannel = [0x22, 1, 0x78]
    for (const header of [
      { channelHeader, signatureHeader: Uint8Array.of(...otherChannel, ...signatureHeader) },
      { channelHeader: Uint8Array.of(...otherChannel, ...channelHeader), signatureHeader },
      { channelHeader, signatureHeader: Uint8Array.of(...signatureHeader, ...signatureHeader) },
    ])
      expect(() => parseProposalParts(Proposal.encode({ ...proposal, header: Header.encode(header) }), signature)).toThrow(
        'twice',
      )
  })

  it("is compared with the peer's clock, within the configured window", async () => {
    const peer = await peerWith({ timeWindow: 60_000 })
    await expect(peer.invoke({ args: ['get', 'a'], timestamp: at(120) })).rejects.toThrow('limits.proposalTimeWindow')
    peer.clock.advance(120_000)
    expect((await peer.invoke({ args: ['get', 'a'], timestamp: at(120) })).response?.status).toBe(200)
  })
})

it.each([
  ['on its channel', ['calls']],
  ['on another channel', ['callsOn', 'other']],
])('a chaincode can call a system chaincode %s only if that opts in', async (_name, call) => {
  const invoked: string[] = []
  const system = (name: string) => ({
    name,
    simulates: false,
    invoke() {
      invoked.push(name)
      return success()
    },
  })
  const peer = await peerWith({
    systemChaincodes: [system('closed'), { ...system('open'), acceptsChaincodeCalls: true }],
    otherChannels: [{ ...testPeer().channel, name: 'other' }],
  })
  for (const name of ['closed', 'open']) await peer.invoke({ args: [...call, name] })
  expect(invoked).toEqual(['open'])
  await peer.invoke({ chaincode: 'closed' })
  expect(invoked).toEqual(['open', 'closed'])
})

describe('a proposal is rejected', () => {
  it.each<[string, ProposalOptions, string]>([
    ['for a header of another type', { type: HeaderType.MESSAGE }, 'ENDORSER_BAD_PROPOSAL'],
    ['for an epoch that is not zero', { epoch: 1 }, 'ENDORSER_BAD_PROPOSAL'],
    ['for an empty nonce', { nonce: new Uint8Array(0) }, 'ENDORSER_BAD_PROPOSAL'],
    ['for an empty creator', { creator: new Uint8Array(0) }, 'ENDORSER_BAD_PROPOSAL'],
    ['for a transaction ID that is not the hash of nonce and creator', { txId: 'f'.repeat(64) }, 'ENDORSER_BAD_PROPOSAL'],
    ['for a header that names no chaincode', { extension: new Uint8Array(0) }, 'ENDORSER_BAD_PROPOSAL'],
    ['for a payload that does not parse', { payload: new Uint8Array([0xff]) }, 'ENDORSER_BAD_PROPOSAL'],
    ['for a payload without a specification', { payload: new Uint8Array(0) }, 'ENDORSER_BAD_PROPOSAL'],
    ['without a signature', { signature: new Uint8Array(0) }, 'ENDORSER_BAD_PROPOSAL'],
    ['on a channel that the peer has not joined', { channel: 'elsewhere' }, 'ENDORSER_UNKNOWN_CHANNEL'],
    ['without a channel, by a peer that has no local membership', { channel: '' }, 'ENDORSER_UNKNOWN_CHANNEL'],
    ['from an organization outside the channel', { creator: identityBytes('OtherMSP') }, 'ENDORSER_IDENTITY_REFUSED'],
    ['from an identity that no MSP knows', { creator: identityBytes('Org1MSP', 'x.untrusted') }, 'ENDORSER_IDENTITY_REFUSED'],
    [
      'from an identity whose certificate expired',
      { creator: identityBytes('Org1MSP', 'x.expired') },
      'ENDORSER_IDENTITY_EXPIRED',
    ],
    ['with a wrong signature', { signature: new Uint8Array([1]) }, 'ENDORSER_BAD_SIGNATURE'],
    ['from an identity that may only read', { creator: identityBytes('Org1MSP', 'x.reader') }, 'ENDORSER_ACCESS_DENIED'],
    ['for a chaincode that is not defined', { chaincode: 'none' }, 'CHAINCODE_NOT_DEFINED'],
    ['as init, for a definition that does not require it', { isInit: true }, 'CHAINCODE_INIT_REFUSED'],
  ])('%s', async (_name, parts, code) => {
    const peer = await peerWith()
    await expect(peer.invoke({ args: ['get', 'a'], ...parts })).rejects.toMatchObject({ code })
  })

  it('if its header and its input name different chaincodes', () => {
    const extension = ChaincodeHeaderExtension.encode({ chaincodeId: { name: 'cd' } })
    expect(() => parseProposal(signedProposal({ chaincode: 'cc', extension }))).toThrow(
      expect.objectContaining({ code: 'ENDORSER_BAD_PROPOSAL' }),
    )
  })

  it.each([
    ['for bytes that are not a message', Buffer.from('garbage')],
    ['nothing', new Uint8Array(0)],
  ])('of %s', async (_name, bytes) => {
    await expect((await peerWith()).endorser.processProposal(bytes)).rejects.toMatchObject({ code: 'ENDORSER_BAD_PROPOSAL' })
  })

  it('if it exceeds the size limit', async () => {
    const bytes = new Uint8Array(101 * 1024 * 1024)
    await expect((await peerWith()).endorser.processProposal(bytes)).rejects.toMatchObject({
      code: 'ENDORSER_PROPOSAL_TOO_LARGE',
    })
  })

  it('if its transaction is already in the ledger', async () => {
    const nonce = Buffer.from('nonce')
    const known = new Set([transactionId(nonce, identityBytes('Org1MSP'))])
    const peer = await peerWith({ known })
    await expect(peer.invoke({ args: ['get', 'a'], nonce })).rejects.toMatchObject({ code: 'ENDORSER_DUPLICATE_TRANSACTION' })
  })

  it("by the channel's ACL for proposals, which replaces Writers", async () => {
    const peer = await peerWith({ config: fakeConfig(['Org1MSP'], { 'peer/Propose': '/Channel/Application/Nobody' }) })
    await expect(peer.invoke({ args: ['get', 'a'] })).rejects.toMatchObject({ code: 'ENDORSER_ACCESS_DENIED' })
  })

  it('at the concurrency limit, and accepted again later', async () => {
    const peer = await peerWith({ maxConcurrent: 1 })
    const hanging = expect(peer.invoke({ args: ['hangs'] })).rejects.toMatchObject({ code: 'CHAINCODE_TIMEOUT' })
    await expect(peer.invoke({ args: ['get', 'a'] })).rejects.toMatchObject({ code: 'ENDORSER_OVERLOADED', duty: 'retry' })
    await new Promise(setImmediate)
    peer.clock.advance(30_000)
    await hanging
    expect((await peer.invoke({ args: ['get', 'a'] })).endorsement).toBeDefined()
  })

  it('if a contract could read another certificate from its creator', async () => {
    const creator = identityBytes('Org1MSP', 'x-----BEGIN CERTIFICATE-----')
    await expect((await peerWith()).invoke({ args: ['get', 'a'], creator })).rejects.toMatchObject({
      code: 'ENDORSER_BAD_PROPOSAL',
    })
  })

  it('that has waited too long for its turn to run', async () => {
    const peer = await peerWith({ maxSimulations: 1 })
    const codes = ['hangs', 'hangs', 'get'].map((name) => peer.invoke({ args: [name, 'a'] }).catch(({ code }) => code))
    for (const code of codes.slice(0, 2)) {
      await new Promise(setImmediate)
      peer.clock.advance(30_000)
      expect(await code).toBe('CHAINCODE_TIMEOUT')
    }
    expect(await codes[2]).toBe('ENDORSER_OVERLOADED')
    expect((await peer.invoke({ args: ['get', 'a'] })).endorsement).toBeDefined()
  })

  it('by a stopping peer, while it waits for its turn', async () => {
    const peer = await peerWith({ maxSimulations: 1 })
    const codes = ['hangs', 'get', 'get'].map((name) => peer.invoke({ args: [name, 'a'] }).catch(({ code }) => code))
    await new Promise(setImmediate)
    await peer.endorser.stop()
    expect(await Promise.all(codes)).toEqual(Array(3).fill('ENDORSER_STOPPED'))
  })

  it('by a stopping peer, which does not wait for a hanging chaincode', async () => {
    const peer = await peerWith()
    const refused = expect(peer.invoke({ args: ['hangs'] })).rejects.toMatchObject({ code: 'ENDORSER_STOPPED', duty: 'retry' })
    await Promise.all([peer.endorser.stop(), peer.endorser.stop()])
    await refused
    await expect(peer.invoke({ args: ['get', 'a'] })).rejects.toMatchObject({ code: 'ENDORSER_STOPPED' })
  })
})

it('runs only a few proposals at a time that read a whole block', async () => {
  const held: (() => void)[] = []
  const invoke = () => new Promise<ReturnType<typeof success>>((resolve) => held.push(() => resolve(success())))
  const peer = await peerWith({ systemChaincodes: [{ name: 'blocks', simulates: false, isBulkRead: () => true, invoke }] })
  const calls = Array.from({ length: MAX_CONCURRENT_BULK_READS + 1 }, () => peer.invoke({ chaincode: 'blocks' }))
  await new Promise(setImmediate)
  expect(held).toHaveLength(MAX_CONCURRENT_BULK_READS)
  held.shift()!()
  await expect.poll(() => held.length).toBe(MAX_CONCURRENT_BULK_READS)
  for (const release of held) release()
  await Promise.all(calls)
})

describe('an endorsement', () => {
  it('signs proposal hash, results, event, response and chaincode version, followed by the endorser', async () => {
    const peer = await peerWith()
    const response = await peer.invoke({ args: ['event', 'happened'] })
    const { endorser, signature } = response.endorsement!
    expect(signature).toEqual(fakeSignature(Buffer.concat([response.payload, endorser]), identityBytes('Org1MSP', 'peer0')))
    const action = actionOf(response)
    expect(action.chaincodeId).toMatchObject({ name: 'cc', version: '1.0' })
    expect(ChaincodeEvent.decode(action.events)).toMatchObject({ chaincodeId: 'cc', eventName: 'happened' })
    expect(action.response).toMatchObject({ status: 200 })
  })

  it('excludes transient data from the proposal hash', async () => {
    const peer = await peerWith()
    const parts = { args: ['get', 'a'], nonce: Buffer.from('same') }
    const hashes = await Promise.all(
      [{}, { transient: { secret: Buffer.from('1') } }].map(async (more) => {
        return Buffer.from(
          ProposalResponsePayload.decode((await peer.invoke({ ...parts, ...more })).payload).proposalHash,
        ).toString('hex')
      }),
    )
    expect(hashes[0]).toBe(hashes[1])
  })

  it('reads the definition of the chaincode into the read set', async () => {
    const response = await (await peerWith()).invoke({ args: ['put', 'a', '1'] })
    expect(rwsetOf(response)._lifecycle?.reads).toEqual([
      { key: 'namespaces/fields/cc/Sequence', version: { blockNum: 1, txNum: 0 } },
    ])
  })

  it("is also given for a CONFIG proposal, with which Fabric's clients join channels", async () => {
    const response = await (await peerWith()).invoke({ type: HeaderType.CONFIG, args: ['put', 'a', '1'] })
    expect(response.endorsement).toBeDefined()
    expect(actionOf(response).response).toMatchObject({ status: 200 })
  })

  it('is the same, byte for byte, from another organization with the same state', async () => {
    const proposal = signedProposal({ args: ['put', 'a', '1'] })
    const payloads = await Promise.all(
      ['Org1MSP', 'Org2MSP'].map(async (mspId) => (await (await peerWith({ mspId })).endorser.processProposal(proposal)).payload),
    )
    expect(payloads[0]).toEqual(payloads[1])
  })

  it('runs under the new definition once it is committed', async () => {
    const peer = await peerWith()
    expect(actionOf(await peer.invoke({ args: ['get', 'a'] })).chaincodeId?.version).toBe('1.0')
    await peer.define(
      'cc',
      object(() => 'new code'),
      { version: '2.0' },
    )
    const response = await peer.invoke({ args: ['get', 'a'] })
    expect([actionOf(response).chaincodeId?.version, text(response.response?.payload)]).toEqual(['2.0', 'new code'])
  })

  it('is not created for an evaluation', async () => {
    const peer = await peerWith()
    peer.put('cc', { a: '1' })
    const response = await peer.endorser.processProposal(signedProposal({ args: ['get', 'a'] }), { evaluate: true })
    expect(text(response.response?.payload)).toBe('1')
    expect([response.endorsement, response.payload.length]).toEqual([undefined, 0])
  })

  it('accepts a proposal that was parsed once for all peers of the process', async () => {
    const parsed = parseProposal(signedProposal({ args: ['put', 'a', '1'] }))
    expect((await (await peerWith()).endorser.processProposal(parsed)).endorsement).toBeDefined()
  })
})

describe('the response of a chaincode', () => {
  it.each([
    [200, true],
    [399, true],
    [400, false],
    [499, false],
    [500, false],
  ])('with status %i is endorsed: %s', async (status, endorsed) => {
    const peer = testPeer()
    await peer.define('cc', object(responder))
    const response = await peer.invoke({ args: [String(status), 'm'] })
    expect(response.response).toMatchObject({ status, message: 'm' })
    expect(response.endorsement !== undefined).toBe(endorsed)
  })

  it('has status 500 if the chaincode throws', async () => {
    expect((await (await peerWith()).invoke({ args: ['throws'] })).response).toMatchObject({ status: 500, message: 'no' })
  })

  it.each<[string, unknown]>([
    ['a number', 42],
    ['an object without a status', { answer: 42 }],
    ['a status that is not a number', { status: 'OK' }],
    ['a payload that is not bytes', { status: 200, payload: 42 }],
    ['a function', () => () => {}],
  ])('is a typed error if it is %s', async (_name, value) => {
    const peer = testPeer()
    await peer.define(
      'cc',
      object(() => (typeof value === 'function' ? value() : value)),
    )
    await expect(peer.invoke({})).rejects.toMatchObject({ code: 'CHAINCODE_BAD_RESPONSE' })
  })

  it('is a typed error if the runtime violates its contract', async () => {
    const answers = [
      undefined,
      { status: 200 },
      { status: 200, message: '', payload: 'text' },
      { status: 0.5, message: '', payload: Buffer.alloc(0) },
    ]
    for (const answer of answers) {
      const instance = { invoke: () => answer as never, close: async () => {} }
      const peer = testPeer({ runtime: { load: async () => instance } })
      await peer.define('cc', object(undefined))
      await expect(peer.invoke({})).rejects.toMatchObject({ code: 'CHAINCODE_BAD_RESPONSE' })
    }
  })

  it('is a typed error if it exceeds the size limit', async () => {
    const peer = testPeer()
    await peer.define(
      'cc',
      object(() => Buffer.alloc(defaultSimulationLimits.maxResponseBytes + 1)),
    )
    await expect(peer.invoke({})).rejects.toMatchObject({ code: 'CHAINCODE_RESPONSE_TOO_LARGE' })
  })

  it('is a typed error after the timeout, and later calls of the code have no effect', async () => {
    let stub: ChaincodeStub | undefined
    const peer = testPeer({ timeLimit: 5_000 })
    await peer.define(
      'cc',
      object((given: ChaincodeStub) => {
        stub = given
        return new Promise(() => {})
      }),
    )
    const running = expect(peer.invoke({})).rejects.toMatchObject({ code: 'CHAINCODE_TIMEOUT', data: { timeLimit: 5_000 } })
    await new Promise(setImmediate)
    peer.clock.advance(5_000)
    await running
    await expect(stub!.putState('a', '1')).rejects.toMatchObject({ code: 'CHAINCODE_INVOCATION_ENDED' })
  })

  it('ends the invocation, so that the stub rejects further calls', async () => {
    let stub: ChaincodeStub | undefined
    const peer = testPeer()
    await peer.define(
      'cc',
      object((given: ChaincodeStub) => {
        stub = given
      }),
    )
    await peer.invoke({})
    await expect(stub!.getState('a')).rejects.toMatchObject({ code: 'CHAINCODE_INVOCATION_ENDED' })
  })
})

describe('a definition', () => {
  it("does not run until the peer's organization approves it", async () => {
    const peer = testPeer()
    await peer.define('cc', object(basic), { approve: false })
    await expect(peer.invoke({ args: ['get', 'a'] })).rejects.toMatchObject({
      code: 'CHAINCODE_NOT_APPROVED',
      message:
        "make sure the chaincode cc has been successfully defined on channel ch and try again: chaincode definition for 'cc' at " +
        "sequence 1 on channel 'ch' has not yet been approved by this org",
    })
  })

  it('does not run if its code is not installed', async () => {
    const peer = testPeer()
    await peer.define('cc', undefined)
    await expect(peer.invoke({})).rejects.toMatchObject({
      code: 'CHAINCODE_NOT_INSTALLED',
      message:
        'make sure the chaincode cc has been successfully defined on channel ch and try again: ' +
        "chaincode definition for 'cc' exists, but chaincode is not installed",
    })
  })

  it('that requires initialization must run as init first, and exactly once', async () => {
    const peer = testPeer()
    await peer.define('cc', object({ init: () => 'init', invoke: () => 'invoke' }), { initRequired: true })
    await expect(peer.invoke({})).rejects.toMatchObject({ code: 'CHAINCODE_NOT_INITIALIZED' })
    const response = await peer.invoke({ isInit: true })
    expect(text(response.response?.payload)).toBe('init')
    const key = '\u0000\u{10ffff}initialized'
    expect(rwsetOf(response).cc).toMatchObject({ reads: [{ key }], writes: [{ key }] })
    peer.put('cc', { [key]: '1.0' })
    expect(text((await peer.invoke({})).response?.payload)).toBe('invoke')
    await expect(peer.invoke({ isInit: true })).rejects.toMatchObject({ code: 'CHAINCODE_INIT_REFUSED' })
  })
})

describe('a chaincode that calls another', () => {
  it('shares one simulation on the same channel, and only the outer event counts', async () => {
    const peer = await peerWith()
    await peer.define('other', object(basic))
    const response = await peer.invoke({ args: ['calls', 'other', 'put', 'a', '1'] })
    expect(rwsetOf(response).other?.writes).toMatchObject([{ key: 'a' }])
    expect(rwsetOf(response)._lifecycle?.reads.map(({ key }) => key)).toEqual([
      'namespaces/fields/cc/Sequence',
      'namespaces/fields/other/Sequence',
    ])
    const inner = await peer.invoke({ args: ['calls', 'other', 'event', 'inner'] })
    expect(ChaincodeEvent.decode(actionOf(inner).events).eventName).toBe('outer')
  })

  it('may also name its version and channel, as in Fabric', async () => {
    const peer = await peerWith()
    await peer.define('other', object(basic))
    for (const name of ['other:1.0', 'other/ch', 'other:1.0/ch']) {
      expect(rwsetOf(await peer.invoke({ args: ['calls', name, 'put', 'a', '1'] })).other?.writes).toMatchObject([{ key: 'a' }])
    }
  })

  it("receives the callee's error response", async () => {
    const peer = await peerWith()
    await peer.define('other', object(basic))
    expect(text((await peer.invoke({ args: ['calls', 'other', 'throws'] })).response?.payload)).toBe('500 ')
  })

  it('is rejected beyond the depth limit', async () => {
    const peer = await peerWith()
    const counting = async (stub: ChaincodeStub) => {
      try {
        return String(1 + Number((await stub.invokeChaincode('cc', [])).payload))
      } catch (error) {
        return (error as { code: string }).code === 'CHAINCODE_CALLS_TOO_DEEP' ? '1' : 'another error'
      }
    }
    await peer.define('cc', object(counting))
    expect(text((await peer.invoke({})).response?.payload)).toBe(String(defaultSimulationLimits.maxCallDepth))
  })

  it.each([
    ['in turn', 101],
    // Calls that were counted but have not started when the limit is reached do not run.
    ['at once', 75],
  ])(
    'fails the transaction beyond the call limit, since two calls at each level would be billions: %s',
    async (how, expected) => {
      const peer = await peerWith({ limits: { ...defaultSimulationLimits, maxCalls: 100 } })
      let runs = 0
      const multiplying = async (stub: ChaincodeStub) => {
        runs++
        const first = Promise.allSettled([stub.invokeChaincode('cc', [])])
        if (how === 'in turn') await first
        await Promise.allSettled([first, stub.invokeChaincode('cc', [])])
      }
      await peer.define('cc', object(multiplying))
      await expect(peer.invoke({})).rejects.toMatchObject({ code: 'CHAINCODE_TOO_MANY_CALLS' })
      expect(runs).toBe(expected)
    },
  )

  it('reads on another channel, and its writes there are discarded', async () => {
    const elsewhere = await peerWith()
    elsewhere.put('cc', { a: 'far away' })
    const other: EndorserChannel = {
      name: 'other',
      config: fakeConfig(['Org1MSP', 'Org2MSP']),
      view: () => elsewhere.state.snapshot(),
      hasTransaction: () => false,
      chaincode: () => undefined,
      distribute: async () => {},
    }
    const withCode = {
      ...other,
      chaincode: () => ({ invoke: () => ({ status: 200, message: '', payload: Buffer.from('far') }), close: async () => {} }),
    }
    const peer = await peerWith({ otherChannels: [withCode] })
    const response = await peer.invoke({ args: ['callsOn', 'other', 'cc', 'put', 'a', '1'] })
    expect(text(response.response?.payload)).toBe('far')
    expect(Object.keys(rwsetOf(response))).toEqual(['_lifecycle'])

    // The other channel's chaincode handles the failure of its store, which must still fail the proposal.
    const expired = new StateError('STATE_SNAPSHOT_EXPIRED', 'expired')
    const failing: EndorserChannel = {
      ...other,
      view() {
        const snapshot = elsewhere.state.snapshot()
        return wrapPort<StateSnapshot>(snapshot, {
          get: (namespace, key) => (key === 'a' ? Promise.reject(expired) : snapshot.get(namespace, key)),
        })
      },
      chaincode: () => ({
        async invoke(_invocation, ledger) {
          await Promise.allSettled([ledger.getState('a')])
          return { status: 200, message: '', payload: Buffer.from('absent') }
        },
        close: async () => {},
      }),
    }
    const caller = await peerWith({ otherChannels: [failing] })
    await expect(caller.invoke({ args: ['callsOn', 'other', 'cc', 'put', 'a', '1'] })).rejects.toBe(expired)
  })

  it("must satisfy the channel's ACL for chaincode-to-chaincode calls", async () => {
    const peer = await peerWith({
      config: fakeConfig(['Org1MSP'], { 'peer/ChaincodeToChaincode': '/Channel/Application/Nobody' }),
    })
    await peer.define('other', object(basic))
    const { response } = await peer.invoke({ args: ['calls', 'other', 'get', 'a'] })
    expect(response).toMatchObject({ status: 500, message: expect.stringContaining('peer/ChaincodeToChaincode') })
  })
})

it('returns history newest first and in batches, and only if the peer stores it', async () => {
  async function* history(_namespace: string, key: string) {
    for (let i = 250; i > 0; i--) {
      yield { txId: `tx${i}`, value: Buffer.from(key), timestamp: { seconds: i, nanos: 0 }, isDelete: false }
    }
  }
  const reader = async (stub: ChaincodeStub) => {
    const found: string[] = []
    for await (const { txId } of stub.getHistoryForKey('a')) found.push(txId)
    return `${found.length} ${found[0]} ${found.at(-1)}`
  }
  const peer = testPeer({ history })
  await peer.define('cc', object(reader))
  expect(text((await peer.invoke({})).response?.payload)).toBe('250 tx250 tx1')
  const without = testPeer()
  await without.define('cc', object(reader))
  expect((await without.invoke({})).response).toMatchObject({ status: 500, message: expect.stringContaining('history') })
})

it('releases the snapshot of an endorsement on every outcome', async () => {
  let open = 0
  const peer = await peerWith()
  const original = peer.state.snapshot.bind(peer.state)
  peer.state.snapshot = () => {
    const snapshot = original()
    open++
    const release = snapshot.release.bind(snapshot)
    snapshot.release = () => {
      open--
      release()
    }
    return snapshot
  }
  await peer.invoke({ args: ['get', 'a'] })
  await peer.invoke({ args: ['throws'] })
  await peer.invoke({ chaincode: 'none' }).catch(() => {})
  const hanging = peer.invoke({ args: ['hangs'] }).catch(() => {})
  await new Promise(setImmediate)
  expect(open).toBe(1)
  peer.clock.advance(30_000)
  await hanging
  expect(open).toBe(0)
})

it('counts proposals by outcome, labeled only with chaincodes that responded', async () => {
  const metrics = new MemoryMetrics()
  const peer = await peerWith({ metrics })
  await peer.invoke({ args: ['put', 'a', '1'] })
  await peer.endorser.processProposal(signedProposal({ args: ['get', 'a'] }), { evaluate: true })
  await peer.invoke({ args: ['throws'] })
  await peer.invoke({ chaincode: 'none' }).catch(() => {})
  const answered = { channel: 'ch', chaincode: 'cc' }
  for (const answer of ['endorsed', 'evaluated', 'refused'])
    expect(metrics.value('heddle_endorser_proposals_total', { ...answered, answer })).toBe(1)
  expect(metrics.observed('heddle_endorser_seconds', answered)).toHaveLength(3)
  expect(metrics.value('heddle_endorser_failed_total', { channel: 'ch', code: 'CHAINCODE_NOT_DEFINED' })).toBe(1)
})

it('reads a definition once, even if the organization approved a package that the peer does not know', async () => {
  const peer = await peerWith()
  let reads = 0
  const { view } = peer.channel
  Object.assign(peer.channel, {
    view: async () => {
      const taken = await view()
      const get: typeof taken.get = (namespace, key) => {
        reads++
        return taken.get(namespace, key)
      }
      return {
        height: taken.height,
        get,
        getMany: taken.getMany.bind(taken),
        range: taken.range.bind(taken),
        release: () => taken.release(),
      }
    },
  })
  await peer.invoke({ args: ['get', 'a'] })
  const first = reads
  await peer.invoke({ args: ['get', 'a'] })
  expect([first > 10, reads - first]).toEqual([true, 4])
})
