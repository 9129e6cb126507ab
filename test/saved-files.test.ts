// Each kind of file that users supply, in each form in which ordinary tools save it.
import { createPrivateKey, X509Certificate } from 'node:crypto'
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, dirname, join } from 'node:path'
import { parseEnv } from 'node:util'
import { gzipSync } from 'node:zlib'
import { ConnectionOptionReader } from '@heddle/api/utilities'
import { newKeyFor } from '@heddle/identity-x509'
import { loadConfigFile } from '@heddle/sdk'
import { exportBundle, readBundle } from '@heddle/sdk/admin'
import { readCollectionsFile, readMspFolder, writeMspFolder } from '@heddle/sdk/host'
import { afterAll, describe, expect, it } from 'vitest'
import { serializeIdentity } from '../packages/api/src/model/messages/identities.ts'
import { isUnambiguousCreator } from '../packages/api/src/model/unambiguous-proposal.ts'
import { readManifest } from '../packages/cli/src/packages/manifest.ts'
import { readPemInput, readTextInput } from '../packages/cli/src/read-input.ts'
import { commandOutput } from '../packages/cli/test/run-command.fixture.ts'
import { identityOf } from '../packages/client/src/connect/credentials.ts'
import { readTargetFile } from '../packages/client/src/connect/target-file.ts'
import { parseChaincodePackage } from '../packages/core/src/lifecycle/packages/chaincode-package.ts'
import { parseIndexFiles } from '../packages/core/src/lifecycle/packages/index-files.ts'
import { packageSource } from '../packages/core/src/lifecycle/running/installed-chaincode.ts'
import { tar } from '../packages/core/test/support/lifecycle/packages/package.fixture.ts'
import { readFabricSettings } from '../packages/fabric/src/adopt/fabric-settings.ts'
import { readSigningRequest } from '../packages/identity-x509/src/ca/signing-request.ts'
import { rootAuthority } from '../packages/identity-x509/test/support/identity/msp.fixture.ts'
import { bearerTokens } from '../packages/rest/src/tokens.ts'

const scratch = mkdtempSync(join(tmpdir(), 'heddle-saved-'))
afterAll(() => rmSync(scratch, { recursive: true }))

const root = rootAuthority('ca.saved')
const user = root.issue({ enrollmentId: 'ann', role: 'client' })
const revocationList = root.revocationList()
const json = (value: unknown): string => `${JSON.stringify(value, undefined, 2)}\n`
const serialOf = (pem: string | undefined): string => new X509Certificate(pem!).serialNumber
const options = new ConnectionOptionReader(undefined, (message) => new Error(message))
const mspOf = (path: string) => readMspFolder(path.slice(0, path.lastIndexOf('msp') + 3), 'Org1MSP')
const packed = (metadata: Uint8Array) => gzipSync(tar({ 'metadata.json': metadata, 'code.tar.gz': gzipSync(tar({})) }))
const TOKEN = 'a'.repeat(40)

const organization = join(scratch, 'network.yaml')
await commandOutput(['org', 'init', 'Org1', '--host', '127.0.0.1', '--config', organization])
const bundle = await exportBundle(await loadConfigFile(organization))

interface Kind {
  readonly file: string
  readonly text: string
  /** Reads the file as the product does, and returns what matters of it. */
  read(path: string): unknown
  readonly value: unknown
}

