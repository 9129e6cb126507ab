import { randomBytes } from 'node:crypto'
import { connect as connectTcp, type Socket } from 'node:net'
import * as grpc from '@grpc/grpc-js'
import { ChaincodeProposalPayload, ChannelHeader, Proposal } from '@heddle/api/model'
import { type FabricServices, serveFabric } from '@heddle/fabric'
import { createNetwork, defineChaincode, manualClock, type Network } from '@heddle/sdk'
import { common, gateway, orderer, peer } from '@hyperledger/fabric-protos'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { identityOf, memberOf, ProtosClient, type SigningIdentity, signature, signedProposal } from './protos-client.fixture.ts'

const PROCESS_PROPOSAL = '/protos.Endorser/ProcessProposal'
const BROADCAST = '/orderer.AtomicBroadcast/Broadcast'
const MESSAGE_LIMIT = 256 * 1024
const HOUR = 3600 * 1000

const store = defineChaincode({
  async put(stub, key = '', value = '') {
    await stub.putState(key, Buffer.from(value))
  },
  get: (stub, key = '') => stub.getState(key),
})

let network: Network
let services: FabricServices
let late: SigningIdentity
let atPeer: ProtosClient
let atOrderer: ProtosClient
const clients: grpc.Client[] = []

beforeAll(async () => {
  // The clock starts an hour in the past, so that a certificate can have expired by now.
  const clock = manualClock(Date.now() - HOUR)
  network = await createNetwork({
    clock,
    organizations: ['Org1', 'Org2'],
    base: import.meta.url,
    channels: {
      main: { batch: { absoluteMaxBytes: 64 * 1024, preferredMaxBytes: 32 * 1024 } },
      pair: { organizations: ['Org1'] },
    },
    chaincodes: { store: { chaincode: store, endorsement: "OR('Org1MSP.peer')", channels: ['main'] } },
  })
  late = issued(HOUR / 2)
  clock.advance(HOUR)
  services = await serveFabric(network, { limits: { messageBytes: MESSAGE_LIMIT } })
  atPeer = new ProtosClient(services.address('peer0.org1')!)
  atOrderer = new ProtosClient(services.address('orderer0.orderer')!)
})
afterAll(async () => {
  for (const each of [atPeer, atOrderer, ...clients]) each.close()
  await services.stop()
  await network.stop()
})

const member = (organization = 'Org1'): SigningIdentity => memberOf(network, organization)
/** A real member of Org2 that claims to belong to Org1. */
const foreign = (): SigningIdentity => ({ ...member('Org2'), mspId: 'Org1MSP' })
/** A member of Org1 whose certificate has expired. */
const expired = (): SigningIdentity => late
function issued(lifetime: number): SigningIdentity {
  const { authority } = network.organization('Org1')
  const { certificate, privateKey } = authority.issue({ enrollmentId: 'late', role: 'client' }, { lifetime })
  return { mspId: 'Org1MSP', certificate, privateKey: privateKey! }
}
const anonymous = (): SigningIdentity => ({ ...member(), mspId: '', certificate: '' })

interface Stream {
  readonly stream: grpc.ClientDuplexStream<Uint8Array, Uint8Array>
  /** Returns the next message, or undefined at the end of the stream. */
  next(): Promise<Uint8Array | undefined>
}

function open(node: string, path: string): Stream {
  const client = new grpc.Client(services.address(node)!, grpc.credentials.createInsecure())
  clients.push(client)
  const asIs = (bytes: Uint8Array): Buffer => Buffer.from(bytes)
  const stream = client.makeBidiStreamRequest<Uint8Array, Uint8Array>(path, asIs, asIs)
  const messages = stream[Symbol.asyncIterator]() as AsyncIterator<Uint8Array>
  return { stream, next: async () => (await messages.next()).value as Uint8Array | undefined }
}

interface EnvelopeOptions {
  readonly as?: SigningIdentity
  readonly channel?: string
  readonly type?: number
  readonly data?: Uint8Array
  readonly at?: number
  readonly forged?: boolean
}

