import { type ChildProcess, spawn, spawnSync } from 'node:child_process'
import { createPrivateKey, X509Certificate } from 'node:crypto'
import { once } from 'node:events'
import { mkdir, mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import process from 'node:process'
import { createInterface } from 'node:readline'
import { fileURLToPath } from 'node:url'
import { newKeyFor } from '@heddle/identity-x509'
import { freePorts } from '@heddle/testkit'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { runCommand } from './run-command.fixture.ts'

const program = fileURLToPath(new URL('../dist/main.js', import.meta.url))

let folder: string
let config: string
beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'heddle-ca-'))
  config = join(folder, 'network.yaml')
  await writeFile(config, 'organizations: [Org1, Org2]\nstorage: { folder: ./data }\n')
})
afterAll(() => rm(folder, { recursive: true }))

const ca = (...args: string[]) => runCommand(['ca', ...args, '--config', config])
const json = (ran: { stdout: string }) => JSON.parse(ran.stdout) as Record<string, unknown>

describe('the CA in a data folder', () => {
  it("enrolls a user with attributes into an MSP folder in Fabric's layout", async () => {
    const ran = await ca('enroll', 'bob', '--attribute', 'role=auditor', '--affiliation', 'org1.audit', '--json')
    expect(ran.stderr).toBe('')
    const { msp, certificate } = json(ran) as { msp: string; certificate: string }
    expect(msp).toBe(join(folder, 'data/organizations/peerOrganizations/org1/users/Bob@org1/msp'))
    expect((await readdir(msp)).sort()).toEqual(['cacerts', 'config.yaml', 'keystore', 'signcerts'])
    expect(await readFile(join(msp, 'signcerts/cert.pem'), 'utf8')).toBe(certificate)
    const { subject } = new X509Certificate(certificate)
    expect(subject.split('\n').sort()).toEqual(['CN=bob', 'O=Org1', 'OU=audit', 'OU=client', 'OU=org1'])
    const [root] = await readdir(join(msp, 'cacerts'))
    const authority = new X509Certificate(await readFile(join(msp, 'cacerts', root!), 'utf8'))
    expect(new X509Certificate(certificate).verify(authority.publicKey)).toBe(true)
  })

  it('rejects a duplicate name', async () => {
    expect(await ca('enroll', 'bob')).toMatchObject({ status: 1, stderr: expect.stringContaining('CA_ALREADY_REGISTERED') })
  })

  it('certifies a CSR', async () => {
    const { request, privateKey } = newKeyFor('carol')
    const file = join(folder, 'carol.csr')
    await writeFile(file, request)
    const ran = await ca('enroll', 'carol', '--organization', 'Org2', '--csr', file)
    const certificate = new X509Certificate(ran.stdout)
    expect(certificate.checkPrivateKey(createPrivateKey(privateKey))).toBe(true)
    await writeFile(file, request.replace(/[A-Z]{5}/, 'AAAAA'))
    expect(await ca('enroll', 'dave', '--csr', file)).toMatchObject({
      status: 1,
      stderr: expect.stringContaining('CA_BAD_REQUEST'),
    })
  })

  it('lists, shows, revokes and prints CRLs', async () => {
    const { identities } = json(await ca('list', '--json')) as { identities: { name: string; serialNumber: string }[] }
    expect(identities.map(({ name }) => name)).toEqual(expect.arrayContaining(['admin', 'bob', 'peer0.org1']))
    const shown = json(await ca('show', '--json')) as { name: string; certificate: string }
    expect(shown.name).toBe('ca.org1')
    const { serialNumber } = identities.find(({ name }) => name === 'bob')!
    const pending = await ca('revoke', 'bob', '--json')
    expect([pending.status, json(pending)]).toMatchObject([1, { error: { code: 'COMMAND_REVOCATION_PENDING' } }])
    const { crl } = (json(pending).error as { data: { crl: string } }).data
    const authority = join(folder, 'authority.pem')
    await writeFile(authority, shown.certificate)
    const read = (pem: string) =>
      spawnSync('openssl', ['crl', '-text', '-noout', '-CAfile', authority], { input: pem, encoding: 'utf8' })
    const listed = read(crl)
    if (listed.error === undefined) {
      expect(listed.stderr).toContain('verify OK')
      expect(listed.stdout.replace(/\s/g, '').toLowerCase()).toContain(`serialnumber:${serialNumber}`)
    }
    // The revocation is persistent, so a later CRL includes it.
    expect(Buffer.from((await ca('crl')).stdout.replace(/-----[^-]+-----|\s/g, ''), 'base64').toString('hex')).toContain(
      serialNumber,
    )
    expect(await ca('revoke', 'nobody')).toMatchObject({ status: 1, stderr: expect.stringContaining('CA_UNKNOWN_CERTIFICATE') })
  })

  it('renews users, revoked users and peers, but not an orderer whose channels could not be updated first', async () => {
    const before = json(await ca('enroll', 'frank', '--attribute', 'role=auditor', '--json')) as {
      msp: string
      certificate: string
    }
    await ca('revoke', 'frank')
    expect((await ca('list')).stdout).toMatch(/^frank .* revoked$/m)
    const renewal = await ca('renew', 'frank', '--json')
    expect(renewal.stderr).toContain('frank was revoked')
    const { msp, certificate } = json(renewal) as typeof before
    expect(msp).toBe(before.msp)
    const [old, renewed] = [new X509Certificate(before.certificate), new X509Certificate(certificate)]
    expect(renewed.subject).toBe(old.subject)
    expect(renewed.publicKey.equals(old.publicKey)).toBe(false)
    expect(renewed.raw.includes('auditor')).toBe(true)
    const keys = await readdir(join(msp, 'keystore'))
    const key = await readFile(join(msp, 'keystore', keys[0]!), 'utf8')
    expect([keys.length, renewed.checkPrivateKey(createPrivateKey(key))]).toEqual([1, true])
    const peer = json(await ca('renew', 'peer0.org1', '--json')) as typeof before
    expect(peer.msp).toBe(join(folder, 'data/organizations/peerOrganizations/org1/peers/peer0.org1/msp'))
    expect(await readFile(join(peer.msp, 'signcerts/cert.pem'), 'utf8')).toBe(peer.certificate)
    const keepsKey = { status: 1, stderr: expect.stringContaining('keeps its key') }
    expect(await ca('renew', 'orderer0.orderer', '--organization', 'Orderer')).toMatchObject(keepsKey)
    const text = await readFile(config, 'utf8')
    const nodes = ['orderer0.orderer', 'peer0.org1', 'peer0.org2'].map((name, i) => `${name}: '127.0.0.1:${7050 + i}'`)
    await writeFile(config, `${text}nodes: { ${nodes.join(', ')} }\n`)
    expect(await ca('renew', 'orderer0.orderer', '--organization', 'Orderer')).toMatchObject(keepsKey)
    await writeFile(config, text)
    expect(await ca('renew', 'frnak')).toMatchObject({ status: 1, stderr: expect.stringContaining("did you mean 'frank'") })
  })

  it('reports invalid names and roles', async () => {
    expect(await ca('list', '--organization', 'Org3')).toMatchObject({
      status: 2,
      stderr: expect.stringContaining('expected one of Org1, Org2'),
    })
    expect(await ca('enroll', 'eve', '--role', 'king')).toMatchObject({
      status: 2,
      stderr: expect.stringContaining('client, admin'),
    })
    expect(await ca('register', 'eve')).toMatchObject({ status: 2, stderr: expect.stringContaining('heddle ca enroll') })
  })
})

