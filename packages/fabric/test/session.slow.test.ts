import { once } from 'node:events'
import { connect as connectHttp2 } from 'node:http2'
import {
  CommitStatusRequest,
  decoded,
  Envelope,
  EvaluateRequest,
  type Input,
  ProposedTransaction,
  SignedCommitStatusRequest,
} from '@heddle/api/model'
import { connect } from '@heddle/client'
import {
  IdentityProof,
  MAX_BATCH_BYTES,
  PROVE_IDENTITY,
  proofMessage,
  RequestBatch,
  type RequestRecord,
  ResponseBatch,
  type ResponseRecord,
  SESSION,
  Status,
} from '@heddle/client/protocol'
import { type ServerLimits, serveFabric } from '@heddle/fabric'
import { createNetwork, defineChaincode, manualClock } from '@heddle/sdk'
import fc from 'fast-check'
import { describe, expect, it, vi } from 'vitest'
import { FrameReader, frame } from '../src/grpc/frame-reader.ts'
import { LONG_TIMEOUTS, records, text, twoPeers } from './two-peers.fixture.ts'

const withoutHeartbeats = (calls: readonly string[]) => calls.filter((method) => method !== 'Identify')

describe('connect()', () => {
  it('carries all calls on one stream, and signs one proof instead of each status request', async () => {
    await using peers = await twoPeers()
    const sign = vi.fn((message: Uint8Array) => peers.identity.signer!.sign(message))
    const { contract } = await peers.open({ identity: { ...peers.identity, signer: { sign } } })
    // On a slow machine, the first calls do not wait for the session.
    await contract.evaluate('get', 'a')
    await expect.poll(() => peers.first.answered).toContain('Session')
    // Nor do the first status requests wait for the proof.
    const signaturesOfSubmit = async (): Promise<number> => {
      const before = sign.mock.calls.length
      await contract.submit('put', 'a', '0')
      return sign.mock.calls.length - before
    }
    await expect.poll(signaturesOfSubmit, { timeout: 60_000 }).toBe(2)
    const calls = withoutHeartbeats(peers.first.calls)
    sign.mockClear()
    await Promise.all(Array.from({ length: 30 }, (_, i) => contract.submit('put', `key${i}`, '1')))
    await (await contract.submitAsync('put', 'a', '1')).getStatus()
    expect(sign).toHaveBeenCalledTimes(2 * 31)
    await contract.submit('put', 'a', '2')
    // The status was pushed: the last request was the submission.
    const [last] = RequestBatch.decode(peers.first.requests.get('Session')!.subarray(5)).records
    expect(last!.call!.path).toMatch(/Submit|Identify/)
    expect(withoutHeartbeats(peers.first.calls)).toEqual(calls)
  })

  it('does not let one signature that hangs hold up the other calls', async () => {
    await using peers = await twoPeers()
    const sign = (message: Uint8Array) => (message[0] === 0 ? new Promise<never>(() => {}) : peers.identity.signer!.sign(message))
    const timeouts = { ...LONG_TIMEOUTS, commitStatus: 30_000 }
    const { contract } = await peers.open({ identity: { ...peers.identity, signer: { sign } }, timeouts })
    await Promise.all(['a', 'b', 'c'].map((key) => contract.submit('put', key)))
  })

  it('makes an ordinary call for a large request, and gets a large response in the session', async () => {
    await using peers = await twoPeers()
    const { contract } = await peers.open()
    await contract.submit('put', 'large', 'x'.repeat(3_000_000))
    expect(peers.first.calls).toEqual(expect.arrayContaining(['Endorse', 'Submit']))
    expect(await contract.evaluate('get', 'large')).toHaveLength(3_000_000)
    expect(peers.first.calls).not.toContain('Evaluate')
  })

  it('makes ordinary calls behind a proxy that cannot stream', async () => {
    await using peers = await twoPeers()
    peers.first.buffers = true
    const { contract } = await peers.open()
    await contract.submit('put', 'a', '1')
    expect(withoutHeartbeats(peers.first.calls)).toEqual(['Session', 'Endorse', 'Submit', 'CommitStatus'])
  })

  it.each(['resets', 'stalls'])('loses no call behind a proxy that %s a stream at a size limit', async (fault) => {
    await using peers = await twoPeers()
    peers.first.maxBodyBytes = 100_000
    peers.first.stallsAtLimit = fault === 'stalls'
    const { contract } = await peers.open({}, peers.first.endpoint)
    const submitAll = async (client: number) => {
      for (let i = 0; i < 10; i++) await contract.submit('put', `${client} ${i}`, '1')
    }
    await Promise.all(Array.from({ length: 10 }, (_, client) => submitAll(client)))
    expect(peers.first.calls).toContain('Submit')
  })
})