const KINDS = {
  'network.yaml': {
    file: 'network.yaml',
    text: '# geprüft\norganizations:\n  - Org1\n',
    read: async (path) => (await loadConfigFile(path)).organizations[0]!.name,
    value: 'Org1',
  },
  collections: {
    file: 'collections.json',
    text: json([{ name: 'prices', policy: "OR('Org1MSP.member')", memberOnlyRead: false }]),
    read: readCollectionsFile,
    value: [{ name: 'prices', policy: "OR('Org1MSP.member')", memberOnlyRead: false }],
  },
  'connection profile': {
    file: 'profile.yaml',
    text: 'organizations:\n  Org1: { mspid: Org1MSP, peers: [a] }\npeers:\n  a:\n    url: grpc://127.0.0.1:7051\n',
    read: async (path) => (await readTargetFile(path, {})).peers[0]!.endpoint,
    value: { address: '127.0.0.1:7051', tls: false },
  },
  'MSP config.yaml': {
    file: 'msp/config.yaml',
    text: 'NodeOUs:\n  Enable: true\n  ClientOUIdentifier:\n    OrganizationalUnitIdentifier: client\n',
    read: async (path) => (await mspOf(path)).definition.nodeOus,
    value: { client: 'client' },
  },
  'MSP root': {
    file: 'msp/cacerts/a.pem',
    text: root.certificate,
    read: async (path) => serialOf((await mspOf(path)).definition.roots[0]),
    value: serialOf(root.certificate),
  },
  'MSP revocation lists': {
    file: 'msp/crls/crl.pem',
    text: revocationList.repeat(2),
    read: async (path) => (await mspOf(path)).definition.revocationLists,
    value: [revocationList.repeat(2)],
  },
  "a node's certificate": {
    file: 'msp/signcerts/cert.pem',
    text: user.certificate,
    read: async (path) => serialOf((await mspOf(path)).certificate),
    value: serialOf(user.certificate),
  },
  "a node's key": {
    file: 'msp/keystore/a_sk',
    text: user.privateKey!,
    read: async (path) => Buffer.from((await mspOf(path)).privateKey!),
    value: createPrivateKey(user.privateKey!).export({ format: 'der', type: 'pkcs8' }),
  },
  "a client's certificate": {
    file: 'cert.pem',
    text: user.certificate,
    read: async (certificate) => isUnambiguousCreator((await identityOf({ mspId: 'Org1MSP', certificate }, {})).identity),
    value: true,
  },
  "a client's key": {
    file: 'key.pem',
    text: user.privateKey!,
    read: async (privateKey) =>
      'signer' in (await identityOf({ mspId: 'Org1MSP', certificate: user.certificate, privateKey }, {})),
    value: true,
  },
  'signing request': {
    file: 'ann.csr',
    text: newKeyFor('ann').request,
    read: (path) => readSigningRequest(readPemInput(path)).commonName,
    value: 'ann',
  },
  "a server's TLS root": {
    file: 'ca.pem',
    text: root.certificate,
    read: (ca) => serialOf(options.tls({ ca })!.ca as string),
    value: serialOf(root.certificate),
  },
  password: { file: 'password', text: 'geprüft\n', read: (file) => options.secret({ file }, 'password')(), value: 'geprüft' },
  token: {
    file: 'token',
    text: `${TOKEN}\n`,
    async read(file) {
      const peer = { mspId: 'A', users: () => [{ name: 'ann', organization: 'A', mspId: 'A', identity: new Uint8Array(1) }] }
      const authenticate = await bearerTokens(peer as never, [{ file, identity: 'ann' }], undefined)
      return authenticate({ headers: { authorization: `Bearer ${TOKEN}` } } as never) !== undefined
    },
    value: true,
  },
  bundle: { file: 'org1.json', text: json(bundle), read: readBundle, value: bundle },
  'metadata.json': {
    file: 'metadata.json',
    text: json({ path: '', type: 'ccaas', label: 'shop' }),
    read: async (path) => (await parseChaincodePackage(packed(readFileSync(path)), true)).label,
    value: 'shop',
  },
  'connection.json': {
    file: 'connection.json',
    text: json({ address: 'shop:9999', dial_timeout: '10s', tls_required: true, root_cert: 'root' }),
    async read(path) {
      const code = gzipSync(tar({ 'connection.json': readFileSync(path) }))
      const source = await packageSource('id', { label: 'shop', type: 'ccaas', path: '', code }, 'peer0')
      return source.kind === 'server' && source.connection
    },
    value: { address: 'shop:9999', dialTimeout: 10_000, absence: expect.any(Number), tls: { rootCertificate: 'root' } },
  },
  'index file': {
    file: 'owner.json',
    text: json({ index: { fields: ['owner'] } }),
    read(path) {
      const { indexes, problems } = parseIndexFiles(
        new Map([['META-INF/statedb/couchdb/indexes/owner.json', readFileSync(path)]]),
      )
      if (problems[0] !== undefined) throw new Error(problems[0])
      return indexes[0]!.fields
    },
    value: ['owner'],
  },
  'package.json': {
    file: 'package.json',
    text: json({ name: 'shop' }),
    read: (path) => readManifest(dirname(path)).name,
    value: 'shop',
  },
  'core.yaml': {
    file: 'core.yaml',
    text: `peer:
  localMspId: Org1MSP
  mspConfigPath: .
  fileSystemPath: .
  listenAddress: 0.0.0.0:7051
  address: peer0:7051
  tls: { enabled: true, clientAuthRequired: true, cert: { file: . }, key: { file: . } }
`,
    read: async (path) => (await readFabricSettings(path, {})).mutualTls,
    value: true,
  },
  'variables file': {
    file: 'peer.env',
    text: 'CORE_PEER_ID=peer0\n',
    read: (path) => parseEnv(readTextInput(path)).CORE_PEER_ID,
    value: 'peer0',
  },
} satisfies Record<string, Kind>

type Name = keyof typeof KINDS

