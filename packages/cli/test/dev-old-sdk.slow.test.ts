import { once } from 'node:events'
import { access, mkdir, readdir, readFile, writeFile } from 'node:fs/promises'
import { get } from 'node:https'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { json } from 'node:stream/consumers'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { parse } from 'yaml'
import { claimFolder } from '../src/dev/last-network.ts'
import { DevFolder, type Ready, type RunningDev } from './dev.fixture.ts'

// Fabric's older client libraries, on which fabric-network 2.2 and its samples are built.
const require = createRequire(import.meta.url)
// Both packages have types for TypeScript's old module resolution only.
// biome-ignore lint/suspicious/noExplicitAny: see above.
type Untyped = any
const FabricCAServices: Untyped = createRequire(require.resolve('@heddle/ca/package.json'))('fabric-ca-client')
const { Client, User }: Untyped = createRequire(require.resolve('@heddle/ca/package.json'))('fabric-common')

const CONTRACT = {
  'package.json': JSON.stringify({ name: 'words', version: '1.0.0', main: 'index.js' }),
  'index.js': `const { Contract } = require('fabric-contract-api')
class Words extends Contract {
  async put(ctx, key, word) { await ctx.stub.putState(key, Buffer.from(word)) }
  async get(ctx, key) { return Buffer.from(await ctx.stub.getState(key)).toString() }
  async who(ctx) { return ctx.clientIdentity.getID() + ' ' + ctx.clientIdentity.getAttributeValue('hf.Affiliation') }
}
module.exports.contracts = [Words]
`,
}

let folder: DevFolder
let running: RunningDev
let identities: string
let adminAddress: string | undefined
let profile: Untyped
let authority: Untyped
let registrar: Untyped

beforeAll(async () => {
  folder = await DevFolder.make()
  const network = join(folder.path, 'network')
  // Org9 stands for what an earlier run has left.
  await claimFolder(network, { keep: false, reset: false })
  for (const path of ['nodes/mine', 'organizations/peerOrganizations/org9.example.com'])
    await mkdir(join(network, path), { recursive: true })
  await writeFile(join(network, 'organizations', 'mine.txt'), 'kept')
  running = folder.dev(await folder.project(CONTRACT), '--no-watch')
  const ready = (await running.next('ready')) as unknown as Ready
  identities = ready.identities
  adminAddress = ready.endpoints.find(({ node }) => node === 'orderer.example.com')!.adminAddress
  profile = JSON.parse(await readFile(join(identities, 'peerOrganizations/org1.example.com/connection-org1.json'), 'utf8'))
  const { url, tlsCACerts, caName } = profile.certificateAuthorities['ca.org1.example.com']
  authority = new FabricCAServices(url, { trustedRoots: tlsCACerts.pem, verify: true }, caName)
}, 180_000)
afterAll(async () => {
  running.stop()
  expect(await running.ended).toBe(0)
  await folder[Symbol.asyncDispose]()
})

const enrolled = async (name: string, secret: string): Promise<Untyped> => {
  const { certificate, key } = await authority.enroll({ enrollmentID: name, enrollmentSecret: secret })
  return User.createUser(name, '', 'Org1MSP', certificate, key.toBytes())
}

describe('the CAs of heddle dev', () => {
  it("accept the secrets of the test network's registrar and users", async () => {
    registrar = await enrolled('admin', 'adminpw')
    for (const name of ['user1', 'peer0', 'org1admin']) await enrolled(name, `${name}pw`)
    await expect(enrolled('admin', 'guessed')).rejects.toThrow(/Authentication failure/)
  })

  it("know the registrar that is enrolled in the organization's MSP folder", async () => {
    const msp = join(identities, 'peerOrganizations/org1.example.com/msp')
    const [certificate, key] = await Promise.all(
      ['signcerts', 'keystore'].map(async (name) => readFile(join(msp, name, (await readdir(join(msp, name)))[0]!), 'utf8')),
    )
    const stored = User.createUser('admin', '', 'Org1MSP', certificate, key)
    await enrolled('minter', await authority.register({ enrollmentID: 'minter', role: 'client' }, stored))
  })

  it('have one root, so that a registrar may enroll with the TLS profile as the Java samples do', async () => {
    const root = await readFile(join(identities, 'peerOrganizations/org1.example.com/ca/ca.org1.example.com-cert.pem'), 'utf8')
    expect(profile.certificateAuthorities['ca.org1.example.com'].tlsCACerts.pem).toEqual([root])
    const { certificate, key } = await authority.enroll({ enrollmentID: 'admin', enrollmentSecret: 'adminpw', profile: 'tls' })
    const admin = User.createUser('admin', '', 'Org1MSP', certificate, key.toBytes())
    await enrolled('javaUser', await authority.register({ enrollmentID: 'javaUser', role: 'client' }, admin))
  })

  it('are described identically in the JSON and YAML connection profiles', async () => {
    const yaml = await readFile(join(identities, 'peerOrganizations/org1.example.com/connection-org1.yaml'), 'utf8')
    expect(parse(yaml)).toEqual(profile)
    const root = await readFile(join(identities, 'fabric-ca/org1/tls-cert.pem'), 'utf8')
    expect(profile.certificateAuthorities['ca.org1.example.com'].tlsCACerts.pem).toEqual([root])
  })
})