const held: (() => void)[] = []
const slow = defineChaincode({ wait: () => new Promise<void>((resolve) => held.push(resolve)) })

/** Starts a peer, for clients that speak the protocol by hand. */
async function onePeer(limits: Partial<ServerLimits> = {}) {
  const stack = new AsyncDisposableStack()
  const clock = manualClock(Date.now())
  const network = stack.use(
    await createNetwork({
      organizations: ['Org1'],
      channels: { main: {}, other: {} },
      chaincodes: { records: { chaincode: records }, slow: { chaincode: slow } },
      clock,
      log: { level: 'silent' },
    }),
  )
  const services = stack.use(await serveFabric(network, { limits: { grace: 50, ...limits } }))
  const address = services.address('peer0.org1')!
  const http2 = connectHttp2(`http://${address}`).on('error', () => {})
  stack.defer(() => {
    http2.destroy()
    for (const release of held.splice(0)) release()
  })
  const user = network.organization('Org1').identity('client')
  const channel = network.gateway(user).channel('main')

  async function openSession() {
    const stream = http2
      .request({ ':method': 'POST', ':path': SESSION, 'content-type': 'application/grpc' })
      .on('error', () => {})
    const responses: ResponseRecord[] = []
    const greeting = Promise.withResolvers<Uint8Array>()
    const reader = new FrameReader(1 << 30)
    stream.on('data', (chunk: Buffer) =>
      reader.push(chunk, (message) => {
        const batch = ResponseBatch.decode(message)
        greeting.resolve(batch.nonce)
        responses.push(...batch.records)
      }),
    )
    const ended = new Promise((resolve) => stream.on('trailers', (trailers) => resolve(Number(trailers['grpc-status']))))
    const send = (...all: Input<RequestRecord>[]) => stream.write(frame(RequestBatch.encode({ records: all })))
    const responseTo = async (id: number) => {
      await expect.poll(() => responses.some((each) => each.id === id && !each.hasMore), { interval: 2 }).toBe(true)
      return responses.findLast((each) => each.id === id)!
    }
    let lastId = 1000
    const statusOf = async (call: Input<RequestRecord>['call']) => {
      send({ id: ++lastId, call })
      return (await responseTo(lastId)).status
    }
    send()
    return { stream, nonce: await greeting.promise, responses, ended, send, responseTo, statusOf }
  }

  async function evaluation(chaincode: string, name: string, ...args: string[]) {
    const { proposalBytes } = ProposedTransaction.decode(
      channel
        .contract(chaincode)
        .newProposal(name, ...args)
        .getBytes(),
    ).proposal!
    const proposedTransaction = { proposalBytes, signature: await user.signer!.sign(proposalBytes) }
    return { path: '/gateway.Gateway/Evaluate', request: EvaluateRequest.encode({ channelId: 'main', proposedTransaction }) }
  }

  return { network, clock, address, user, channel, openSession, evaluation, [Symbol.asyncDispose]: () => stack.disposeAsync() }
}

