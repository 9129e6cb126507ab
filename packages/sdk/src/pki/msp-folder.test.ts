import { appendFile, mkdir, mkdtemp, readdir, readFile, rm, rmdir, stat, unlink, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pemBlock } from '@heddle/api/internal/model/pem'
import { type MspDefinition, mspConfig } from '@heddle/identity-x509/internal/ca/msp-definition'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { membershipOf, provider, rootAuthority, serialized } from '../../../identity-x509/test/support/identity/msp.fixture.ts'
import { readMspFolder, replaceMspIdentity, writeMspFolder } from './msp-folder.ts'

let folder: string
beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'heddle-msp-'))
})
afterEach(() => rm(folder, { recursive: true }))

const root = rootAuthority('ca.folder')
const inter = root.createIntermediate({ commonName: 'ica.folder' })
const tls = rootAuthority('tlsca.folder')
const admin = inter.issue({ enrollmentId: 'admin', role: 'admin', affiliation: 'trade' })
const peer = inter.issue({ enrollmentId: 'peer0', role: 'peer', affiliation: 'trade' })
const definition: MspDefinition = {
  mspId: 'Org1MSP',
  roots: [root.certificate],
  intermediates: [inter.certificate],
  admins: [admin.certificate],
  revocationLists: [inter.revocationList()],
  nodeOus: { client: 'client', peer: 'peer', admin: 'admin', orderer: 'orderer', certifier: inter.certificate },
  organizationalUnits: [{ unit: 'trade', certificate: inter.certificate }],
  tlsRoots: [tls.certificate],
}

it('reads back the definition and identity that were written', async () => {
  await writeMspFolder(folder, definition, peer)
  expect((await readdir(folder)).sort()).toEqual(
    ['admincerts', 'cacerts', 'config.yaml', 'crls', 'intermediatecerts', 'keystore', 'signcerts', 'tlscacerts'].sort(),
  )
  const read = await readMspFolder(folder, 'Org1MSP')
  expect(mspConfig(read.definition)).toEqual(mspConfig(definition))
  expect(read.certificate).toBe(peer.certificate)
  expect(read.privateKey).toEqual(pemBlock(peer.privateKey!).bytes)
  const signer = provider.signer(serialized(peer), read.privateKey!)
  expect(membershipOf(read.definition).identity(signer.identity).mspId).toBe('Org1MSP')
})

it.each(['cacerts', 'admincerts', 'tlscacerts', 'signcerts'])('refuses a private key in %s, which is published', async (name) => {
  await writeMspFolder(folder, definition, peer)
  const [file] = await readdir(join(folder, name))
  await appendFile(join(folder, name, file!), peer.privateKey!)
  await expect(readMspFolder(folder, 'Org1MSP')).rejects.toMatchObject({
    code: 'CA_BAD_FOLDER',
    message: expect.stringContaining(`${file} contains a private key`),
  })
})

it('makes the private key readable only by its owner and names it after its subject key identifier', async () => {
  await writeMspFolder(folder, definition, peer)
  const [name] = await readdir(join(folder, 'keystore'))
  expect(name).toMatch(/^[0-9a-f]{64}_sk$/)
  expect((await stat(join(folder, 'keystore', name!))).mode & 0o077).toBe(0)
})

it('reads a folder without config.yaml as having no NodeOUs, and one without signcerts as verify-only', async () => {
  await writeMspFolder(folder, definition)
  await unlink(join(folder, 'config.yaml'))
  const read = await readMspFolder(folder, 'Org1MSP')
  expect(read.definition.nodeOus).toBe(false)
  expect(read).toMatchObject({ certificate: undefined, privateKey: undefined })
})

it('rejects missing roots, a non-PEM file and invalid YAML, naming the file', async () => {
  const refusal = (text: RegExp) => expect.objectContaining({ code: 'CA_BAD_FOLDER', message: expect.stringMatching(text) })
  await expect(readMspFolder(folder, 'Org1MSP')).rejects.toEqual(refusal(/cacerts/))
  await writeMspFolder(folder, definition, peer)
  await writeFile(join(folder, 'config.yaml'), '{ NodeOUs: [')
  await expect(readMspFolder(folder, 'Org1MSP')).rejects.toEqual(refusal(/config\.yaml/))
  await writeMspFolder(folder, definition, peer)
  await mkdir(join(folder, 'cacerts', 'a-folder.pem'))
  await expect(readMspFolder(folder, 'Org1MSP')).rejects.toEqual(refusal(/a-folder\.pem cannot be read: EISDIR/))
  await rmdir(join(folder, 'cacerts', 'a-folder.pem'))
  await writeFile(join(folder, 'cacerts', 'zzz.pem'), 'nonsense')
  await expect(readMspFolder(folder, 'Org1MSP')).rejects.toEqual(refusal(/zzz\.pem/))
})

it('leaves a matching certificate and key after a renewal is interrupted at any step', async () => {
  await writeMspFolder(folder, definition, peer)
  const renewed = inter.issue({ enrollmentId: 'peer0 renewed', role: 'peer', affiliation: 'trade' })
  const own = { certificate: renewed.certificate, privateKey: renewed.privateKey! }
  const keys = async () => (await readdir(join(folder, 'keystore'))).sort()
  const [old] = await keys()
  const oldKey = await readFile(join(folder, 'keystore', old!))
  await replaceMspIdentity(folder, own)
  const [fresh] = await keys()
  expect(await keys()).toEqual([fresh])
  const read = async () => {
    const { certificate, privateKey } = await readMspFolder(folder, 'Org1MSP')
    return { certificate, privateKey }
  }
  expect(await read()).toEqual({ certificate: renewed.certificate, privateKey: pemBlock(renewed.privateKey!).bytes })
  // Simulates crashes before the old key is removed, before the new certificate is written, and while it is being
  // written.
  await writeFile(join(folder, 'keystore', old!), oldKey)
  expect((await read()).privateKey).toEqual(pemBlock(renewed.privateKey!).bytes)
  await writeFile(join(folder, 'signcerts', 'cert.pem'), peer.certificate)
  await writeFile(join(folder, 'signcerts', '.cert.pem.new'), renewed.certificate.slice(0, 100))
  expect(await read()).toEqual({ certificate: peer.certificate, privateKey: pemBlock(peer.privateKey!).bytes })
  await replaceMspIdentity(folder, own)
  expect(await keys()).toEqual([fresh])
  expect((await read()).certificate).toBe(renewed.certificate)
})
