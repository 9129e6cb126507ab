import { randomBytes } from 'node:crypto'
import { type ClientHttp2Session, connect } from 'node:http2'
import {
  DiscoveryRequest,
  EndorseRequest,
  HeaderType,
  ProposalResponse,
  ProposedTransaction,
  SignedDiscoveryRequest,
  SignedProposal,
} from '@heddle/api/model'
import { type FabricServices, serveFabric } from '@heddle/fabric'
import { createNetwork, defineChaincode, type Network } from '@heddle/sdk'
import { hostOf, signedEnvelope } from '@heddle/sdk/host'
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest'

const PROPOSE = '/protos.Endorser/ProcessProposal'
const ENDORSEMENTS = 4
const held: (() => void)[] = []
const chaincode = defineChaincode({
  hold: () => new Promise<void>((resolve) => held.push(resolve)),
  blob: (_stub, bytes = '0') => new Uint8Array(Number(bytes)),
})

let network: Network
let services: FabricServices
const sessions: ClientHttp2Session[] = []

beforeAll(async () => {
  network = await createNetwork({
    organizations: ['Org1', 'Org2'],
    chaincodes: { probe: { chaincode } },
    limits: { concurrentEndorsements: ENDORSEMENTS },
    operations: { port: 0 },
  })
  services = await serveFabric(network, { limits: { unreadResponseBytes: 3 << 20, memory: 4 << 20 } })
})
afterEach(() => {
  for (const release of held.splice(0)) release()
  for (const session of sessions.splice(0)) session.destroy()
})
afterAll(async () => {
  await services.stop()
  await network.stop()
})

function clientOf(organization: string) {
  const { mspId, identity, signer } = network.organization(organization).identity('client')
  return { mspId, identity, sign: async (message: Uint8Array) => signer!.sign(message) }
}

/** A connection that reads a response only on demand. */
function connection(node = 'peer0.org1', server = services) {
  const session = connect(`http://${server.address(node)}`).on('error', () => {})
  sessions.push(session)
  /** Sends a message, except for its last `withheld` bytes. */
  const open = (path: string, message: Uint8Array, withheld = 0) => {
    const stream = session.request({ ':method': 'POST', ':path': path, 'content-type': 'application/grpc' }).on('error', () => {})
    const framed = Buffer.concat([Buffer.alloc(5), message])
    framed.writeUInt32BE(message.length, 1)
    const finish = () => stream.end(framed.subarray(framed.length - withheld))
    stream.write(framed.subarray(0, framed.length - withheld))
    if (withheld === 0) finish()
    /** The message of a refusal, or undefined once a response begins. */
    const refusal = new Promise((resolve) => stream.once('response', (headers) => resolve(headers['grpc-message'])))
    return { stream, refusal, finish }
  }
  const call = async (path: string, message: Uint8Array) => {
    const { stream, refusal } = open(path, message)
    const body = Buffer.concat(await stream.toArray())
    return (await refusal) ?? body
  }
  return { session, open, call }
}

async function proposal(
  organization: string,
  name: string,
  args: readonly string[] = [],
  contract = 'probe',
): Promise<Uint8Array> {
  const draft = network.gateway(organization).contract(contract).newProposal(name, { arguments: args })
  const { proposalBytes } = ProposedTransaction.decode(draft.getBytes()).proposal!
  return SignedProposal.encode({ proposalBytes, signature: await clientOf(organization).sign(proposalBytes) })
}

async function refusals(limit: string): Promise<number> {
  const lines = (await (await fetch(`http://127.0.0.1:${hostOf(network).operationsPort}/metrics`)).text()).split('\n')
  return Number(
    lines.find((line) => line.startsWith('heddle_requests_refused_total') && line.includes(limit))?.split(' ')[1] ?? 0,
  )
}