/** Saves a file in a new folder, beside an MSP if it belongs to one, and reads it. */
async function read(name: Name, content: string | Uint8Array): Promise<unknown> {
  const { file, read: readAt }: Kind = KINDS[name]
  const folder = mkdtempSync(join(scratch, 'file-'))
  const definition = { mspId: 'Org1MSP', roots: [root.certificate] }
  if (file.startsWith('msp/')) await writeMspFolder(join(folder, 'msp'), definition, { certificate: user.certificate })
  const path = join(folder, file)
  mkdirSync(dirname(path), { recursive: true })
  writeFileSync(path, content)
  return readAt(path)
}

const crlf = (text: string): string => text.replaceAll('\n', '\r\n')
const utf16 = (text: string): Buffer => Buffer.from(`\ufeff${crlf(text)}`, 'utf16le')
const FORMS: Record<string, (text: string) => string | Uint8Array> = {
  'UTF-8': (text) => text,
  'a byte order mark': (text) => `\ufeff${text}`,
  'UTF-16LE': utf16,
  'UTF-16BE': (text) => utf16(text).swap16(),
  CRLF: crlf,
  'trailing spaces': (text) => text.replaceAll('\n', '  \n'),
  'no last line feed': (text) => text.trimEnd(),
}

describe.each(Object.keys(KINDS) as Name[])('%s', (name) => {
  const { text, value }: Kind = KINDS[name]

  it.each(Object.entries(FORMS))('is read with %s', async (form, save) => {
    // A password may end in spaces.
    expect(await read(name, save(text))).toEqual(name === 'password' && form === 'trailing spaces' ? `${value}  ` : value)
  })
})

const withInvalidByte = (text: string, before: string | RegExp): Buffer => Buffer.from(text.replace(before, 'ü$&'), 'latin1')

it.each<[Name, string | RegExp]>([
  ['network.yaml', 'Org1'],
  ['collections', 'prices'],
  ['connection profile', 'Org1MSP'],
  ['MSP config.yaml', 'client'],
  ['MSP root', /(?<=\n)M/],
  ['MSP revocation lists', /(?<=\n)M/g],
  ["a node's certificate", /(?<=\n)M/],
  ["a node's key", /(?<=\n)M/],
  ["a client's certificate", /(?<=\n)M/],
  ['password', 'g'],
  ['token', 'a'],
  ['bundle', 'Org1MSP'],
  ['metadata.json', 'ccaas'],
  ['connection.json', 'root"'],
  ['index file', 'owner'],
  ['package.json', 'shop'],
  ['core.yaml', 'Org1MSP'],
  ['variables file', 'peer0'],
])('refuses an invalid byte in %s, and names the file', async (name, before) => {
  await expect(read(name, withInvalidByte(KINDS[name].text, before))).rejects.toThrow(basename(KINDS[name].file))
})

it.each<Name>([
  'network.yaml',
  'connection profile',
  'MSP config.yaml',
  'MSP root',
  'MSP revocation lists',
  "a client's certificate",
])('reads %s after a comment in another encoding', async (name) => {
  const { text, value } = KINDS[name]
  expect(await read(name, Buffer.concat([Buffer.from('# geprüft\n', 'latin1'), Buffer.from(text)]))).toEqual(value)
})