async function envelope(options: EnvelopeOptions = {}): Promise<Uint8Array> {
  const { as = member(), channel = 'main', type = common.HeaderType.ENDORSER_TRANSACTION, forged = false } = options
  const timestamp = { seconds: Math.floor((options.at ?? Date.now()) / 1000), nanos: 0 }
  const channelHeader = ChannelHeader.encode({ type, channelId: channel, timestamp })
  const signatureHeader = new common.SignatureHeader()
  signatureHeader.setCreator(as.mspId === '' ? new Uint8Array(0) : identityOf(as))
  signatureHeader.setNonce(randomBytes(24))
  const header = new common.Header()
  header.setChannelHeader(channelHeader)
  header.setSignatureHeader(signatureHeader.serializeBinary())
  const payload = new common.Payload()
  payload.setHeader(header)
  payload.setData(options.data ?? Buffer.from('anything'))
  const bytes = payload.serializeBinary()
  const created = new common.Envelope()
  created.setPayload(bytes)
  created.setSignature(await signature(as, forged ? Buffer.from('something else') : bytes))
  return created.serializeBinary()
}

function position(number: number): orderer.SeekPosition {
  const specified = new orderer.SeekSpecified()
  specified.setNumber(number)
  const created = new orderer.SeekPosition()
  created.setSpecified(specified)
  return created
}

function seekInfo(start = 0, stop = 0): Uint8Array {
  const info = new orderer.SeekInfo()
  info.setStart(position(start))
  info.setStop(position(stop))
  info.setBehavior(orderer.SeekInfo.SeekBehavior.FAIL_IF_NOT_READY)
  return info.serializeBinary()
}

const seek = (options: EnvelopeOptions = {}): Promise<Uint8Array> =>
  envelope({ type: common.HeaderType.DELIVER_SEEK_INFO, data: seekInfo(), ...options })

describe('protos.Endorser', () => {
  const propose = (changes: Partial<Parameters<typeof signedProposal>[0]> = {}) =>
    atPeer.processProposal({ channel: 'main', chaincode: 'store', args: ['put', 'a', '1'], as: member(), ...changes })

  it.each<[string, () => Promise<unknown>, object]>([
    ['malformed bytes', () => atPeer.unary(PROCESS_PROPOSAL, Buffer.from([0xff])), { details: /validating proposal/ }],
    ['an empty message', () => atPeer.unary(PROCESS_PROPOSAL, new Uint8Array(0)), { details: /validating proposal/ }],
    ['a foreign certificate', () => propose({ as: foreign() }), { details: /creator/ }],
    [
      'an organization that is not on the channel',
      () => propose({ channel: 'pair', as: member('Org2') }),
      { details: /Org2MSP|creator/ },
    ],
    ['an expired certificate', () => propose({ as: expired() }), { details: /expired/ }],
    ['no certificate', () => propose({ as: anonymous() }), { details: /validating proposal/ }],
    ['a forged signature', () => propose({ forged: true }), { details: /signature/ }],
  ])('rejects %s with UNKNOWN and an explanation', async (_name, call, { details }: { readonly details?: RegExp }) => {
    await expect(call()).rejects.toMatchObject({ code: grpc.status.UNKNOWN, details: expect.stringMatching(details!) })
  })

  it.each<[string, { channel?: string; chaincode?: string }]>([
    ['channel', { channel: 'nowhere' }],
    ['chaincode', { chaincode: 'nobody' }],
  ])('responds to an unknown %s with status 500 and no endorsement', async (_name, changes) => {
    const response = await propose(changes)
    expect(response.getResponse()?.getStatus()).toBe(500)
    expect(response.getResponse()?.getMessage()).toMatch(/nowhere|nobody/)
    expect(response.hasEndorsement()).toBe(false)
  })

  it('rejects an oversized message with RESOURCE_EXHAUSTED', async () => {
    await expect(atPeer.unary(PROCESS_PROPOSAL, new Uint8Array(MESSAGE_LIMIT + 1))).rejects.toMatchObject({
      code: grpc.status.RESOURCE_EXHAUSTED,
    })
  })

  it('does not endorse a proposal whose transaction is already on the ledger', async () => {
    const proposal = await signedProposal({ channel: 'main', chaincode: 'store', args: ['put', 'twice', '1'], as: member() })
    const bytes = proposal.serializeBinary()
    const { client, endorsed } = await gatewayWith(bytes)
    await client.submit(endorsed)
    await expect(atPeer.unary(PROCESS_PROPOSAL, bytes)).rejects.toMatchObject({
      code: grpc.status.UNKNOWN,
      details: expect.stringMatching(/already in the ledger/),
    })
  })
})

