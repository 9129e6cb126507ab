import { createPrivateKey } from 'node:crypto'
import { once } from 'node:events'
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { type AddressInfo, createServer, connect as dial, type Socket } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { inspect } from 'node:util'
import * as grpc from '@grpc/grpc-js'
import { ChaincodeActionPayload, EndorseResponse, Payload, PreparedTransaction, Transaction } from '@heddle/api/model'
import { type ConnectOptions, type ConnectTarget, connect } from '@heddle/client'
import { type FabricServices, serveConfigured, serveFabric } from '@heddle/fabric'
import {
  type ChaincodeStub,
  CommitError,
  createNetwork,
  defineChaincode,
  EndorseError,
  EvaluateError,
  type Gateway,
  inMemoryCheckpointer,
  type Network,
  networkFile,
} from '@heddle/sdk'
import { signers } from '@hyperledger/fabric-gateway'
import { afterAll, afterEach, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest'

const probe = defineChaincode({
  async put(stub, key = '', value = '') {
    await stub.getState(key)
    await stub.putState(key, value)
    stub.setEvent('put', Buffer.from(value))
    return value
  },
  get: (stub, key = '') => stub.getState(key),
  differ: (stub) => stub.putState('key', stub.getMspID()),
  quote: (stub, collection = '') => stub.putPrivateData(collection, 'key', stub.getTransient().get('price')!),
})

const refusing = (stub: ChaincodeStub) => ({ status: 409, message: stub.getFunctionAndParameters().fcn })

let folder: string
let network: Network
let secure: FabricServices
let plain: FabricServices
let upstream: grpc.Client
/** It drops Heddle's own header, so the client sees only what Fabric would send. Tests make it hostile with `tamper`. */
const proxy = new grpc.Server()
let proxied: ConnectTarget
let tamper: Record<string, (response: Buffer) => Uint8Array> = {}
const opened: Gateway[] = []

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'heddle-connect-'))
  const collections = [
    { name: 'shared', policy: "OR('Org1MSP.member','Org2MSP.member')" },
    { name: 'own', policy: "OR('Org1MSP.member')" },
  ]
  const common = { organizations: ['Org1', 'Org2'], storage: { folder } }
  const services = (address: (peer: string) => string) => ({
    'peer0.org1': { address: address('peer0.org1'), mutualTls: true },
    'peer0.org2': address('peer0.org2'),
  })
  network = await createNetwork({
    ...common,
    base: import.meta.url,
    services: services(() => '127.0.0.1:0'),
    chaincodes: { probe: { chaincode: probe, collections }, refusing: { chaincode: refusing } },
    log: { level: 'silent' },
  })
  secure = await serveConfigured(network)
  await writeFile(
    join(folder, 'network.yaml'),
    JSON.stringify({ ...common, services: services((peer) => secure.address(peer)!) }),
  )
  plain = await serveFabric(network)
  upstream = new grpc.Client(plain.address('peer0.org1')!, grpc.credentials.createInsecure())
  const same = (bytes: Uint8Array) => Buffer.from(bytes)
  const methods = ['Evaluate', 'Endorse', 'Submit', 'CommitStatus', 'ChaincodeEvents', 'Deliver', 'DeliverWithPrivateData']
  for (const method of methods) {
    const path = `/${method.startsWith('Deliver') ? 'protos.Deliver' : 'gateway.Gateway'}/${method}`
    const forward = (call: grpc.ServerWritableStream<Buffer, Uint8Array>) => {
      const responses = upstream.makeServerStreamRequest(path, same, same, call.request)
      call.on('cancelled', () => responses.cancel())
      responses
        .forEach((each) => void call.write(tamper[method]?.(each) ?? each))
        .then(
          () => call.end(),
          (error) => call.emit('error', error),
        )
    }
    proxy.register(path, forward, same, same, 'serverStream')
  }
  const port = await new Promise((resolve) =>
    proxy.bindAsync('127.0.0.1:0', grpc.ServerCredentials.createInsecure(), (_, port) => resolve(port)),
  )
  proxied = { address: `127.0.0.1:${port}`, tls: false }
})
afterEach(() => {
  tamper = {}
  for (const gateway of opened.splice(0)) gateway.close()
})
afterAll(async () => {
  proxy.forceShutdown()
  upstream.close()
  await Promise.all([secure.stop(), plain.stop()])
  await network.stop()
  await rm(folder, { recursive: true })
})