describe("Fabric's files mean what they mean to Go", () => {
  const upperKeys = /\w+"?:(?= |\n)/g

  it.each<Name>(['collections', 'metadata.json', 'connection.json', 'core.yaml'])(
    '%s has keys in any letter case',
    async (name) => {
      const { text, value } = KINDS[name]
      expect(
        await read(
          name,
          text.replace(upperKeys, (key) => key.toUpperCase()),
        ),
      ).toEqual(value)
    },
  )

  it.each<Name>(['network.yaml', 'connection profile', 'index file', 'bundle'])(
    '%s is refused with keys in another case',
    async (name) => {
      await expect(
        read(
          name,
          KINDS[name].text.replace(upperKeys, (key) => key.toUpperCase()),
        ),
      ).rejects.toThrow(KINDS[name].file)
    },
  )

  it.each<[Name, string, string, unknown]>([
    ['MSP config.yaml', 'true', 'yes', { client: 'client' }],
    ['MSP config.yaml', 'true', '"On"', { client: 'client' }],
    ['MSP config.yaml', 'true', 'TRUE', { client: 'client' }],
    ['MSP config.yaml', 'true', 'no', false],
    ['MSP config.yaml', 'true', '', false],
    ['MSP config.yaml', 'Enable', 'enable', false],
    ['MSP config.yaml', ': client', ': 007', { client: '007' }],
    ['MSP config.yaml', ': client', ': on', { client: 'on' }],
    ['MSP config.yaml', ': client', ': client\n---', { client: 'client' }],
    ['collections', 'false', 'false, "blockToLive": null', KINDS.collections.value],
    ['connection.json', '"10s"', '10000000000', KINDS['connection.json'].value],
    ['connection.json', 'true', 'false, "TLS_Required": true', KINDS['connection.json'].value],
    ['core.yaml', 'Required: true', 'Required: yes', true],
  ])('%s with %j as %j', async (name, from, to, value) => {
    expect(await read(name, KINDS[name].text.replace(from, to))).toEqual(value)
  })

  it.each<[Name, string, string, RegExp]>([
    ['MSP config.yaml', 'true', '"true"', /config.yaml.*NodeOUs.Enable must be true or false/],
    ['MSP config.yaml', 'true', '1', /config.yaml.*NodeOUs.Enable must be true or false/],
    ['MSP config.yaml', 'NodeOUs:', 'NodeOUs: true\nOther:', /config.yaml.*NodeOUs must be an object/],
    ['MSP config.yaml', '  Enable', '\tEnable', /config.yaml.*Tabs/],
    ['collections', 'false', '"false"', /collections.json.*memberOnlyRead must be true or false/],
    ['metadata.json', '""', '5', /metadata.json.*path must be a string/],
    ['connection.json', 'true', '"true"', /connection.json: tls_required must be true or false/],
    ['connection.json', 'true', 'true, "client_auth_required": 1', /connection.json: client_auth_required must be true/],
    ['core.yaml', 'Required: true', 'Required: required', /core.yaml: peer.tls.clientAuthRequired is 'required'/],
  ])('%s with %j as %j is refused', async (name, from, to, message) => {
    await expect(read(name, KINDS[name].text.replace(from, to))).rejects.toThrow(message)
  })

  it('an installed package opens whatever else its metadata has', async () => {
    const metadata = Buffer.from('{"label":"shop","type":"node","path":5,"author":"Müller"}', 'latin1')
    expect(await parseChaincodePackage(packed(metadata))).toMatchObject({ label: 'shop', type: 'node', path: '' })
  })
})

describe('a certificate is sent as peers accept it', () => {
  const { certificate } = user

  it.each([
    ['after a line of dashes', `-----\n${certificate}`],
    ['after text that starts like DER', `0 s:CN=ann\n${certificate}`],
    ['after parameters', `-----BEGIN EC PARAMETERS-----\nBggqhkjOPQMBBw==\n-----END EC PARAMETERS-----\n${certificate}`],
    ['with an empty line', certificate.replace('-----\n', '-----\n\n')],
    ['with an indented body', certificate.replace(/^(?=[^-\n])/gm, '  ')],
    ['with the old label', certificate.replaceAll('CERTIFICATE', 'X509 CERTIFICATE')],
  ])('%s', async (_, text) => {
    const plain = serializeIdentity('Org1MSP', certificate)
    expect(isUnambiguousCreator(serializeIdentity('Org1MSP', text))).toBe(false)
    expect((await identityOf({ mspId: 'Org1MSP', certificate: text }, {})).identity).toEqual(plain)
    expect(await read("a node's certificate", text)).toBe(serialOf(certificate))
  })

  it('and unchanged if they already do', async () => {
    const { identity } = await identityOf({ mspId: 'Org1MSP', certificate: crlf(certificate) }, {})
    expect(identity).toEqual(serializeIdentity('Org1MSP', crlf(certificate)))
  })
})

it('ignores entries of an MSP folder that are not its own', async () => {
  const mspFolder = join(scratch, 'stray')
  await writeMspFolder(mspFolder, { mspId: 'Org1MSP', roots: [root.certificate], revocationLists: [revocationList] }, user)
  const readBoth = async () => [
    await readMspFolder(mspFolder, 'Org1MSP'),
    (await identityOf({ mspId: 'Org1MSP', mspFolder }, {})).identity,
  ]
  const clean = await readBoth()
  for (const folder of ['cacerts', 'crls', 'signcerts', 'keystore']) {
    mkdirSync(join(mspFolder, folder, 'lost+found'))
    for (const name of ['.DS_Store', '._cert.pem', '.gitignore', 'Thumbs.db', 'desktop.ini', 'README'])
      writeFileSync(join(mspFolder, folder, name), Buffer.from([0, 5, 0xff]))
  }
  expect(await readBoth()).toEqual(clean)
  writeFileSync(join(mspFolder, 'crls', 'list.crl'), Buffer.from([0x30, 0x82]))
  await expect(readBoth()).rejects.toThrow('list.crl cannot be read: it is not PEM')
})