/** Sends a proposal through the gateway's methods, using Fabric's protobuf messages. */
async function gatewayWith(proposal: Uint8Array) {
  const signed = peer.SignedProposal.deserializeBinary(proposal)
  const header = peer.Proposal.deserializeBinary(signed.getProposalBytes_asU8()).getHeader_asU8()
  const { channelId, txId } = read(header)
  const request = new gateway.EndorseRequest()
  request.setTransactionId(txId)
  request.setChannelId(channelId)
  request.setProposedTransaction(signed)
  const answer = await atPeer.unary('/gateway.Gateway/Endorse', request.serializeBinary())
  const prepared = gateway.EndorseResponse.deserializeBinary(answer).getPreparedTransaction()!
  prepared.setSignature(await signature(member(), prepared.getPayload_asU8()))
  const status = async (): Promise<gateway.CommitStatusResponse> => {
    const asked = new gateway.CommitStatusRequest()
    asked.setChannelId(channelId)
    asked.setTransactionId(txId)
    asked.setIdentity(identityOf(member()))
    const bytes = asked.serializeBinary()
    const signedRequest = new gateway.SignedCommitStatusRequest()
    signedRequest.setRequest(bytes)
    signedRequest.setSignature(await signature(member(), bytes))
    const answered = await atPeer.unary('/gateway.Gateway/CommitStatus', signedRequest.serializeBinary())
    return gateway.CommitStatusResponse.deserializeBinary(answered)
  }
  const submit = async (envelopeToSend: common.Envelope): Promise<gateway.CommitStatusResponse> => {
    const asked = new gateway.SubmitRequest()
    asked.setChannelId(channelId)
    asked.setTransactionId(txId)
    asked.setPreparedTransaction(envelopeToSend)
    await atPeer.unary('/gateway.Gateway/Submit', asked.serializeBinary())
    return status()
  }
  return { endorsed: prepared, client: { submit, status } }
}

function read(header: Uint8Array): { channelId: string; txId: string } {
  const channelHeader = common.ChannelHeader.deserializeBinary(common.Header.deserializeBinary(header).getChannelHeader_asU8())
  return { channelId: channelHeader.getChannelId(), txId: channelHeader.getTxId() }
}

