// @module-tag extended

import { createPrivateKey, X509Certificate } from 'node:crypto'
import { cp, mkdtemp, readFile, rm } from 'node:fs/promises'
import { request as httpsRequest } from 'node:https'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { newKeyFor, presentedCertificate, signerOfKey } from '@heddle/identity-x509'
import {
  createNetwork,
  defineChaincode,
  definePlugin,
  type Network,
  type NetworkOptions,
  prepareNetwork,
  serializeIdentity,
  systemClock,
} from '@heddle/sdk'
import { hostOf, openStoredCas, readMspFolder, replaceMspIdentity, type StoredCa } from '@heddle/sdk/host'
import { freePorts } from '@heddle/testkit'
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest'
import { parseRevocationList } from '../../identity-x509/src/msp/revocation-list.ts'
import { resolveConfig } from '../../sdk/src/config/resolve-config.ts'
import { createToken, type SignedRequest } from '../src/identity/token.ts'
import ca from '../src/index.ts'
import { settingsOf } from '../src/options.ts'
import { Journal } from '../src/registry/journal.ts'

let folder: string
const running: Network[] = []
beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'heddle-ca-'))
})
afterEach(async () => {
  for (const network of running.splice(0).reverse()) await network.stop()
  await rm(folder, { recursive: true })
})

const notes = defineChaincode({ write: (stub, key, text) => stub.putState(key, Buffer.from(text)) })
const NODES = ['orderer0.orderer', 'peer0.org1']

async function definition(): Promise<NetworkOptions> {
  const [port, ...ports] = await freePorts(NODES.length + 1)
  return {
    organizations: [{ name: 'Org1', ca: `127.0.0.1:${port}` }],
    certificateAuthority: ca,
    chaincodes: { notes: { chaincode: notes } },
    storage: { folder },
    nodes: Object.fromEntries(NODES.map((name, i) => [name, `127.0.0.1:${ports[i]}`])),
  }
}

async function start(options: NetworkOptions): Promise<Network> {
  const network = await createNetwork(options)
  running.push(network)
  return network
}

const SECRET = 'nodes/ca.org1/registrar-secret'
const ORGANIZATION = 'organizations/peerOrganizations/org1'

/** Sends a request to the network's CA service. */
async function post(network: Network, path: string, body: object, authorization: (request: SignedRequest) => string) {
  const [{ address, tlsRoot }] = network.authorities as [Network['authorities'][number]]
  const uri = `/api/v1/${path}`
  const text = JSON.stringify(body)
  const headers = { authorization: authorization({ method: 'POST', uri, body: Buffer.from(text) }) }
  const answer = await new Promise<string>((resolve, reject) => {
    const call = httpsRequest({ ...address, path: uri, method: 'POST', ca: tlsRoot, headers }, (response) => {
      let all = ''
      response.on('data', (chunk) => (all += chunk)).on('end', () => resolve(all))
    })
    call.on('error', reject)
    call.end(text)
  })
  return JSON.parse(answer).result
}

/** Enrolls with a secret at the network's CA service. */
async function enroll(network: Network, id: string, secret: string) {
  const { privateKey, request } = newKeyFor(id)
  const basic = `Basic ${Buffer.from(`${id}:${secret}`).toString('base64')}`
  const { Cert } = await post(network, 'enroll', { certificate_request: request }, () => basic)
  const certificate = Buffer.from(Cert, 'base64').toString()
  return { certificate, identity: serializeIdentity('Org1MSP', certificate), sign: signerOfKey(privateKey) }
}