describe('a proof of identity', () => {
  async function committed() {
    const peer = await onePeer()
    const { transactionId } = await (await peer.channel.contract('records').submitAsync('put', 'a')).getStatus()
    const { identity, signer } = peer.user
    const status = (channelId = 'main') => ({
      path: '/gateway.Gateway/CommitStatus',
      request: SignedCommitStatusRequest.encode({ request: CommitStatusRequest.encode({ channelId, transactionId, identity }) }),
    })
    const proof = async (nonce: Uint8Array, channel = 'main', signedFor = channel) => ({
      path: PROVE_IDENTITY,
      request: IdentityProof.encode({
        channel,
        identity,
        signature: await signer!.sign(proofMessage(nonce, signedFor, identity)),
      }),
    })
    return { ...peer, status, proof }
  }

  it('counts for one channel in one session', async () => {
    await using peer = await committed()
    const [own, another] = [await peer.openSession(), await peer.openSession()]
    expect(await own.statusOf(peer.status())).toBe(Status.PERMISSION_DENIED)
    expect(await own.statusOf(await peer.proof(own.nonce))).toBe(Status.OK)
    expect(await own.statusOf(peer.status())).toBe(Status.OK)
    expect(await own.statusOf(peer.status('other'))).toBe(Status.PERMISSION_DENIED)
    expect(await own.statusOf(await peer.proof(own.nonce, 'other', 'main'))).toBe(Status.PERMISSION_DENIED)
    expect(await another.statusOf(await peer.proof(own.nonce))).toBe(Status.PERMISSION_DENIED)
    expect(await another.statusOf(peer.status())).toBe(Status.PERMISSION_DENIED)
  })

  it.each(['expires', 'is revoked'])(
    'stops counting when its certificate %s, with the error of a signed request',
    async (event) => {
      await using peer = await committed()
      const options = { identity: peer.user, channel: 'main', timeouts: LONG_TIMEOUTS }
      using proven = await connect({ address: peer.address, tls: false }, options)
      using signed = await connect({ address: peer.address, tls: false }, { ...options, session: false })
      const commit = await (await proven.contract('records').newProposal('put', 'b').endorse()).submit()
      await commit.getStatus()
      const session = await peer.openSession()
      expect(await session.statusOf(await peer.proof(session.nonce))).toBe(Status.OK)
      if (event === 'expires') peer.clock.advance(20 * 365 * 86_400_000)
      else await peer.network.channel('main').revoke('Org1', 'client')
      expect(await session.statusOf(peer.status())).toBe(Status.PERMISSION_DENIED)
      const { code, message } = await signed
        .newCommit(commit.getBytes())
        .getStatus()
        .catch((error) => error)
      expect(code).toBe('COMMIT_STATUS_REFUSED')
      await expect(commit.getStatus()).rejects.toMatchObject({ code, message })
    },
  )

  it('is a message of fixed length that is no protobuf message, whatever the nonce', () => {
    const { length } = proofMessage(new Uint8Array(0), '', new Uint8Array(0))
    fc.assert(
      fc.property(fc.uint8Array(), fc.string(), fc.uint8Array(), (nonce, channel, identity) => {
        const message = proofMessage(nonce, channel, identity)
        return message.length === length && decoded(() => Envelope.decode(message)) === undefined
      }),
    )
  })
})