describe('gateway.Gateway', () => {
  const UNARY = ['Evaluate', 'Endorse', 'Submit', 'CommitStatus']

  it.each(UNARY)('%s rejects malformed and empty requests with INVALID_ARGUMENT', async (method) => {
    for (const bytes of [Buffer.from([0xff]), new Uint8Array(0), randomBytes(100)])
      await expect(atPeer.unary(`/gateway.Gateway/${method}`, bytes)).rejects.toMatchObject({
        code: grpc.status.INVALID_ARGUMENT,
      })
  })

  it.each(['Evaluate', 'Endorse'])('%s rejects a proposal that lacks any of its parts (CVE-2022-36023)', async (method) => {
    const signed = await signedProposal({ channel: 'main', chaincode: 'store', args: ['get', 'a'], as: member() })
    const { header, payload } = Proposal.decode(signed.getProposalBytes_asU8())
    const withInput = (...input: number[]) => ({
      header,
      payload: ChaincodeProposalPayload.encode({ input: Uint8Array.from(input) }),
    })
    // The last two have no specification, and an empty one.
    for (const proposal of [{}, { payload }, { header }, withInput(0x12, 0), withInput(0x0a, 0)]) {
      const bytes = Proposal.encode(proposal)
      signed.setProposalBytes(bytes)
      signed.setSignature(await signature(member(), bytes))
      // Both requests have the proposal in the same field.
      const request = new gateway.EvaluateRequest()
      request.setProposedTransaction(signed)
      await expect(atPeer.unary(`/gateway.Gateway/${method}`, request.serializeBinary())).rejects.toMatchObject({
        code: expect.toBeOneOf([grpc.status.INVALID_ARGUMENT, grpc.status.FAILED_PRECONDITION, grpc.status.ABORTED]),
      })
    }
    await expect(evaluate(member())).resolves.toBeDefined()
  })

  it.each(UNARY)('%s rejects an oversized message with RESOURCE_EXHAUSTED', async (method) => {
    const call = atPeer.unary(`/gateway.Gateway/${method}`, new Uint8Array(MESSAGE_LIMIT + 1))
    await expect(call).rejects.toMatchObject({ code: grpc.status.RESOURCE_EXHAUSTED })
  })

  it.each([
    ['malformed bytes', () => Buffer.from([0xff])],
    ['an empty message', () => new Uint8Array(0)],
  ])('ChaincodeEvents rejects %s with INVALID_ARGUMENT', async (_name, bytes) => {
    const { stream, next } = open('peer0.org1', '/gateway.Gateway/ChaincodeEvents')
    stream.write(bytes())
    await expect(next()).rejects.toMatchObject({ code: grpc.status.INVALID_ARGUMENT })
  })

  const evaluate = async (as: SigningIdentity, changes: { channel?: string; chaincode?: string; forged?: boolean } = {}) => {
    const signed = await signedProposal({ channel: 'main', chaincode: 'store', args: ['get', 'a'], as, ...changes })
    const request = new gateway.EvaluateRequest()
    request.setProposedTransaction(signed)
    return atPeer.unary('/gateway.Gateway/Evaluate', request.serializeBinary())
  }

  it.each<[string, () => Promise<unknown>, number]>([
    ['an unknown channel', () => evaluate(member(), { channel: 'nowhere' }), grpc.status.UNAVAILABLE],
    ['an unknown chaincode', () => evaluate(member(), { chaincode: 'nobody' }), grpc.status.FAILED_PRECONDITION],
    ['a foreign certificate', () => evaluate(foreign()), grpc.status.FAILED_PRECONDITION],
    ['an expired certificate', () => evaluate(expired()), grpc.status.FAILED_PRECONDITION],
    ['a forged signature', () => evaluate(member(), { forged: true }), grpc.status.FAILED_PRECONDITION],
    ['no certificate', () => evaluate(anonymous()), grpc.status.FAILED_PRECONDITION],
  ])('returns the right status for %s', async (_name, call, code) => {
    await expect(call()).rejects.toMatchObject({ code })
  })

  it.each<[string, () => SigningIdentity]>([
    ['foreign', foreign],
    ['expired', expired],
    ['missing', anonymous],
  ])('denies commit status and events to a %s certificate', async (_name, signer) => {
    const as = signer()
    const identity = as.mspId === '' ? new Uint8Array(0) : identityOf(as)
    const status = new gateway.CommitStatusRequest()
    status.setChannelId('main')
    status.setTransactionId('a')
    status.setIdentity(identity)
    const asked = new gateway.SignedCommitStatusRequest()
    asked.setRequest(status.serializeBinary())
    asked.setSignature(await signature(as, status.serializeBinary()))
    const code = as.mspId === '' ? grpc.status.INVALID_ARGUMENT : grpc.status.PERMISSION_DENIED
    await expect(atPeer.unary('/gateway.Gateway/CommitStatus', asked.serializeBinary())).rejects.toMatchObject({ code })
    const events = new gateway.ChaincodeEventsRequest()
    events.setChannelId('main')
    events.setChaincodeId('store')
    events.setIdentity(identity)
    const follow = new gateway.SignedChaincodeEventsRequest()
    follow.setRequest(events.serializeBinary())
    follow.setSignature(await signature(as, events.serializeBinary()))
    const { stream, next } = open('peer0.org1', '/gateway.Gateway/ChaincodeEvents')
    stream.write(follow.serializeBinary())
    await expect(next()).rejects.toMatchObject({ code })
  })

  it('commits a transaction once if it is submitted twice', async () => {
    const proposal = await signedProposal({ channel: 'main', chaincode: 'store', args: ['put', 'once', '1'], as: member() })
    const { client, endorsed } = await gatewayWith(proposal.serializeBinary())
    const first = await client.submit(endorsed)
    const height = network.orderer('orderer0.orderer').height('main')
    const second = await client.submit(endorsed)
    expect(second.getBlockNumber()).toBe(first.getBlockNumber())
    expect(network.orderer('orderer0.orderer').height('main')).toBe(height)
  })
})

