import { X509Certificate } from 'node:crypto'
import * as grpc from '@grpc/grpc-js'
import { systemRandom } from '@heddle/api/utilities'
import { type Endpoint, type FabricServices, serveFabric } from '@heddle/fabric'
import { CertificateAuthority } from '@heddle/identity-x509'
import { createNetwork, defineChaincode, manualClock, type Network, systemClock } from '@heddle/sdk'
import { discovery, peer } from '@hyperledger/fabric-protos'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { discoveryRequest, memberOf, ProtosClient, type SigningIdentity, signedProposal } from './protos-client.fixture.ts'

/** TLS checks validity against the system clock. */
const TLS = { clock: systemClock, random: systemRandom() }
const DAY = 24 * 60 * 60 * 1000
const { INVALID_ARGUMENT, RESOURCE_EXHAUSTED, UNKNOWN, UNAVAILABLE } = grpc.status

const clock = manualClock(Date.UTC(2030, 0, 1))
const asset = defineChaincode({ get: (stub, key = '') => stub.getState(key) })

let network: Network
let services: FabricServices
let client: ProtosClient
let short: SigningIdentity

beforeAll(async () => {
  network = await createNetwork({
    organizations: ['Org1', 'Org2'],
    base: import.meta.url,
    clock,
    // The client stamps its proposals with the system's time.
    limits: { proposalTimeWindow: Number.MAX_SAFE_INTEGER },
    chaincodes: { asset: { chaincode: asset } },
  })
  short = memberOf(network, 'Org1')
  services = await serveFabric(network, { limits: { messageBytes: 64 * 1024 } })
  client = new ProtosClient(services.address('peer0.org1')!)
})
afterAll(async () => {
  client.close()
  await services.stop()
  await network.stop()
})

const member = (organization = 'Org1') => memberOf(network, organization)
const chainInfo = { chaincode: 'qscc', args: ['GetChainInfo', 'main'] }

function configQuery(channel = 'main'): discovery.Query {
  const query = new discovery.Query()
  query.setChannel(channel)
  query.setConfigQuery(new discovery.ConfigQuery())
  return query
}

describe('system chaincodes over protos.Endorser', () => {
  it.each<[string, Uint8Array]>([
    ['malformed bytes', Buffer.from([0xff])],
    ['nothing', new Uint8Array(0)],
    ['a malformed proposal', Buffer.from([0x0a, 0x01, 0xff, 0x12, 0x01, 0x00])],
  ])('fails the call for %s', async (_name, bytes) => {
    await expect(client.unary('/protos.Endorser/ProcessProposal', bytes)).rejects.toMatchObject({
      code: UNKNOWN,
      details: expect.stringContaining('error validating proposal'),
    })
  })

  it.each<[string, () => Promise<peer.ProposalResponse>]>([
    ['a foreign certificate', () => client.processProposal({ ...chainInfo, as: { ...member('Org2'), mspId: 'Org1MSP' } })],
    ['a member of another organization, without a channel', () => client.processProposal({ ...chainInfo, as: member('Org2') })],
    ['an unknown organization', () => client.processProposal({ ...chainInfo, as: { ...member(), mspId: 'Org9MSP' } })],
    ['no certificate', () => client.processProposal({ ...chainInfo, as: { ...member(), certificate: '' } })],
    ['a forged signature', () => client.processProposal({ ...chainInfo, as: member(), forged: true })],
    ['an invalid header type', () => client.processProposal({ ...chainInfo, as: member(), type: 7 })],
  ])('fails the call for %s', async (_name, call) => {
    await expect(call()).rejects.toMatchObject({ code: UNKNOWN, details: expect.stringContaining('error validating proposal') })
  })

  it.each<[string, string, string, readonly (string | Uint8Array)[], string]>([
    ['an unknown channel', 'none', 'qscc', ['GetChainInfo', 'none'], "channel 'none' not found"],
    ['an unknown chaincode', 'main', 'nobody', ['get'], 'chaincode nobody not found'],
    ['a chaincode without a channel', '', 'asset', ['get'], 'names no channel'],
    ['no arguments', '', 'qscc', [], 'Incorrect number of arguments, 0'],
    ['no arguments', '', 'cscc', [], 'Incorrect number of arguments, 0'],
    ['no arguments', '', '_lifecycle', [], 'exactly two arguments but received 0'],
    [
      'a malformed lifecycle argument',
      'main',
      '_lifecycle',
      ['QueryChaincodeDefinition', Buffer.from([0xff])],
      'failed to invoke backing implementation',
    ],
    ['a lifecycle function without its channel', '', '_lifecycle', ['QueryChaincodeDefinition', ''], 'failed ACL check'],
    ['an overlong name', '', 'qscc', ['GetChainInfo', 'x'.repeat(10_000)], `Invalid chain ID, ${'x'.repeat(250)}`],
  ])('responds with status 500, without failing the call, for %s', async (_name, channel, chaincode, args, message) => {
    const response = (await client.processProposal({ channel, chaincode, args, as: member() })).getResponse()!
    expect([response.getStatus(), response.getMessage()]).toEqual([500, expect.stringContaining(message)])
    expect(response.getMessage().length).toBeLessThan(500)
  })

  it('rejects an oversized request with RESOURCE_EXHAUSTED and answers the next one', async () => {
    const large = client.processProposal({ chaincode: 'qscc', args: ['GetChainInfo', 'x'.repeat(100_000)], as: member() })
    await expect(large).rejects.toMatchObject({ code: RESOURCE_EXHAUSTED })
    expect((await client.processProposal({ ...chainInfo, as: member() })).getResponse()?.getStatus()).toBe(200)
  })

  it('answers a replayed read-only proposal, because it only authenticates the caller', async () => {
    const proposal = (await signedProposal({ ...chainInfo, as: member() })).serializeBinary()
    for (let i = 0; i < 2; i++) {
      const answer = peer.ProposalResponse.deserializeBinary(await client.unary('/protos.Endorser/ProcessProposal', proposal))
      expect(answer.getResponse()?.getStatus()).toBe(200)
      expect(answer.getEndorsement()).toBeUndefined()
    }
  })
})

