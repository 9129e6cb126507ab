// Networks whose nodes and CAs keep their keys in SoftHSM.

import assert from 'node:assert/strict'
import { generateKeyPairSync } from 'node:crypto'
import { cpSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { batchedFormat, batchedSignatures } from '@heddle/batched-signatures'
import ca from '@heddle/ca'
import { bft } from '@heddle/consensus-bft'
import { raft } from '@heddle/consensus-raft'
import { serveConfigured } from '@heddle/fabric'
import { gossip } from '@heddle/gossip'
import { presentedCertificate } from '@heddle/identity-x509'
import { type Pkcs11Options, pkcs11 } from '@heddle/pkcs11'
import { createNetwork, defineChaincode, loadConfigFile, type Network, type NetworkOptions, systemClock } from '@heddle/sdk'
import { hostOf, openStoredCas } from '@heddle/sdk/host'
import { conformance, freePorts } from '@heddle/testkit'
import { afterEach, beforeAll, beforeEach, describe, it } from 'vitest'
import { batchedIn } from '../../batched-signatures/signatures.fixture.ts'
import { foundAndCommit } from '../../founding/founding.ts'
import { isFull } from '../support/settings.ts'
import { createTokens, importKey, LIBRARY, PIN } from './soft-hsm.ts'

const TRANSACTIONS = isFull ? 500 : 20
const DAY_MS = 24 * 3600 * 1000
const PEER_MSP = 'organizations/peerOrganizations/org1/peers/peer0.org1/msp'

let root: string
/** The data folder of the current test. */
let folder: string
const running: Network[] = []
const notes = defineChaincode({ write: (stub, key, text) => stub.putState(key, Buffer.from(text)) })
const hsm = (options: Partial<Pkcs11Options> = {}) =>
  pkcs11({ library: LIBRARY, token: 'main', pin: { env: 'HSM_PIN' }, ...options })

function definition(rest: Partial<NetworkOptions> = {}): NetworkOptions {
  return {
    organizations: ['Org1'],
    identity: hsm(),
    chaincodes: { notes: { chaincode: notes } },
    storage: { folder },
    log: { level: 'silent' },
    ...rest,
  }
}

async function start(options: NetworkOptions): Promise<Network> {
  const network = await createNetwork(options)
  running.push(network)
  return network
}

/** Founds a network so long ago that the certificates of its nodes are due for renewal. */
async function foundLongAgo(options: NetworkOptions): Promise<void> {
  await (await start({ ...options, clock: { ...systemClock, now: () => Date.now() - 250 * DAY_MS } })).stop()
}

async function addresses(names: readonly string[]): Promise<Record<string, string>> {
  const ports = await freePorts(names.length)
  return Object.fromEntries(names.map((name, i) => [name, `127.0.0.1:${ports[i]}`]))
}

let written = 0
/** Resolves when the transactions have committed as valid. */
async function write(network: Network, count = 1): Promise<void> {
  const contract = network.gateway('Org1').channel('main').contract('notes')
  await Promise.all(Array.from({ length: count }, () => contract.submit('write', `note ${written++}`, 'text')))
}

/** Returns the files that hold a private key, other than those of users and of TLS for client services. */
function signingKeys(parent: string): string[] {
  return readdirSync(parent, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map((entry) => join(entry.parentPath, entry.name))
    .filter((path) => !/\/(users|tls|tlsca)\//.test(path) && readFileSync(path, 'latin1').includes('PRIVATE KEY'))
}

const certificateIn = (msp: string) => presentedCertificate(readFileSync(join(msp, 'signcerts/cert.pem'), 'utf8'))

/** Founds a network with key files, deletes the key of its peer, and returns a copy of that key. */
async function withoutPeerKey(): Promise<{ file: string; id: string }> {
  await (await start(definition({ identity: 'x509' }))).stop()
  const path = signingKeys(join(folder, PEER_MSP))[0]!
  const file = `${folder}.pem`
  cpSync(path, file)
  rmSync(path)
  return { file, id: basename(path, '_sk') }
}

beforeAll(() => {
  root = mkdtempSync(join(tmpdir(), 'heddle-hsm-'))
  createTokens(root, ['main', 'other'])
  process.env.HSM_PIN = PIN
  return () => rmSync(root, { recursive: true, force: true })
})

beforeEach(() => {
  folder = mkdtempSync(join(root, 'network-'))
})

afterEach(async () => {
  for (const network of running.splice(0).reverse()) await network.stop()
})

it('Raft orderers, gossip peers and CAs run over TCP without a key file, and again after a restart', async () => {
  const orderers = ['orderer0.orderer', 'orderer1.orderer', 'orderer2.orderer']
  const options = definition({
    organizations: [{ name: 'Org1', peers: 2 }],
    orderers: 3,
    ordering: raft,
    dissemination: gossip,
    nodes: await addresses([...orderers, 'peer0.org1', 'peer1.org1']),
  })
  for (const _ of [1, 2]) {
    const network = await start(options)
    await write(network, TRANSACTIONS)
    await network.stop()
  }
  assert.deepEqual(signingKeys(folder), [])
})

it('a peer whose key is in the token batches its endorsements', async () => {
  const network = await start(definition({ identity: batchedSignatures({ identity: hsm() }) }))
  const channel = network.channel('main')
  const { blockNumber } = await channel.addCapability(batchedFormat.capability)
  await write(network, 64)
  assert.ok((await batchedIn(channel.blocks(blockNumber + 1))).endorsements)
  assert.deepEqual(signingKeys(folder), [])
})

it('an organization whose nodes and CA have their keys in the token founds a channel with others', async () => {
  await foundAndCommit({ folder, ordering: raft, orderers: [1, 2], buyer: { identity: hsm() } })
  assert.deepEqual(signingKeys(join(folder, 'Buyer')), [])
})

it('BFT orderers recognize each other behind delegated TLS keys, also after renewal', async () => {
  const orderers = [0, 1, 2, 3].map((i) => `orderer${i}.orderer`)
  const options = definition({ orderers: 4, ordering: bft, nodes: await addresses([...orderers, 'peer0.org1']) })
  await foundLongAgo(options)
  const before = certificateIn(join(folder, PEER_MSP))
  const network = await start(options)
  await hostOf(network).certificates?.settled()
  await write(network, TRANSACTIONS)
  assert.ok(certificateIn(join(folder, PEER_MSP)).notAfter > before.notAfter)
  assert.deepEqual(signingKeys(folder), [])
})

it('a separate peer renews its certificate at a CA service, and both sign in the token', async () => {
  const { service, grpc, ...nodes } = await addresses(['service', 'grpc', 'orderer0.orderer', 'peer0.org1'])
  const options = definition({
    organizations: [{ name: 'Org1', ca: service! }],
    certificateAuthority: ca,
    nodes,
    services: { 'peer0.org1': grpc! },
  })
  await foundLongAgo(options)
  const msp = join(folder, 'nodes/peer0.org1/msp')
  const before = certificateIn(msp)
  await start({ ...options, only: ['ca.org1'] })
  await start({ ...options, only: ['orderer0.orderer'] })
  const peer = await start({ ...options, only: ['peer0.org1'] })
  await hostOf(peer).certificates?.settled()
  assert.notEqual(certificateIn(msp).serialNumber, before.serialNumber)
  assert.equal(certificateIn(msp).publicKey, before.publicKey)
  await serveConfigured(peer)
  await write(await start({ ...options, only: [] }))
  assert.deepEqual(signingKeys(folder), [])
})

it('a peer that is added at run time gets its key in the token, and generateFor leaves other keys in files', async () => {
  const network = await start(definition({ identity: hsm({ generateFor: ['peer0.org1', 'peer1.org1', 'ca.org1'] }) }))
  await network.organization('Org1').addPeer('peer1.org1')
  await write(network)
  assert.deepEqual(signingKeys(join(folder, 'organizations/peerOrganizations')), [])
  assert.equal(signingKeys(join(folder, 'organizations/ordererOrganizations')).length, 2)
})

it('the stored CA enrolls, renews and revokes, with the plugin named in a file and the PIN in another', async () => {
  const identity = { use: 'pkcs11', options: { library: LIBRARY, token: 'main', pin: { file: 'pin' } } }
  writeFileSync(join(folder, 'pin'), `${PIN}\n`)
  writeFileSync(join(folder, 'network.json'), JSON.stringify({ organizations: ['Org1'], storage: { folder }, identity }))
  const stored = await openStoredCas(await loadConfigFile(join(folder, 'network.json')))
  try {
    const org1 = stored.get('Org1')
    assert.ok(presentedCertificate((await org1.enroll('alice')).certificate).isIssuedBy(org1.authority.certificate))
    const before = certificateIn(join(folder, PEER_MSP))
    await org1.renewAuthority()
    assert.equal(presentedCertificate((await org1.renew('peer0.org1')).certificate).publicKey, before.publicKey)
    assert.match(await org1.revoke('peer0.org1'), /BEGIN X509 CRL/)
    await assert.rejects(org1.renew('peer0.org1'), /was revoked/)
  } finally {
    await stored.release()
  }
  assert.deepEqual(signingKeys(folder), [])
  await assert.rejects(start(definition({ identity: hsm({ token: 'other' }) })), { code: 'CA_KEY_UNAVAILABLE' })
})

it('an existing key is imported into the token', async () => {
  const { file, id } = await withoutPeerKey()
  await assert.rejects(start(definition()), { code: 'PKCS11_KEY_NOT_FOUND', message: new RegExp(`peer0.org1.*${id}`) })
  importKey('main', file, id)
  await write(await start(definition()))
})

it("a key is found under Fabric's AltID, among others with that ID and beside keys with the usual one", async () => {
  const { file } = await withoutPeerKey()
  const altId = 'the AltID of peer0'
  const id = Buffer.from(altId).toString('hex')
  const options = definition({ identity: hsm({ altId }) })
  for (const namedCurve of ['P-256', 'P-384']) {
    writeFileSync(`${file}.other`, generateKeyPairSync('ec', { namedCurve }).privateKey.export({ format: 'pem', type: 'pkcs8' }))
    importKey('main', `${file}.other`, id)
  }
  await assert.rejects(start(options), { code: 'PKCS11_KEY_NOT_FOUND', message: /no key under altId matches/ })
  importKey('main', file, id)
  await assert.rejects(start(definition()), { code: 'PKCS11_KEY_NOT_FOUND', message: /set altId/ })
  const network = await start(options)
  await network.organization('Org1').addPeer('peer1.org1')
  await write(network)
})

it('a key that does not match the certificate is refused', async () => {
  const { file, id } = await withoutPeerKey()
  writeFileSync(file, generateKeyPairSync('ec', { namedCurve: 'P-256' }).privateKey.export({ format: 'pem', type: 'pkcs8' }))
  importKey('main', file, id)
  await assert.rejects(start(definition()), { code: 'NETWORK_BAD_CERTIFICATE', message: /does not match/ })
})

it('signing resumes after the token has dropped its sessions', async () => {
  const network = await start(definition())
  await write(network, 4)
  const api = new (createRequire(import.meta.url)('pkcs11js').PKCS11)()
  api.load(LIBRARY)
  for (const slot of api.C_GetSlotList(true)) api.C_CloseAllSessions(slot)
  await write(network, 4)
  await network.organization('Org1').enroll('bob')
})

it('wrong options get specific errors', async () => {
  process.env.WRONG_PIN = '000000'
  const cases: [Partial<Pkcs11Options>, string][] = [
    [{ token: 'other', pin: { env: 'WRONG_PIN' } }, 'PKCS11_PIN_REJECTED'],
    [{ pin: { env: 'UNSET_PIN' } }, 'PKCS11_OPTIONS_WRONG'],
    [{ token: 'absent' }, 'PKCS11_TOKEN_NOT_FOUND'],
    [{ library: join(folder, 'absent.so') }, 'PKCS11_LIBRARY_UNUSABLE'],
    [{ pin: PIN as never }, 'PLUGIN_BAD_OPTIONS'],
  ]
  for (const [options, code] of cases) await assert.rejects(start(definition({ identity: hsm(options) })), { code })
  await write(await start(definition()))
})

conformance(pkcs11, { describe, it, options: { ...hsm().options } })