describe('a network with a CA service', () => {
  it('serves again once its full disk has room', async () => {
    let isFull = false
    const { append } = Journal.prototype
    using _ = vi.spyOn(Journal.prototype, 'append').mockImplementation(function (this: Journal, payload) {
      return isFull ? Promise.reject(Object.assign(new Error('no space'), { code: 'ENOSPC' })) : append.call(this, payload)
    })
    const network = await start(await definition())
    const secret = (await readFile(join(folder, SECRET), 'utf8')).trim()
    const failed = () => network.status().authorities[0]!.failed
    isFull = true
    await expect(enroll(network, 'admin', secret)).rejects.toThrow()
    expect(failed()).toMatchObject({ code: 'CA_SERVICE_REGISTER_FAILED' })
    isFull = false
    await expect.poll(failed).toBeUndefined()
    expect((await enroll(network, 'admin', secret)).certificate).toContain('BEGIN CERTIFICATE')
  })

  it('accepts a transaction from an identity that the service enrolled', async () => {
    const network = await start(await definition())
    const secret = (await readFile(join(folder, SECRET), 'utf8')).trim()
    const { identity, sign } = await enroll(network, 'admin', secret)
    const gateway = network.gateway({ mspId: 'Org1MSP', identity, signer: { sign } })
    await gateway.channel('main').contract('notes').submit('write', 'n1', 'hello')
  })

  it('runs the service in a separate process and across a restart', async () => {
    const options = await definition()
    await (await createNetwork(options)).stop()
    const secret = (await readFile(join(folder, SECRET), 'utf8')).trim()
    for (const _ of [1, 2]) {
      const network = await createNetwork({ ...options, only: ['ca.org1'] })
      expect(network.peers).toEqual([])
      expect(network.authorities.map(({ name }) => name)).toEqual(['ca.org1'])
      const { certificate } = await enroll(network, 'admin', secret)
      const kept = await readFile(join(folder, ORGANIZATION, 'tlsca/tlsca.org1-cert.pem'), 'utf8')
      expect(network.authorities[0]!.tlsRoot).toBe(kept)
      const root = await readFile(join(folder, ORGANIZATION, 'ca/ca-cert.pem'), 'utf8')
      expect(presentedCertificate(certificate).isIssuedBy(root)).toBe(true)
      await network.stop()
    }
  })

  it('keeps renewed node certificates when the folder is prepared again', async () => {
    const options = await definition()
    await (await createNetwork(options)).stop()
    const folderOf = join(folder, 'nodes/peer0.org1/msp')
    const { certificate } = await readMspFolder(folderOf, 'Org1MSP')
    const authoritys = join(folder, ORGANIZATION, 'peers/peer0.org1/msp')
    await cp(authoritys, join(folder, 'first'), { recursive: true })
    const after = (days: number) => ({ ...systemClock, now: () => Date.now() + days * 24 * 3600 * 1000 })
    const network = await createNetwork({ ...options, clock: after(250), log: { level: 'silent' } })
    await hostOf(network).certificates?.settled()
    await network.stop()
    const renewed = await readMspFolder(folderOf, 'Org1MSP')
    expect(renewed.certificate).not.toBe(certificate)
    // The CA's machine still has the first certificate, because the node renewed by itself.
    await rm(authoritys, { recursive: true })
    await cp(join(folder, 'first'), authoritys, { recursive: true })
    await prepareNetwork(resolveConfig(options, { from: 'code', base: import.meta.url }), { clock: after(250) })
    expect(await readMspFolder(folderOf, 'Org1MSP')).toEqual(renewed)
  })

  it('applies the revocations of the service to channels created later', async () => {
    const options = await definition()
    const first = await start(options)
    const secret = (await readFile(join(folder, SECRET), 'utf8')).trim()
    const admin = await enroll(first, 'admin', secret)
    const other = await enroll(first, 'admin', secret)
    const { serialNumber: serial, authorityKeyId: aki } = presentedCertificate(other.certificate)
    const revoked = await post(first, 'revoke', { serial, aki }, (request) => createToken(admin.certificate, request, admin.sign))
    expect(revoked.RevokedCerts).toHaveLength(1)
    await running.pop()!.stop()
    const second = await start({ ...options, channels: { main: {}, later: {} } })
    expect(() => second.channel('later').config.membership.identity(other.identity)).toThrow(
      expect.objectContaining({ code: 'IDENTITY_REVOKED' }),
    )
    second.channel('later').config.membership.identity(admin.identity)
  })

  it('applies the options maxEnrollments and reenrollExpired', async () => {
    const options = { maxEnrollments: 1, reenrollExpired: true }
    expect(settingsOf(options, 'Org1')).toMatchObject({ maxEnrollments: 1, reenrollExpired: true })
    const network = await start({ ...(await definition()), certificateAuthority: { use: ca, options } })
    const secret = (await readFile(join(folder, SECRET), 'utf8')).trim()
    await enroll(network, 'admin', secret)
    await expect(enroll(network, 'admin', secret)).rejects.toThrow()
  })

  it('refuses to run the same service twice', async () => {
    const options = await definition()
    await (await createNetwork(options)).stop()
    await start({ ...options, only: ['ca.org1'] })
    await expect(createNetwork({ ...options, only: ['ca.org1'] })).rejects.toMatchObject({ code: 'DISK_LOCKED' })
  })

  it('reports a failed service in the health check', async () => {
    const down = Promise.withResolvers<never>()
    const certificateAuthority = definePlugin<'certificateAuthority'>({
      name: 'failing',
      provides: 'certificateAuthority',
      capabilities: {},
      create: () => ({
        serve: async () => ({ address: { host: '127.0.0.1', port: 1 }, failed: down.promise, stop: async () => {} }),
        connect: () => ({ reenroll: () => Promise.reject(new Error('nobody')) }),
      }),
    })
    const network = await start({ ...(await definition()), certificateAuthority, operations: { port: 0 } })
    const health = async () => (await fetch(`http://127.0.0.1:${hostOf(network).operationsPort}/healthz`)).status
    expect(await health()).toBe(200)
    down.reject(new Error('the disk failed'))
    await down.promise.catch(() => {})
    expect(await health()).toBe(503)
    expect(network.status().authorities).toMatchObject([{ name: 'ca.org1', failed: { message: 'the disk failed' } }])
  })

  it('runs no service in a node process and rejects an unknown service name', async () => {
    const options = await definition()
    await (await createNetwork(options)).stop()
    const orderer = await start({ ...options, only: ['orderer0.orderer'] })
    expect(orderer.authorities).toEqual([])
    await expect(createNetwork({ ...options, only: ['ca.org2'] })).rejects.toMatchObject({ code: 'NETWORK_UNKNOWN_NAME' })
  })
})