describe('discovery.Discovery', () => {
  it('rejects an oversized request with RESOURCE_EXHAUSTED', async () => {
    const request = await discoveryRequest({ ...member(), certificate: 'x'.repeat(100_000) }, [configQuery()])
    await expect(client.discover(request)).rejects.toMatchObject({ code: RESOURCE_EXHAUSTED })
  })

  it('rejects malformed bytes with INVALID_ARGUMENT', async () => {
    await expect(client.unary('/discovery.Discovery/Discover', Buffer.from([0xff]))).rejects.toMatchObject({
      code: INVALID_ARGUMENT,
    })
  })
})

it('rejects an expired certificate in both services and accepts a renewed one', async () => {
  const { mspId } = short
  clock.advance(366 * DAY)
  const proposal = client.processProposal({ ...chainInfo, as: short })
  await expect(proposal).rejects.toMatchObject({ code: UNKNOWN, details: expect.stringContaining('has expired') })
  const [denied] = (await client.discover(await discoveryRequest(short, [configQuery()]))).getResultsList()
  expect(denied?.getError()?.getContent()).toBe('access denied')
  const fresh = await network.organization('Org1').enroll('fresh')
  expect(fresh.mspId).toBe(mspId)
  expect((await client.processProposal({ ...chainInfo, as: fresh })).getResponse()?.getStatus()).toBe(200)
})

describe('discovery under mutual TLS', () => {
  let authority: CertificateAuthority
  let served: FabricServices
  const clients: ProtosClient[] = []

  beforeAll(async () => {
    authority = CertificateAuthority.createRoot({ commonName: 'tlsca', organization: 'Org1' }, TLS)
    const { privateKey, certificate } = authority.issueTls('peer0.org1', ['peer0.org1'])
    const tls = { key: privateKey!, certificate, clientAuthorities: [authority.certificate] }
    served = await serveFabric(network, {
      endpoint: (node): Endpoint | undefined => (node === 'peer0.org1' ? { tls } : undefined),
    })
  })
  afterAll(async () => {
    for (const each of clients.splice(0)) each.close()
    await served.stop()
  })

  function connect(own?: { readonly privateKey: string | undefined; readonly certificate: string }): ProtosClient {
    const root = Buffer.from(authority.certificate)
    const credentials =
      own === undefined
        ? grpc.credentials.createSsl(root)
        : grpc.credentials.createSsl(root, Buffer.from(own.privateKey!), Buffer.from(own.certificate))
    // Otherwise grpc-js sends the IP address as the server name, which Node 26 refuses.
    const options = { 'grpc.ssl_target_name_override': 'peer0.org1' }
    const created = new ProtosClient(served.address('peer0.org1')!, credentials, options)
    clients.push(created)
    return created
  }

  it("accepts a request that carries the hash of the connection's certificate", async () => {
    const own = authority.issueTls('client', ['client'])
    const as = await network.organization('Org1').enroll('fresh')
    // Fabric's SDKs hash the DER certificate, and its CLI hashes the PEM file.
    for (const tlsCertificate of [new X509Certificate(own.certificate).raw, Buffer.from(own.certificate)]) {
      const answer = await connect(own).discover(await discoveryRequest(as, [configQuery()], { tlsCertificate }))
      expect(answer.getResultsList()[0]?.getConfigResult()).toBeDefined()
    }
  })

  it('rejects a request with another hash or none, which prevents replay on another connection', async () => {
    const own = authority.issueTls('client', ['client'])
    const other = new X509Certificate(authority.issueTls('other', ['other']).certificate).raw
    const as = await network.organization('Org1').enroll('fresh')
    for (const options of [{ tlsCertificate: other }, {}]) {
      const request = await discoveryRequest(as, [configQuery()], options)
      await expect(connect(own).discover(request)).rejects.toMatchObject({
        code: UNKNOWN,
        details: "client claimed TLS hash doesn't match computed TLS hash from gRPC stream",
      })
    }
  })

  it('rejects a client without a certificate or with one from another CA', async () => {
    const untrusted = CertificateAuthority.createRoot({ commonName: 'tlsca', organization: 'Org1' }, TLS)
    const request = await discoveryRequest(await network.organization('Org1').enroll('fresh'), [configQuery()])
    for (const own of [undefined, untrusted.issueTls('client', ['client'])])
      await expect(connect(own).discover(request)).rejects.toMatchObject({ code: UNAVAILABLE })
  })
})