describe('a gRPC server', () => {
  it('refuses and counts responses beyond the share of a client that does not read, and serves the others', async () => {
    const large = await proposal('Org1', 'blob', [`${1 << 20}`])
    const stalled = connection()
    expect(await stalled.open(PROPOSE, large).refusal).toBeUndefined()
    using encode = vi.spyOn(ProposalResponse, 'encode')
    expect(await connection().call(PROPOSE, large)).toMatch(/^SERVICE_OVERLOADED.*3145728 bytes.*limits.unreadResponseBytes/)
    expect(encode.mock.calls.length).toBe(0)
    expect(await refusals('grpc.unreadResponseBytes')).toBe(1)
    const larger = await proposal('Org2', 'blob', [`${4 << 20}`])
    expect(await connection().call(PROPOSE, larger)).toBeInstanceOf(Buffer)
    stalled.session.destroy()
    await expect.poll(() => connection().call(PROPOSE, large)).toBeInstanceOf(Buffer)
  })

  it('endorses for another organization while one holds every slot, from the same address', async () => {
    const hold = await proposal('Org1', 'hold')
    for (let i = 0; i < ENDORSEMENTS; i++) connection().open(PROPOSE, hold)
    await expect.poll(() => held.length).toBe(ENDORSEMENTS)
    expect(await connection().call(PROPOSE, hold)).toMatch('too many requests')
    expect(await refusals('limits.concurrentEndorsements')).toBe(1)
    expect(await connection().call(PROPOSE, await proposal('Org2', 'blob'))).toBeInstanceOf(Buffer)
  })

  it("does not let unauthenticated uploads evict a member's larger one", async () => {
    const member = connection()
    await member.call(PROPOSE, await proposal('Org2', 'blob'))
    const upload = member.open(PROPOSE, await proposal('Org2', 'blob', ['0', 'x'.repeat(1_500_000)]), 1)
    const junk = Array.from({ length: 12 }, () => connection().open('/gateway.Gateway/Endorse', new Uint8Array(500_000), 1))
    const idle = Array.from({ length: 2 * ENDORSEMENTS }, () => connection().open(PROPOSE, new Uint8Array(1), 1))
    expect(await Promise.race(idle.map(({ refusal }) => refusal))).toMatch('too many requests')
    expect(await Promise.race(junk.map(({ refusal }) => refusal))).toMatch('limits.memory')
    upload.finish()
    expect(await upload.refusal).toBeUndefined()
  })

  it('refuses a small request that consists of very many elements', async () => {
    const { call } = connection()
    const draft = network
      .gateway('Org1')
      .contract('probe')
      .newProposal('blob', { arguments: Array(120_000).fill('') })
    const { proposalBytes } = ProposedTransaction.decode(draft.getBytes()).proposal!
    expect(await call(PROPOSE, SignedProposal.encode({ proposalBytes, signature: Uint8Array.of(1) }))).toMatch('at most 120000')
    expect(
      await call('/gateway.Gateway/Endorse', EndorseRequest.encode({ endorsingOrganizations: Array(1001).fill('') })),
    ).toMatch('at most 1000')
  })

  it('bounds the chaincode interests of a discovery request across its queries', async () => {
    const { identity, sign } = clientOf('Org1')
    const query = { channel: 'main', ccQuery: { interests: Array(50).fill({ chaincodes: [{ name: 'probe' }] }) } }
    const discover = async (queries: number) => {
      const payload = DiscoveryRequest.encode({
        authentication: { clientIdentity: identity },
        queries: Array(queries).fill(query),
      })
      return connection().call(
        '/discovery.Discovery/Discover',
        SignedDiscoveryRequest.encode({ payload, signature: await sign(payload) }),
      )
    }
    expect(await discover(2)).toBeInstanceOf(Buffer)
    expect(await discover(3)).toMatch('150 chaincode interests: the limit is 100')
    expect(await refusals('discovery')).toBe(1)
  })

  it('orders pipelined envelopes in the order sent, although their sender is identified in between', async () => {
    const sender = clientOf('Org1')
    const envelopes = await Promise.all(
      Array.from({ length: 600 }, () =>
        signedEnvelope(HeaderType.MESSAGE, 'main', new Uint8Array(0), sender, { timestamp: Date.now(), nonce: randomBytes(24) }),
      ),
    )
    const from = network.channel('main').height
    // With the small memory of the shared server, a slow machine would refuse the stream before it has identified the sender.
    const roomy = await serveFabric(network)
    onTestFinished(() => roomy.stop())
    const stream = connection('orderer0.orderer', roomy).session.request({
      ':method': 'POST',
      ':path': '/orderer.AtomicBroadcast/Broadcast',
      'content-type': 'application/grpc',
    })
    for (const envelope of envelopes)
      stream.write(Buffer.concat([Uint8Array.of(0, 0, 0, envelope.length >> 8, envelope.length), envelope]))
    expect(await stream.end().toArray()).not.toEqual([])
    const ordered: Uint8Array[] = []
    for await (const { data } of network.channel('main').blocks(from, new AbortController().signal))
      if (ordered.push(...data) >= envelopes.length) break
    expect(Buffer.concat(ordered).equals(Buffer.concat(envelopes))).toBe(true)
  })
})

it('refuses results beyond the share of a client that asks for many large ones at once', async () => {
  const result = Promise.withResolvers<Uint8Array>()
  let invocations = 0
  const get = (): Promise<Uint8Array> => {
    if (++invocations === 10) result.resolve(new Uint8Array(40 << 20))
    return result.promise
  }
  await using own = await createNetwork({
    organizations: ['Org1'],
    chaincodes: { large: { chaincode: defineChaincode({ get }) } },
  })
  const outcomes = await Promise.allSettled(
    Array.from({ length: 10 }, () => own.gateway('Org1').contract('large').evaluate('get')),
  )
  const refused = outcomes.filter((outcome) => outcome.status === 'rejected')
  expect(refused).toHaveLength(4)
  expect(refused[0]!.reason.data.details).toMatchObject([{ code: 'ENDORSER_OVERLOADED' }])
})