describe('orderer.AtomicBroadcast: Broadcast', () => {
  it.each<[string, () => Promise<Uint8Array> | Uint8Array, number]>([
    ['malformed bytes', () => Buffer.from([0xff]), common.Status.BAD_REQUEST],
    ['an empty message', () => new Uint8Array(0), common.Status.BAD_REQUEST],
    ['an unknown channel', () => envelope({ channel: 'nowhere' }), common.Status.NOT_FOUND],
    ['a foreign certificate', () => envelope({ as: foreign() }), common.Status.FORBIDDEN],
    ['an expired certificate', () => envelope({ as: expired() }), common.Status.FORBIDDEN],
    ['no certificate', () => envelope({ as: anonymous() }), common.Status.FORBIDDEN],
    ['a forged signature', () => envelope({ forged: true }), common.Status.FORBIDDEN],
    [
      'an envelope over the channel’s limit',
      () => envelope({ data: new Uint8Array(65 * 1024) }),
      common.Status.REQUEST_ENTITY_TOO_LARGE,
    ],
  ])('rejects %s with the right status and keeps the stream open', async (_name, bytes, status) => {
    const { stream, next } = open('orderer0.orderer', BROADCAST)
    stream.write(await bytes())
    stream.write(await envelope())
    const answers = [await next(), await next()].map((each) => orderer.BroadcastResponse.deserializeBinary(each!))
    expect(answers.map((each) => each.getStatus())).toEqual([status, common.Status.SUCCESS])
    expect(answers[0]!.getInfo()).not.toBe('')
    stream.end()
    expect(await next()).toBeUndefined()
  })

  it("ends the call with RESOURCE_EXHAUSTED for a message over the server's limit", async () => {
    const { stream, next } = open('orderer0.orderer', BROADCAST)
    stream.write(new Uint8Array(MESSAGE_LIMIT + 1))
    await expect(next()).rejects.toMatchObject({ code: grpc.status.RESOURCE_EXHAUSTED })
  })

  it('leaks nothing when a client sends a thousand envelopes, reads no response and disconnects', async () => {
    const { stream } = open('orderer0.orderer', BROADCAST)
    const bad = Buffer.from([0xff])
    for (let i = 0; i < 1000; i++) stream.write(bad)
    await new Promise<void>((resolve) => stream.once('readable', () => resolve()))
    stream.on('error', () => {})
    stream.cancel()
    const other = open('orderer0.orderer', BROADCAST)
    other.stream.write(await envelope())
    expect(orderer.BroadcastResponse.deserializeBinary((await other.next())!).getStatus()).toBe(common.Status.SUCCESS)
    other.stream.end()
  })
})