const user = (organization = 'Org1') => network.organization(organization).identity('client')
const text = (bytes: Uint8Array | undefined) => Buffer.from(bytes!).toString()
const failure = (work: Promise<unknown>) =>
  work.then(
    () => expect.unreachable('the call succeeded'),
    (error: EndorseError) => error,
  )
async function first<T>(stream: AsyncIterable<T>): Promise<T | undefined> {
  for await (const item of stream) return item
  return undefined
}
async function openGateway(target: ConnectTarget, options: ConnectOptions = { identity: user() }) {
  const gateway = await connect(target, {
    channel: 'main',
    timeouts: { evaluate: 300_000, endorse: 300_000, submit: 300_000 },
    ...options,
  })
  opened.push(gateway)
  return { gateway, channel: gateway.channel('main'), contract: gateway.contract('probe') }
}
const open = openGateway

describe.each([
  ['in the process', () => network, true],
  ['in a session with mutual TLS', () => networkFile(folder), true],
  ['with ordinary calls and mutual TLS', () => networkFile(folder), false],
  ["with only Fabric's statuses and no session", () => proxied, true],
])('a gateway %s', (name, target, session) => {
  const open = (at: ConnectTarget, options: ConnectOptions = { identity: user() }) => openGateway(at, { session, ...options })

  it('submits and evaluates', async () => {
    const { contract } = await open(target())
    expect(text(await contract.submit('put', 'a', name))).toBe(name)
    expect(text(await contract.evaluate('get', 'a'))).toBe(name)
    expect((await contract.newProposal('put', 'a', 'b').endorse()).getEndorsers().toSorted()).toEqual(['Org1MSP', 'Org2MSP'])
  })

  it('recognizes an idempotency key and its transient data, wherever the private key comes from', async () => {
    const call = { idempotencyKey: name, transient: { price: '1' }, onRepetition: vi.fn() }
    await (await open(networkFile(folder), {})).contract.submit('put', 'a', 'b', call)
    const { contract } = await open(target())
    await contract.submit('put', 'a', 'b', call)
    expect(call.onRepetition).toHaveBeenCalledOnce()
    const other = contract.submit('put', 'a', 'b', { ...call, transient: { price: '2' } })
    await expect(other).rejects.toMatchObject({ code: 'IDEMPOTENCY_KEY_REUSED' })
  })

  it("reports the chaincode's status and message unchanged", async () => {
    const contract = (await open(target())).gateway.contract('refusing')
    for (const message of ['{"ö":"100%"}\nProposalResponsePayloads do not match', 'x'.repeat(10 * 1024)])
      for (const [call, Family, code] of [
        ['evaluate', EvaluateError, 'EVALUATE_REFUSED'],
        ['submit', EndorseError, 'ENDORSE_REFUSED'],
      ] as const) {
        const error = await failure(contract[call](message))
        expect(error).toBeInstanceOf(Family)
        expect(error).toMatchObject({ code, data: { status: 409, transactionId: expect.any(String) } })
        expect(error.data.details![0]).toMatchObject({ mspId: 'Org1MSP', message: `chaincode response 409, ${message}` })
      }
  })

  it('gives each failure its code', async () => {
    const { gateway, contract } = await open(target())
    const { certificate, privateKey } = user('Org2')
    const foreign = await open(target(), { identity: { mspId: 'Org1MSP', certificate, privateKey } })
    const endorsed = await contract.newProposal('put', 'b', 'c').endorse()
    const commit = await endorsed.submit()
    const cases: [string, () => Promise<unknown>][] = [
      ['GATEWAY_UNKNOWN_CHANNEL', async () => gateway.channel('none').contract('probe').evaluate('get', 'a')],
      ['EVALUATE_REFUSED', () => gateway.contract('none').evaluate('get')],
      ['EVALUATE_REFUSED', () => foreign.contract.evaluate('get', 'a')],
      ['EVALUATE_REFUSED', () => gateway.contract('refusing').evaluate('€'.repeat(50_000))],
      ['EVALUATE_TIMEOUT', () => contract.evaluate('get', 'a', { signal: AbortSignal.abort() })],
      ['ENDORSE_REFUSED', () => gateway.contract('none').submit('get')],
      ['ENDORSE_REFUSED', () => foreign.contract.submit('get', 'a')],
      ['ENDORSERS_DISAGREE', () => contract.submit('differ')],
      ['ENDORSE_TRANSIENT_PROTECTED', () => contract.submit('quote', 'own', { transient: { price: '1' } })],
      ['SUBMIT_REFUSED', () => endorsed.withSignature(Uint8Array.of(1)).submit()],
      ['COMMIT_STATUS_REFUSED', () => foreign.gateway.newCommit(commit.getBytes()).getStatus()],
      ['EVENTS_REFUSED', () => first(foreign.channel.chaincodeEvents('probe'))],
      ['EVENTS_REFUSED', () => first(foreign.channel.blockEvents())],
    ]
    for (const [code, call] of cases) expect.soft((await failure(call())).code, String(call)).toBe(code)
    const invalid = await failure(contract.submit('put', 'c', 'd', { endorsingOrganizations: ['Org1MSP'] }))
    expect(invalid).toBeInstanceOf(CommitError)
    expect(invalid.data.status).toBe('ENDORSEMENT_POLICY_FAILURE')
  })

  it('streams events and blocks, and resumes from a checkpoint', async () => {
    const { channel, contract } = await open(target())
    const { blockNumber: startBlock, transactionId } = await (await contract.submitAsync('put', 'e', 'one')).getStatus()
    await contract.submit('put', 'e', 'two')
    await contract.submit('quote', 'shared', { transient: { price: '42' } })
    const checkpoint = inMemoryCheckpointer()
    const event = await first(channel.chaincodeEvents('probe', { startBlock, checkpoint }))
    expect(event).toMatchObject({ blockNumber: startBlock, transactionId, chaincodeName: 'probe', eventName: 'put' })
    await checkpoint.checkpointChaincodeEvent(event!)
    expect(text((await first(channel.chaincodeEvents('probe', { startBlock, checkpoint })))!.payload)).toBe('two')
    expect((await first(channel.blockEvents({ startBlock })))!.envelope(0).txId).toBe(transactionId)
    const { privateData } = (await first(channel.blockAndPrivateDataEvents({ startBlock: startBlock + 2 })))!
    expect(privateData.map(({ collection, value }) => [collection, text(value)])).toEqual([['shared', '42']])
  })

  it('signs offline', async () => {
    const { mspId, certificate, privateKey } = user()
    const { contract } = await open(target(), { identity: { mspId, certificate } })
    const sign = signers.newPrivateKeySigner(createPrivateKey(privateKey))
    const proposal = contract.newProposal('put', 'f', 'g')
    await expect(proposal.endorse()).rejects.toMatchObject({ code: 'GATEWAY_NO_SIGNER' })
    const transaction = await proposal.withSignature(await sign(proposal.getDigest())).endorse()
    const commit = await transaction.withSignature(await sign(transaction.getDigest())).submit()
    expect((await commit.withSignature(await sign(commit.getDigest())).getStatus()).status).toBe('VALID')
  })

  it('ends its streams and refuses calls once it is closed', async () => {
    const { gateway, channel, contract } = await open(target())
    const waiting = [first(channel.chaincodeEvents('probe')), first(channel.blockEvents())]
    await contract.evaluate('get', 'a')
    gateway.close()
    expect(await Promise.all(waiting)).toEqual([undefined, undefined])
    await expect(contract.submit('get', 'a')).rejects.toMatchObject({ code: 'GATEWAY_CLOSED' })
  })
})