it("has the test network's file names and distinguished names, and serves client commands", async () => {
  const user = 'peerOrganizations/org2.example.com/users/User1@org2.example.com/msp'
  expect(await readdir(join(identities, user, 'keystore'))).toEqual(['priv_sk'])
  await access(join(identities, user, 'signcerts/User1@org2.example.com-cert.pem'))
  await access(
    join(identities, 'ordererOrganizations/example.com/orderers/orderer.example.com/msp/tlscacerts/tlsca.example.com-cert.pem'),
  )
  const who = (...args: string[]) => folder.heddle('query', 'words', 'who', '-c', 'network/client.json', ...args)
  expect(await who('--organization', 'Org2')).toContain(
    'x509::/C=US/ST=North Carolina/O=Hyperledger/OU=client/CN=user1::/C=UK/ST=Hampshire/L=Hursley/O=org2.example.com/CN=ca.org2.example.com',
  )
  expect(await who('--as', 'admin')).toContain('OU=admin/CN=org1admin::/C=US/ST=North Carolina/L=Durham/')
  const { config } = JSON.parse(await folder.heddle('channel', 'inspect', '--json', '-c', 'network/client.json'))
  expect(JSON.stringify(config)).toContain(`${99 * 1024 * 1024}`)
})

it("serves channel participation to the orderer's TLS certificate", async () => {
  const tls = join(identities, 'ordererOrganizations/example.com/orderers/orderer.example.com/tls')
  const [ca, cert, key] = await Promise.all(['ca.crt', 'server.crt', 'server.key'].map((name) => readFile(join(tls, name))))
  const [response] = await once(get(`https://${adminAddress}/participation/v1/channels`, { ca, cert, key }), 'response')
  expect(await json(response)).toMatchObject({ channels: [{ name: 'mychannel' }] })
})

it('register a user that transacts through the old client library, with discovery and events', async () => {
  const secret = await authority.register({ enrollmentID: 'appUser', role: 'client', affiliation: 'org1.department1' }, registrar)
  const client = new Client('test')
  client.setTlsClientCertAndKey()
  const who = client.newIdentityContext(await enrolled('appUser', secret))
  const { url, tlsCACerts, grpcOptions } = profile.peers['peer0.org1.example.com']
  const endpoint = client.newEndpoint({ url, pem: tlsCACerts.pem, ...grpcOptions })
  const discoverer = client.newDiscoverer('discoverer', 'Org1MSP')
  const eventer = client.newEventer('eventer')
  const channel = client.newChannel('mychannel')
  try {
    await discoverer.connect(endpoint)
    await eventer.connect(endpoint)
    const discovery = channel.newDiscoveryService('discovery')
    const proposal = channel.newEndorsement('words')
    discovery.build(who, { endorsement: proposal })
    discovery.sign(who)
    await discovery.send({ asLocalhost: true, targets: [discoverer] })
    expect(channel.getEndorsers('Org2MSP')[0].name).toMatch(/^peer0\.org2\.example\.com:\d+$/)
    const handler = discovery.newHandler()

    proposal.build(who, { fcn: 'put', args: ['a', 'hello'] })
    proposal.sign(who)
    const { responses } = await proposal.send({ handler })
    expect(responses.map(({ response }: Untyped) => response.status)).toEqual([200, 200])
    const events = channel.newEventService('events')
    events.build(who, {})
    events.sign(who)
    await events.send({ targets: [eventer] })
    const committed = new Promise<string>((resolve, reject) =>
      events.registerTransactionListener(proposal.getTransactionId(), (error: Error | undefined, event: Untyped) =>
        error === undefined || error === null ? resolve(event.status) : reject(error),
      ),
    )
    const commit = proposal.newCommit()
    commit.build(who)
    commit.sign(who)
    expect(await commit.send({ handler })).toMatchObject({ status: 'SUCCESS' })
    expect(await committed).toBe('VALID')
    events.close()

    const query = channel.newQuery('words')
    query.build(who, { fcn: 'who', args: [] })
    query.sign(who)
    const { queryResults } = await query.send({ targets: [channel.getEndorsers('Org1MSP')[0]] })
    expect(String(queryResults[0])).toMatch(/^x509::.*CN=appUser::.*org1\.department1$/)
  } finally {
    channel.close()
    discoverer.disconnect()
    eventer.disconnect()
  }
})

it("keeps the user's files in the folder but removes the identities of an earlier network", async () => {
  expect(await readFile(join(folder.path, 'network', 'organizations', 'mine.txt'), 'utf8')).toBe('kept')
  expect(await readdir(join(folder.path, 'network', 'nodes'))).toContain('mine')
  expect(await readdir(join(identities, 'peerOrganizations'))).not.toContain('org9.example.com')
})

it('refuses a second network in the folder without harming the first', async () => {
  const second = folder.dev(join(folder.path, 'words'), '--no-watch')
  expect(await second.next('error')).toMatchObject({ error: { code: 'DISK_LOCKED' } })
  expect(await second.ended).toBe(1)
  expect(await readdir(join(identities, 'peerOrganizations'))).toEqual(['.heddle-dev', 'org1.example.com', 'org2.example.com'])
})