describe.each<[string, string, string]>([
  ['orderer.AtomicBroadcast: Deliver', 'orderer0.orderer', '/orderer.AtomicBroadcast/Deliver'],
  ['protos.Deliver: Deliver', 'peer0.org1', '/protos.Deliver/Deliver'],
  ['protos.Deliver: DeliverFiltered', 'peer0.org1', '/protos.Deliver/DeliverFiltered'],
])('%s', (_service, node, path) => {
  const statusOf = (bytes: Uint8Array | undefined): number => peer.DeliverResponse.deserializeBinary(bytes!).getStatus()

  it.each<[string, () => Promise<Uint8Array> | Uint8Array, number]>([
    ['malformed bytes', () => Buffer.from([0xff]), common.Status.BAD_REQUEST],
    ['an empty message', () => new Uint8Array(0), common.Status.BAD_REQUEST],
    ['an unknown channel', () => seek({ channel: 'nowhere' }), common.Status.NOT_FOUND],
    ['a foreign certificate', () => seek({ as: foreign() }), common.Status.FORBIDDEN],
    ['an expired certificate', () => seek({ as: expired() }), common.Status.FORBIDDEN],
    ['no certificate', () => seek({ as: anonymous() }), common.Status.FORBIDDEN],
    ['an organization that is not on the channel', () => seek({ as: member('Org2'), channel: 'pair' }), common.Status.FORBIDDEN],
    ['a forged signature', () => seek({ forged: true }), common.Status.FORBIDDEN],
    ['a seek replayed an hour later', () => seek({ at: Date.now() - 3600 * 1000 }), common.Status.BAD_REQUEST],
    ['an envelope that is not a seek', () => envelope({ data: seekInfo() }), common.Status.BAD_REQUEST],
    ['a malformed seek', () => seek({ data: Buffer.from([0xff]) }), common.Status.BAD_REQUEST],
    ['a seek without an end', () => seek({ data: new Uint8Array(0) }), common.Status.BAD_REQUEST],
    ['a seek that ends before it starts', () => seek({ data: seekInfo(2, 1) }), common.Status.BAD_REQUEST],
    ['a block that does not exist', () => seek({ data: seekInfo(9999, 9999) }), common.Status.NOT_FOUND],
  ])('ends the stream with the right status for %s', async (_name, bytes, status) => {
    const { stream, next } = open(node, path)
    stream.write(await bytes())
    expect(statusOf(await next())).toBe(status)
    expect(await next()).toBeUndefined()
  })

  it("ends the call with RESOURCE_EXHAUSTED for a message over the server's limit", async () => {
    const { stream, next } = open(node, path)
    stream.write(new Uint8Array(MESSAGE_LIMIT + 1))
    await expect(next()).rejects.toMatchObject({ code: grpc.status.RESOURCE_EXHAUSTED })
  })

  it('is not blocked by a stream that sends no seek', async () => {
    const idle = open(node, path)
    const { stream, next } = open(node, path)
    stream.write(await seek())
    expect(await next()).toBeDefined()
    expect(statusOf(await next())).toBe(common.Status.SUCCESS)
    stream.end()
    idle.stream.end()
    expect(await idle.next()).toBeUndefined()
  })
})

describe('a thousand idle connections', () => {
  it.each(['peer0.org1', 'orderer0.orderer'])('do not block %s, and use bounded memory', async (node) => {
    const [host, port] = services.address(node)!.split(':')
    const before = process.memoryUsage.rss()
    const sockets: Socket[] = []
    try {
      for (let i = 0; i < 1000; i++) {
        const socket = connectTcp(Number(port), host)
        socket.on('error', () => {})
        sockets.push(socket)
        await new Promise((resolve) => socket.once('connect', resolve))
      }
      const { stream, next } = open(
        node,
        node.startsWith('peer') ? '/protos.Deliver/Deliver' : '/orderer.AtomicBroadcast/Deliver',
      )
      stream.write(await seek())
      expect(await next()).toBeDefined()
      stream.end()
      expect(process.memoryUsage.rss() - before).toBeLessThan(200 * 2 ** 20)
    } finally {
      for (const socket of sockets) socket.destroy()
    }
  })
})