it("gets the same code and details from Heddle's peer as in the process, where Fabric's statuses say less", async () => {
  const errorsOf = async (target: ConnectTarget, session = true) => {
    const { gateway, contract } = await open(target, { identity: user(), session })
    const calls = [gateway.contract('none').evaluate('get'), contract.submit('get', 'a', { endorsingOrganizations: ['NoMSP'] })]
    return (await Promise.all(calls.map(failure))).map(({ code, message, data }) => [code, message, data.details ?? []])
  }
  expect(await errorsOf(networkFile(folder))).toEqual(await errorsOf(network))
  expect(await errorsOf(networkFile(folder), false)).toEqual(await errorsOf(network))
})

describe('with a hostile or failing peer', () => {
  const parts = (bytes: Uint8Array) => {
    const payload = Payload.decode(bytes)
    const action = Transaction.decode(payload.data).actions[0]!
    return { header: payload.header!, actionHeader: action.header, ...ChaincodeActionPayload.decode(action.payload) }
  }

  it.each(['nothing', 'header', 'actionHeader', 'chaincodeProposalPayload', 'action'] as const)(
    'signs only its own transaction: %s is replaced',
    async (part) => {
      const sign = vi.fn((message: Uint8Array) => user().signer!.sign(message))
      const { contract } = await open(proxied, {
        identity: { mspId: 'Org1MSP', certificate: user().certificate, signer: { sign } },
      })
      const other = parts(
        PreparedTransaction.decode((await contract.newProposal('put', `other ${part}`, 'other').endorse()).getBytes()).envelope!
          .payload,
      )
      tamper.Endorse = (response) => {
        const mixed = {
          ...parts(EndorseResponse.decode(response).preparedTransaction!.payload),
          ...(part !== 'nothing' && { [part]: other[part] }),
        }
        const data = Transaction.encode({
          actions: [{ header: mixed.actionHeader, payload: ChaincodeActionPayload.encode(mixed) }],
        })
        return EndorseResponse.encode({ preparedTransaction: { payload: Payload.encode({ header: mixed.header, data }) } })
      }
      sign.mockClear()
      const outcome = await contract.submit('put', part, 'own').then(text, ({ code }) => code)
      expect([outcome, sign.mock.calls.length]).toEqual(part === 'nothing' ? ['own', 3] : ['ENDORSE_WRONG_TRANSACTION', 1])
    },
  )

  it.each(['Submit', 'CommitStatus'])('never advises a retry when %s fails after the transaction was ordered', async (method) => {
    const { contract } = await open(proxied)
    for (const status of [
      'CANCELLED',
      'UNKNOWN',
      'DEADLINE_EXCEEDED',
      'RESOURCE_EXHAUSTED',
      'INTERNAL',
      'UNAVAILABLE',
    ] as const) {
      const metadata = new grpc.Metadata()
      metadata.set('heddle-error-bin', Buffer.from('{"code":"ENDORSE_TIMEOUT"}'))
      metadata.set('grpc-status-details-bin', Buffer.of(255))
      tamper[method] = () => {
        throw Object.assign(new Error('lost'), { code: grpc.status[status], metadata })
      }
      expect((await failure(contract.submit('get', 'a'))).duty, status).toBe('ask-status')
    }
  })

  it.each([
    ['Endorse', 'ENDORSE_WRONG_TRANSACTION'],
    ['CommitStatus', 'COMMIT_STATUS_UNAVAILABLE'],
  ])('reports a malformed response to %s', async (method, code) => {
    tamper[method] = () => Uint8Array.of(255)
    await expect((await open(proxied)).contract.submit('get', 'a')).rejects.toMatchObject({ code })
  })
})