describe('a CA service', () => {
  let up: ChildProcess
  let url: string
  let place: string
  beforeAll(async () => {
    place = join(folder, 'served')
    const [port] = await freePorts(1)
    url = `https://127.0.0.1:${port}`
    await mkdir(place)
    const file = join(place, 'network.yaml')
    await writeFile(file, `organizations: [{ name: Org1, ca: '127.0.0.1:${port}' }]\nstorage: { folder: ./data }\n`)
    up = spawn(process.execPath, [program, 'up', '--json', '--config', file], { stdio: ['ignore', 'pipe', 'inherit'] })
    const { value } = await createInterface({ input: up.stdout! })[Symbol.asyncIterator]().next()
    expect(JSON.parse(value as string)).toMatchObject({ event: 'ready' })
  })
  afterAll(async () => {
    const ended = once(up, 'exit')
    up.kill('SIGTERM')
    await ended
  })

  const at = (...args: string[]) => {
    const root = join(place, 'data/organizations/peerOrganizations/org1/tlsca/tlsca.org1-cert.pem')
    return spawnSync(process.execPath, [program, 'ca', ...args, '--url', url, '--tls-root', root], {
      encoding: 'utf8',
      cwd: place,
    })
  }

  it('reports an untrusted certificate instead of an unreachable service', async () => {
    const show = spawnSync(process.execPath, [program, 'ca', 'show', '--url', url], { encoding: 'utf8', cwd: place })
    expect(show).toMatchObject({ status: 2, stderr: expect.stringContaining('--tls-root FILE') })
  })

  it('registers, enrolls, lists and revokes an identity', async () => {
    const secret = (await readFile(join(place, 'data/nodes/ca.org1/registrar-secret'), 'utf8')).trim()
    const enrolled = at('enroll', 'admin', '--secret', secret, '--organization', 'Org1MSP', '--output', 'admin/msp', '--json')
    expect(enrolled.stderr).toBe('')
    expect(await readdir(join(place, 'admin/msp'))).toEqual(expect.arrayContaining(['cacerts', 'keystore', 'signcerts']))
    const asAdmin = (...args: string[]) => at(...args, '--identity', 'admin/msp')
    const registered = asAdmin('register', 'bob', '--secret', 'bobpw', '--attribute', 'role=auditor', '--json')
    expect(json(registered)).toMatchObject({ event: 'registered', name: 'bob', secret: 'bobpw' })
    expect(at('enroll', 'bob', '--secret', 'wrong')).toMatchObject({
      status: 1,
      stderr: expect.stringContaining('COMMAND_REFUSED'),
    })
    const bob = json(at('enroll', 'bob', '--secret', 'bobpw', '--key-type', 'ed25519', '--output', 'bob/msp', '--json')) as {
      certificate: string
      serialNumber: string
    }
    expect(new X509Certificate(bob.certificate).subject).toContain('CN=bob')
    expect(new X509Certificate(bob.certificate).publicKey.asymmetricKeyType).toBe('ed25519')
    expect(json(asAdmin('list', '--json'))).toMatchObject({
      identities: expect.arrayContaining([expect.objectContaining({ name: 'bob', role: 'client' })]),
    })
    const own = ['renew', 'bob', '--identity', 'bob/msp', '--json'] as const
    const [renewed, again] = [json(at(...own)), json(at(...own))] as (typeof bob)[]
    expect(renewed!.serialNumber).not.toBe(bob.serialNumber)
    expect(await readFile(join(place, 'bob/msp/signcerts/cert.pem'), 'utf8')).toBe(again!.certificate)
    expect(await readdir(join(place, 'bob/msp/keystore'))).toHaveLength(1)
    expect(at('renew', 'bob')).toMatchObject({ status: 2, stderr: expect.stringContaining('--identity') })
    expect(at('register', 'eve')).toMatchObject({ status: 2, stderr: expect.stringContaining('--identity') })
    const crl = () => Buffer.from(asAdmin('crl').stdout.replace(/-----[^-]+-----|\s/g, ''), 'base64').toString('hex')
    expect(asAdmin('revoke', renewed!.serialNumber)).toMatchObject({ status: 0 })
    expect(asAdmin('revoke', 'bob/msp/signcerts/cert.pem')).toMatchObject({ status: 0 })
    const bySerial = crl()
    expect([bob, renewed!, again!].map(({ serialNumber }) => bySerial.includes(serialNumber))).toEqual([false, true, true])
    expect(json(asAdmin('revoke', 'bob', '--json'))).toMatchObject({
      event: 'revoked',
      channels: ['main'],
      crl: expect.stringContaining('X509 CRL'),
    })
    expect(crl()).toContain(bob.serialNumber)
    for (const repeated of ['bob', bob.serialNumber]) expect(asAdmin('revoke', repeated)).toMatchObject({ status: 0 })
    expect(json(at('show', '--json'))).toMatchObject({ name: 'ca.org1' })
  })
})