describe('a CA and its service share one registry', () => {
  type Credentials = { certificate: string; privateKey: string }
  const configOf = (options: NetworkOptions) => resolveConfig(options, { from: 'code', base: import.meta.url })
  const signedBy = (own: Credentials) => (request: SignedRequest) =>
    createToken(own.certificate, request, signerOfKey(own.privateKey))
  const serialOf = ({ certificate }: { certificate: string }) => presentedCertificate(certificate).serialNumber
  const revokedIn = (crl: string) => parseRevocationList(Buffer.from(crl)).revoked

  async function credentialsIn(path: string): Promise<Credentials> {
    const { certificate, privateKey } = await readMspFolder(join(folder, path, 'msp'), 'Org1MSP')
    const key = createPrivateKey({ key: Buffer.from(privateKey!), format: 'der', type: 'pkcs8' })
    return { certificate: certificate!, privateKey: key.export({ format: 'pem', type: 'pkcs8' }).toString() }
  }

  /** Returns undefined if the service refuses. */
  async function reenroll(network: Network, own: Credentials): Promise<Credentials | undefined> {
    const { privateKey, request } = newKeyFor(presentedCertificate(own.certificate).commonName)
    const result = await post(network, 'reenroll', { certificate_request: request }, signedBy(own))
    return result?.Cert === undefined ? undefined : { certificate: Buffer.from(result.Cert, 'base64').toString(), privateKey }
  }

  async function offline<T>(options: NetworkOptions, work: (authority: StoredCa) => Promise<T>): Promise<T> {
    const authorities = await openStoredCas(configOf(options))
    return work(authorities.get('Org1')).finally(() => authorities.release())
  }

  async function serviceAlone() {
    const options = { ...(await definition()), certificateAuthority: { use: ca, options: { lifetimes: { member: 700 } } } }
    await prepareNetwork(configOf(options))
    return { options, service: await start({ ...options, only: ['ca.org1'] }) }
  }

  it.each(['running', 'stopped'])('replaces a leaked key that the node had renewed, with the service %s', async (state) => {
    let { options, service } = await serviceAlone()
    const first = await credentialsIn('nodes/peer0.org1')
    const leaked = (await reenroll(service, first))!
    await replaceMspIdentity(join(folder, 'nodes/peer0.org1/msp'), leaked)
    if (state === 'stopped') await running.pop()!.stop()
    const crl = await offline(options, (authority) => authority.revoke('peer0.org1'))
    expect(revokedIn(crl)).toEqual(new Set([first, leaked].map(serialOf)))
    const replacement = await offline(options, (authority) => authority.renew('peer0.org1'))
    await prepareNetwork(configOf(options))
    expect((await credentialsIn('nodes/peer0.org1')).certificate).toBe(replacement.certificate)
    if (state === 'stopped') service = await start({ ...options, only: ['ca.org1'] })
    expect(await reenroll(service, first)).toBeUndefined()
    expect(await reenroll(service, leaked)).toBeUndefined()
    expect(await reenroll(service, replacement)).toBeDefined()
  })

  it('revokes the certificates that a key obtains while it is being revoked', async () => {
    const { options, service } = await serviceAlone()
    const obtained = [await credentialsIn('nodes/peer0.org1')]
    const attack = async () => {
      while (obtained.length < 500) {
        const next = await reenroll(service, obtained.at(-1)!)
        if (next === undefined) return
        obtained.push(next)
      }
    }
    const [crl] = await Promise.all([offline(options, (authority) => authority.revoke('peer0.org1')), attack()])
    expect(obtained.map(serialOf).filter((serial) => !revokedIn(crl).has(serial))).toEqual([])
  })

  it('revokes an identity that only the service knows, and disables its secret', async () => {
    const { options, service } = await serviceAlone()
    const admin = await credentialsIn(`${ORGANIZATION}/users/Admin@org1`)
    const { secret } = await post(service, 'register', { id: 'bob', affiliation: '.' }, signedBy(admin))
    const bob = await enroll(service, 'bob', secret)
    expect(revokedIn(await offline(options, (authority) => authority.revoke('bob')))).toContain(serialOf(bob))
    await expect(enroll(service, 'bob', secret)).rejects.toThrow()
  })

  it('revokes through the service the certificates that were issued offline', async () => {
    const { options, service } = await serviceAlone()
    const renew = () => offline(options, (authority) => authority.renew('peer0.org1'))
    const issued = [await credentialsIn('nodes/peer0.org1'), await renew(), await renew()]
    const admin = await credentialsIn(`${ORGANIZATION}/users/Admin@org1`)
    const { CRL } = await post(service, 'revoke', { id: 'peer0.org1', gencrl: true }, signedBy(admin))
    expect(revokedIn(Buffer.from(CRL, 'base64').toString())).toEqual(new Set(issued.map(serialOf)))
  })

  it('revokes a re-enrolled certificate through a channel', async () => {
    const network = await start(await definition())
    await network.organization('Org1').enroll('bob')
    const renewed = (await reenroll(network, await credentialsIn(`${ORGANIZATION}/users/Bob@org1`)))!
    await network.channel('main').revoke('Org1', 'bob')
    expect(() => network.channel('main').config.membership.identity(serializeIdentity('Org1MSP', renewed.certificate))).toThrow(
      expect.objectContaining({ code: 'IDENTITY_REVOKED' }),
    )
    expect(await reenroll(network, renewed)).toBeUndefined()
  })
})

it('issues certificates that are valid under the expired CA certificate after a late renewal', async () => {
  const options = await definition()
  const past = Date.now() - (15 * 365 + 30) * 24 * 3_600_000
  await (await createNetwork({ ...options, clock: { ...systemClock, now: () => past } })).stop()
  const authorities = await openStoredCas(resolveConfig(options, { from: 'code', base: import.meta.url }))
  const end = presentedCertificate(authorities.get('Org1').authority.certificate).notAfter
  expect(end).toBeLessThan(Date.now())
  for (const name of ['Org1', 'Orderer']) await authorities.get(name).renewAuthority()
  await authorities.release()
  const network = await start(options)
  const { certificate } = await enroll(network, 'admin', (await readFile(join(folder, SECRET), 'utf8')).trim())
  expect(Date.parse(new X509Certificate(certificate).validFrom)).toBeLessThan(end)
})