describe('targets', () => {
  const root = (organization: string) => `organizations/peerOrganizations/${organization}/tlsca/tlsca.${organization}-cert.pem`
  const admin = (path: string) => join(folder, 'organizations/peerOrganizations/org1/users/Admin@org1', path)
  const profile = (tlsCACerts: object) => ({
    organizations: { Org2: { mspid: 'Org2MSP' }, Org1: { mspid: 'Org1MSP', peers: ['peer'] } },
    peers: {
      peer: { url: `grpcs://${secure.address('peer0.org1')}`, tlsCACerts, grpcOptions: { hostnameOverride: 'peer0.org1' } },
    },
  })

  it('selects the organization and user', async () => {
    for (const target of [network, networkFile(folder), networkFile(join(folder, 'network.yaml'))]) {
      expect(text((await open(target, {})).gateway.identity.identity)).toBe(text(user().identity))
      const { gateway, contract } = await open(target, { organization: 'Org2MSP', user: 'admin' })
      expect(text(gateway.identity.identity)).toBe(text(network.organization('Org2').identity('admin').identity))
      await contract.evaluate('get', 'a')
    }
  })

  it('takes a profile or an endpoint, and verifies the peer', async () => {
    await open(networkFile(folder), { user: 'admin' })
    const clientTls = { certificate: admin('tls/client.crt'), privateKey: await readFile(admin('tls/client.key')) }
    const options = { identity: { mspId: 'Org1MSP', mspFolder: admin('msp') }, clientTls }
    const pem = await readFile(join(folder, root('org1')), 'utf8')
    const address = secure.address('peer0.org1')!
    await writeFile(join(folder, 'profile.json'), JSON.stringify(profile({ path: root('org1') })))
    for (const target of [join(folder, 'profile.json'), profile({ pem }), { address, tls: { roots: [pem] } }]) {
      const { gateway, channel } = await open(target, options)
      expect((await first(channel.blockEvents({ startBlock: 0 })))!.number).toBe(0)
      expect(inspect(gateway, { depth: null })).not.toMatch(/PRIVATE KEY|2d 2d 2d 2d 2d/)
    }
    for (const tls of [{ roots: join(folder, root('org2')) }, { roots: pem, serverName: 'other.example' }])
      await expect((await open({ address, tls }, options)).contract.evaluate('get', 'a')).rejects.toMatchObject({
        code: 'EVALUATE_UNAVAILABLE',
      })
  })

  it.each([true, false])(
    'repeats its calls when the connection to its only peer dies without a sound (session: %s)',
    async (session) => {
      const sockets: Socket[] = []
      const relay = createServer((front) => {
        const back = dial(Number(secure.address('peer0.org2')!.split(':')[1]), '127.0.0.1')
        sockets.push(...[front, back].map((socket) => socket.on('error', () => {})))
        front.pipe(back).pipe(front)
      })
      onTestFinished(() => {
        relay.close()
        for (const socket of sockets) socket.destroy()
      })
      await once(relay.listen(0, '127.0.0.1'), 'listening')
      const target = { address: `127.0.0.1:${(relay.address() as AddressInfo).port}`, tls: { roots: join(folder, root('org2')) } }
      const { channel, contract } = await open(target, { identity: user('Org2'), session })
      const events = channel.chaincodeEvents('probe')[Symbol.asyncIterator]()
      await contract.submit('put', 'quiet', 'before')
      while (text((await events.next()).value.payload) !== 'before');
      for (const socket of sockets) socket.unpipe().resume()
      expect(text(await contract.submit('put', 'quiet', 'after'))).toBe('after')
      expect(text((await events.next()).value.payload)).toBe('after')
    },
  )

  it('refuses bad input', async () => {
    const { mspId, certificate, privateKey } = user()
    const identity = { mspId, certificate, privateKey }
    const roots = await readFile(join(folder, root('org1')), 'utf8')
    await writeFile(join(folder, 'broken.yaml'), 'key: | secret')
    const withTls = (tls: object) => ({ address: 'localhost:1', tls })
    const damaged = (pem: string) => pem.replace(/\n.{64}\n/, '\n')
    const encrypted = createPrivateKey(privateKey).export({
      format: 'pem',
      type: 'pkcs8',
      cipher: 'aes-128-cbc',
      passphrase: 'x',
    })
    const addresses = [
      'a:0',
      'a:70000',
      'a',
      ':1',
      '::1:7051',
      '[a]:1',
      'grpcs://a:1',
      '10.0.0.256:1',
      'a..b:1',
      'u@a:1',
      'a:1,b:2',
    ]
    const cases: [unknown, object, RegExp][] = [
      ...addresses.map((address): [unknown, object, RegExp] => [
        { address, tls: false },
        { identity },
        /^CONNECT_BAD_ARGUMENT address/,
      ]),
      [JSON.stringify({ privateKey }), {}, /^CONNECT_BAD_ARGUMENT target: expected a path, not the content of a file$/],
      [proxied, { identity: { mspId, mspFolder: privateKey } }, /^CONNECT_BAD_ARGUMENT identity.mspFolder: expected a path/],
      [join(folder, 'broken.yaml'), {}, /^CONNECT_BAD_ARGUMENT .*cannot be read: \w+ in line 1$/],
      ['localhost:7051', { identity }, /^CONNECT_BAD_ARGUMENT .*pass a peer as/],
      [new URL('grpcs://localhost:7051'), { identity }, /^CONNECT_BAD_ARGUMENT .*pass a peer as/],
      [withTls({ roots: [roots, privateKey] }), { identity }, /^CONNECT_BAD_ARGUMENT TLS roots .*found PRIVATE KEY/],
      [withTls({ roots: damaged(roots) }), { identity }, /^CONNECT_BAD_ARGUMENT TLS roots .*damaged/],
      [withTls({ roots: roots.replaceAll('\n', '\\n') }), { identity }, /^CONNECT_BAD_ARGUMENT TLS root .*line breaks/],
      [withTls({ roots: certificate }), { identity }, /^CONNECT_BAD_ARGUMENT TLS roots .*self-signed/],
      [withTls({ roots, serverName: 'a:1' }), { identity }, /^CONNECT_BAD_ARGUMENT serverName/],
      [withTls({ roots, servername: 'a' }), { identity }, /^GATEWAY_BAD_ARGUMENT .*servername/],
      [withTls({ roots }), { identity, clientTls: { certificate, privateKey: user('Org2').privateKey } }, /clientTls: .*another/],
      [proxied, { identity, peer: 'a' }, /^CONNECT_BAD_ARGUMENT peer/],
      [proxied, { identity, trustedPeers: ['a'] }, /^CONNECT_BAD_ARGUMENT trustedPeers a/],
      [proxied, { identity, clock: { now: () => Date.UTC(2999) } }, /^CONNECT_NO_IDENTITY .*expired on/],
      [networkFile(folder), { clock: { now: () => 0 } }, /^CONNECT_NO_IDENTITY .*not valid before/],
      [proxied, { identity: { mspId, certificate: roots } }, /^CONNECT_NO_IDENTITY .*a CA's/],
      [proxied, { identity: { mspId, certificate, signer() {} } }, /^CONNECT_NO_IDENTITY .*function `sign`/],
      [proxied, { identity: { ...identity, privateKey: encrypted } }, /^CONNECT_NO_IDENTITY .*encrypted/],
      [proxied, { identity: { ...identity, privateKey: damaged(privateKey) } }, /^CONNECT_NO_IDENTITY .*key cannot be read/],
      [null, {}, /^CONNECT_BAD_ARGUMENT target/],
      [{}, {}, /^CONNECT_BAD_ARGUMENT .* lacks 'organizations'/],
      [join(folder, 'none'), {}, /^CONNECT_NO_SERVICE .*heddle dev/],
      [folder, {}, /^CONNECT_BAD_ARGUMENT .*network.yaml is a network file.*networkFile/],
      [[], {}, /^CONNECT_BAD_ARGUMENT target/],
      [[proxied, null], {}, /^CONNECT_BAD_ARGUMENT address/],
      [networkFile(folder), { peer: [] }, /^CONNECT_BAD_ARGUMENT peer/],
      [networkFile(folder), { peer: ['peer0.org1', 'peer9'] }, /^CONNECT_BAD_ARGUMENT peer peer9: expected one of/],
      [networkFile(folder), { session: 'no' }, /^CONNECT_BAD_ARGUMENT session/],
      [networkFile(folder), { org: 'Org2' }, /^GATEWAY_BAD_ARGUMENT/],
      [networkFile(folder), { organization: 'Org3' }, /^CONNECT_BAD_ARGUMENT .*Org1, Org2/],
      [networkFile(folder), { user: 'nobody' }, /^CONNECT_NO_IDENTITY .*no user nobody/],
      [profile({}), {}, /^CONNECT_BAD_ARGUMENT organization is missing/],
      [{ address: 'localhost:1' }, {}, /^CONNECT_BAD_ARGUMENT .*no TLS roots/],
      [proxied, {}, /^CONNECT_NO_IDENTITY/],
      [proxied, { identity: { mspId, certificate: certificate + privateKey } }, /^CONNECT_NO_IDENTITY .*publish/],
      [proxied, { identity: { mspId, certificate, privateKey: user('Org2').privateKey } }, /^CONNECT_NO_IDENTITY .*another/],
    ]
    for (const [target, options, expected] of cases) {
      const { code, message } = await failure(connect(target as ConnectTarget, options))
      expect.soft(`${code} ${message}`).toMatch(expected)
    }
  })
})

it('keeps the names of a network in this process for the compiler', async () => {
  await using named = await createNetwork({ organizations: ['Org1'] })
  using gateway = await connect(named)
  // @ts-expect-error the network has no such channel
  expect(() => gateway.channel('mian')).toThrow('mian')
})

it.each([true, false])('has its proposals held over gRPC, unless it allows conflicts (session: %s)', async (session) => {
  await using own = await createNetwork({
    organizations: ['Org1'],
    chaincodes: { probe: { chaincode: probe } },
    limits: { holdLease: 60_000 },
  })
  await using services = await serveFabric(own)
  const identity = own.organization('Org1').identity('client')
  using gateway = await connect({ address: services.address('peer0.org1')!, tls: false }, { identity, channel: 'main', session })
  const contract = gateway.contract('probe')
  const valid = async (avoidConflicts: boolean) => {
    const calls = Array.from({ length: 8 }, () => contract.submit('put', 'hot', 'v', { avoidConflicts }))
    return (await Promise.allSettled(calls)).filter(({ status }) => status === 'fulfilled').length
  }
  expect(await valid(true)).toBe(8)
  expect(await valid(false)).toBeLessThan(8)
})