it('fails a proposal whose read is beyond its share of the memory, even if the chaincode catches the error', async () => {
  const allRead = Promise.withResolvers<void>()
  let reads = 0
  const large = defineChaincode({
    put: (stub) => stub.putState('key', new Uint8Array(7 << 20)),
    async exists(stub) {
      const value = await stub.getState('key').catch(() => undefined)
      if (++reads === 6) allRead.resolve()
      await allRead.promise
      return `${value !== undefined}`
    },
  })
  // This leaves 32 MiB.
  vi.stubEnv('HEDDLE_MEMORY_LIMIT', '512MiB')
  await using own = await createNetwork({ organizations: ['Org1'], chaincodes: { large: { chaincode: large } } }).finally(
    vi.unstubAllEnvs,
  )
  const contract = own.gateway('Org1').contract('large')
  await contract.submit('put')
  const exists = () =>
    contract.evaluate('exists').then(
      (result) => Buffer.from(result).toString(),
      (error) => error.data.details[0].code,
    )
  const outcomes = await Promise.all(Array.from({ length: 6 }, exists))
  expect(outcomes.sort()).toEqual([...Array(2).fill('ENDORSER_OVERLOADED'), ...Array(4).fill('true')])
})

describe('a peer with 32 MiB for proposals', () => {
  const SECRETS = '_implicit_org_Org1MSP'
  let own: Network
  let gate = Promise.withResolvers<void>()
  const contract = () => own.gateway('Org1').contract('large')
  const large = defineChaincode({
    async wait(stub, bytes = '1') {
      await stub.putPrivateData(SECRETS, 'key', new Uint8Array(Number(bytes)))
      await gate.promise
      return `${stub.getArgs().length} ${stub.getTransient().size}`
    },
    hide: (stub) => stub.putPrivateData(SECRETS, 'key', new Uint8Array(7 << 20)),
    put: (stub) => stub.putState('key', 'x'),
    emit: (stub, bytes) => stub.setEvent('event', new Uint8Array(Number(bytes))),
  })

  beforeEach(async () => {
    vi.stubEnv('HEDDLE_MEMORY_LIMIT', '512MiB')
    own = await createNetwork({ organizations: ['Org1'], chaincodes: { large: { chaincode: large } } }).finally(vi.unstubAllEnvs)
  })
  afterEach(() => own.stop())

  it.each([
    ['writes', [`${7 << 20}`]],
    ['tiny arguments', Array<string>(30_000).fill('1')],
  ])('counts the %s of those that run', async (_, args) => {
    gate = Promise.withResolvers()
    const calls = Array.from({ length: 5 }, () =>
      contract()
        .evaluate('wait', { arguments: args, transient: { a: 'b' } })
        .then(
          (result) => Buffer.from(result).toString(),
          (error) => error.data.details[0].code,
        ),
    )
    expect(await Promise.race(calls)).toBe('ENDORSER_OVERLOADED')
    gate.resolve()
    expect((await Promise.all(calls)).filter((each) => each === `${args.length + 1} 1`)).toHaveLength(4)
  })

  it.each([1, 1 << 20])('keeps no block for a last event of %d bytes, and a large event only once', async (bytes) => {
    const startBlock = own.channel('main').height
    await contract().submit('emit', `${bytes}`)
    const read = async () => {
      for await (const { payload } of own.gateway('Org1').channel('main').chaincodeEvents('large', { startBlock }))
        return payload.buffer
      throw new Error('there is no event')
    }
    const [first, second] = [await read(), await read()]
    expect([first.byteLength, first === second]).toEqual([bytes, bytes > 1])
  })

  it("makes a stream wait for private data that its client's other streams have not taken", async () => {
    const startBlock = own.channel('main').height
    await contract().submit('hide')
    const channel = own.gateway('Org1').channel('main')
    const streams = Array.from({ length: 5 }, () => channel.blockAndPrivateDataEvents({ startBlock })[Symbol.asyncIterator]())
    for (const stream of streams.slice(0, 4)) await stream.next()
    const last = streams[4]!.next()
    expect(
      await Promise.race([
        last.then(() => 'read'),
        contract()
          .submit('put')
          .then(() => 'waits'),
      ]),
    ).toBe('waits')
    await streams[0]!.return!()
    expect((await last).value.block.number).toBe(startBlock)
    for (const stream of streams) await stream.return!()
  })
})