describe('a session', () => {
  it('answers small calls while one is slow and another has a large response', async () => {
    await using peer = await onePeer()
    const session = await peer.openSession()
    const small = await peer.evaluation('records', 'get', 'a')
    session.send(
      { id: 1, call: await peer.evaluation('slow', 'wait') },
      { id: 2, call: await peer.evaluation('records', 'blob', '40000000') },
    )
    await once(session.stream, 'data')
    // A handler could have to wait for the caller's turn, because the large response has used up its quota.
    session.send({ id: 3, call: { path: 'refused at once' } })
    await session.responseTo(2)
    const ids = session.responses.map(({ id }) => id)
    expect(ids.indexOf(3)).toBeGreaterThan(0)
    expect(ids.indexOf(3)).toBeLessThan(ids.length / 2)
    expect(await session.statusOf(small)).toBe(Status.OK)
    expect(session.responses.map(({ id }) => id)).not.toContain(1)
  })

  it('starts a follow-up only after a success', async () => {
    await using peer = await onePeer()
    const session = await peer.openSession()
    const [get, refuse] = [await peer.evaluation('records', 'get', 'a'), await peer.evaluation('records', 'refuse')]
    const followUp = { path: '/gateway.Gateway/CommitStatus' }
    session.send({ id: 1, call: refuse, followUp }, { id: 2, call: get, followUp })
    session.stream.end()
    expect(await session.ended).toBe(Status.OK)
    const statuses = (id: number) => session.responses.filter((each) => each.id === id).map(({ status }) => status)
    expect([statuses(1), statuses(2)]).toEqual([[Status.UNKNOWN], [Status.OK, Status.INVALID_ARGUMENT]])
  })

  it('fails only the call whose request is malformed, too large or for another service', async () => {
    await using peer = await onePeer({ messageBytes: 10_000 })
    const session = await peer.openSession()
    const good = await peer.evaluation('records', 'get', 'a')
    for (const path of [good.path, PROVE_IDENTITY, '/gateway.Gateway/CommitStatus'])
      expect(await session.statusOf({ path, request: Uint8Array.of(255) })).toBe(Status.INVALID_ARGUMENT)
    expect(await session.statusOf({ ...good, request: new Uint8Array(10_001) })).toBe(Status.RESOURCE_EXHAUSTED)
    for (const path of ['/protos.Endorser/ProcessProposal', SESSION, 'constructor', '\uD83D\uDE00'.repeat(200).replace(/^/, 'x')])
      expect(await session.statusOf({ ...good, path })).toBe(Status.UNIMPLEMENTED)
    expect(await session.statusOf(good)).toBe(Status.OK)
  })

  it('is closed for a breach of the protocol, and no other is', async () => {
    await using peer = await onePeer({ streamsPerConnection: 20 })
    const bystander = await peer.openSession()
    const call = await peer.evaluation('slow', 'wait')
    const batch = (...all: Input<RequestRecord>[]) => frame(RequestBatch.encode({ records: all }))
    for (const [bytes, status] of [
      [frame(Uint8Array.of(255)), Status.INVALID_ARGUMENT],
      [frame(new Uint8Array(MAX_BATCH_BYTES + 1)), Status.RESOURCE_EXHAUSTED],
      [batch(...Array(257).fill({})), Status.INVALID_ARGUMENT],
      [batch({ id: 1, call }, { id: 1, call }), Status.INVALID_ARGUMENT],
      [batch(...Array.from({ length: 21 }, (_, id) => ({ id, call }))), Status.INVALID_ARGUMENT],
      [batch({ id: 1, call, followUp: { request: new Uint8Array(2000) } }), Status.INVALID_ARGUMENT],
    ] as const) {
      const session = await peer.openSession()
      session.stream.write(bytes)
      expect(await session.ended).toBe(status)
    }
    expect(await bystander.statusOf(await peer.evaluation('records', 'get', 'a'))).toBe(Status.OK)
  })

  it('stops reading from a client that does not read its responses, and then disconnects it', async () => {
    await using peer = await onePeer({ request: 1000 })
    const { stream } = await peer.openSession()
    stream.pause()
    const batch = frame(RequestBatch.encode({ records: Array(200).fill({ call: { path: 'x'.repeat(200) } }) }))
    const closed = new Promise((resolve) => stream.on('aborted', resolve))
    let sentBytes = 0
    for (; !stream.closed; sentBytes += batch.length)
      if (!stream.write(batch)) await Promise.race([new Promise((resolve) => stream.once('drain', resolve)), closed])
    expect(sentBytes).toBeLessThan(4_000_000)
    using gateway = await connect({ address: peer.address, tls: false }, { identity: peer.user, channel: 'main' })
    expect(text(await gateway.contract('records').evaluate('get', 'a'))).toBe('')
  })
})
