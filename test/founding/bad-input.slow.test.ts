import { generateKeyPairSync, X509Certificate } from 'node:crypto'
import { mkdtemp, readdir, readFile, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Block } from '@heddle/api/ledger'
import { type Config, ConfigEnvelope, Envelope, FabricMSPConfig, MSPConfig, Payload } from '@heddle/api/model'
import { bft } from '@heddle/consensus-bft'
import { solo } from '@heddle/consensus-solo'
import { type NetworkConfig, type NetworkDefinition, prepareNetwork, resolveConfig, startNetwork } from '@heddle/sdk'
import { configEdits, exportBundle, foundChannel, inspectConfigBlock, joinChannel, parseBundle } from '@heddle/sdk/admin'
import { openStoredCas } from '@heddle/sdk/host'
import type { OrganizationBundle } from '@heddle/sdk/types'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { authority, pems, times } from '../../packages/identity-x509/test/support/identity/hand-made.fixture.ts'
import { memberDefinition } from './founding.ts'

const KEY = generateKeyPairSync('ec', { namedCurve: 'P-256' }).privateKey.export({ type: 'pkcs8', format: 'pem' }) as string
/** Written by `openssl ca -gencrl`, without an authority key identifier. */
const CRL_WITHOUT_ISSUER = `-----BEGIN X509 CRL-----
MIIBYDBKMA0GCSqGSIb3DQEBCwUAMBsxCjAIBgNVBAoMAUExDTALBgNVBAMMBGNh
LmEXDTI2MTIyODIxMTY0NVoXDTI3MDEwNjIxMTY0NVowDQYJKoZIhvcNAQELBQAD
ggEBACJ3Se1pid4QjPgGlQbCCW0mAbMevWtdu6RdB4+DrKP4rud8hxRNzqxMuCU5
pLbgJOkJaePRmLRP/1u6T9fXkOeFcdAooOnZljpsAspXV/1evjYvuNL14jBq9PM4
ySY5kq6paFAlZz2P9hm/h3p8j5LlBXdtoGv/ppnrTIb0Ktb/fz4dMpE3WGTN1dJn
dxMfEz/MhaPDiJ2MyPjiWcWEohQDPkvTEuzO74gK15OLWdwS/aEsdzkSIFMwovYe
Sn5ot9QUaKU14JCSMa8yIQT6RwQjcBWGGK/VrxRLub1nEo592usdnPuMftXMHh6r
v57+Yq8/J1TJmSwBS7Ko7qlZyW4=
-----END X509 CRL-----
`

let folder: string
let definition: NetworkDefinition
let config: NetworkConfig
/** `impostor` has Buyer's name and MSP ID, with other keys. */
let [buyer, seller, impostor] = [] as unknown as [OrganizationBundle, OrganizationBundle, OrganizationBundle]

const resolve = (given: NetworkDefinition) => resolveConfig(given, { from: 'code', base: import.meta.url })
const found = (name: string, ...bundles: OrganizationBundle[]) => foundChannel({ name, bundles, ordering: solo })
const withMsp = (bundle: OrganizationBundle, msp: object) => ({ ...bundle, msp: { ...bundle.msp, ...msp } })
const withPeer = (bundle: OrganizationBundle, node: object) => ({
  ...bundle,
  nodes: bundle.nodes.map((each) => (each.role === 'peer' ? { ...each, ...node } : each)),
})
const refusal = (code: string, text: string) => ({ code, message: expect.stringContaining(text) })

async function prepared(given: NetworkDefinition): Promise<OrganizationBundle> {
  await prepareNetwork(resolve(given))
  return exportBundle(resolve(given))
}

async function files(): Promise<Record<string, string>> {
  const entries = await readdir(config.folder!, { recursive: true, withFileTypes: true })
  const paths = entries.filter((entry) => entry.isFile()).map(({ parentPath, name }) => join(parentPath, name))
  return Object.fromEntries(await Promise.all(paths.map(async (path) => [path, await readFile(path, 'latin1')])))
}

/** Returns a config block as a dishonest founder could write it. */
function edited(genesis: Block, edit: (config: Config) => Config, number = 0): Block {
  const payload = Payload.decode(Envelope.decode(genesis.envelope(0).bytes).payload)
  const data = ConfigEnvelope.encode({ config: edit(ConfigEnvelope.decode(payload.data).config!) })
  return Block.create(number, new Uint8Array(0), [Envelope.encode({ payload: Payload.encode({ ...payload, data }) })])
}

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'heddle-bundles-'))
  definition = await memberDefinition(folder, 'Buyer', 1, 0)
  config = resolve(definition)
  buyer = await prepared(definition)
  impostor = await prepared({ ...definition, storage: { folder: join(folder, 'impostor') } })
  seller = await prepared({
    ...(await memberDefinition(folder, 'Seller', 1, 1)),
    nodes: { 'peer0.seller': 'seller.example:1', 'orderer0.seller': 'seller.example:2' },
  })
}, 120_000)

afterAll(() => rm(folder, { recursive: true }))

it("warns of a block that lacks the organization's revocations, or has them with a forged signature", async () => {
  const own = await memberDefinition(folder, 'Bank', 1, 0)
  const before = await prepared(own)
  const authorities = await openStoredCas(resolve(own))
  const crl = await authorities.get('Bank').revoke('client').finally(authorities.release)
  const der = Buffer.from(crl.replace(/-----.*-----/g, ''), 'base64')
  der[der.length - 1]! ^= 1
  const forged = `-----BEGIN X509 CRL-----\n${der.toString('base64')}\n-----END X509 CRL-----\n`
  await prepared(own)
  const warnings = async (channel: string, ...revocationLists: string[]) =>
    (await joinChannel(resolve(own), await found(channel, withMsp(before, { revocationLists }), seller))).warnings
  expect(await warnings('current', crl)).toEqual([])
  expect(await warnings('stale')).toEqual([expect.stringContaining('lacks the latest CRL')])
  expect(await warnings('forged', forged)).toEqual([expect.stringContaining('lacks the latest CRL')])
})

it("warns of a block in which another member's MSP is expensive", async () => {
  const own = await memberDefinition(folder, 'Carrier', 1, 0)
  const tlsRoots = pems(times(9, () => authority()))
  const { warnings } = await joinChannel(resolve(own), await found('slow', await prepared(own), withMsp(seller, { tlsRoots })))
  expect(warnings).toEqual([expect.stringMatching(/slow every node down: .* MSP SellerMSP/)])
})

describe('a bundle', () => {
  const text = (value: unknown) => () => JSON.stringify(typeof value === 'function' ? value() : value)

  it.each<[string, () => string]>([
    ['a root', text(() => withMsp(buyer, { roots: [buyer.msp.roots[0] + KEY] }))],
    ['an unknown field', text(() => ({ ...buyer, key: KEY }))],
    ['a name', text(() => ({ ...buyer, name: KEY }))],
    ['escaped text', () => JSON.stringify({ ...buyer, name: KEY }).replaceAll('PRIVATE', '\\u0050RIVATE')],
    ['a file that is not JSON', () => KEY],
  ])('is refused with a private key in %s, which the error does not quote', (_, bundle) => {
    const message = expect.not.stringContaining(KEY.split('\n')[1]!)
    expect(() => parseBundle(bundle())).toThrow(expect.objectContaining({ code: 'BUNDLE_PRIVATE_KEY', message }))
  })

  it.each<[string, () => string]>([
    ['not valid JSON', () => JSON.stringify(buyer).slice(0, -9)],
    ['not valid JSON', () => '['.repeat(500_000)],
    ['not an organization bundle', text(null)],
    ['format version', text(() => ({ ...buyer, version: 2 }))],
    ['larger than', () => JSON.stringify(buyer) + ' '.repeat(2 ** 21)],
    ['msp.secret is unknown', text(() => withMsp(buyer, { secret: 'x' }))],
    ['msp.roots[0]', text(() => withMsp(buyer, { roots: [KEY.replaceAll('PRIVATE KEY', 'CERTIFICATE')] }))],
    ['exactly one CERTIFICATE', text(() => withMsp(buyer, { tlsRoots: [`${buyer.msp.roots[0]}secret`] }))],
    ['more than 200', text(() => withMsp(buyer, { roots: Array(201).fill(buyer.msp.roots[0]) }))],
    ['is not valid in BuyerMSP', text(() => withMsp(buyer, { roots: impostor.msp.roots }))],
    ['does not have the orderer role', text(() => ({ ...withPeer(buyer, { role: 'orderer' }), sections: ['orderer'] }))],
    ['does not end with .buyer', text(() => withPeer(buyer, { name: 'peer0.seller' }))],
    ['cannot reach', text(() => withPeer(buyer, { address: '0.0.0.0:7050' }))],
    ['repeats the name', text(() => ({ ...buyer, nodes: [buyer.nodes[0], buyer.nodes[0]] }))],
  ])('is refused with the reason: %s', (reason, bundle) => {
    expect(() => parseBundle(bundle())).toThrow(expect.objectContaining(refusal('BUNDLE_INVALID', reason)))
  })
})

describe('founding', () => {
  const renamed = (bundle: OrganizationBundle) => ({ ...bundle, name: 'Other', group: 'Other', nodes: [] })

  it.each<[string, () => OrganizationBundle]>([
    ['MSP ID BuyerMSP', () => renamed(impostor)],
    ['name Buyer', () => withMsp(impostor, { mspId: 'OtherMSP' })],
    ['CA key', () => renamed(withMsp(impostor, { mspId: 'OtherMSP', roots: [...impostor.msp.roots, ...buyer.msp.roots] }))],
  ])('refuses a second bundle with the same %s', async (claim, other) => {
    await expect(found('main', buyer, seller, other())).rejects.toMatchObject(refusal('BUNDLE_CONFLICT', claim))
  })

  it("refuses another organization's address, and a channel that cannot be ordered", async () => {
    const squatter = withPeer(buyer, { address: 'SELLER.example:2' })
    await expect(found('main', squatter, seller)).rejects.toMatchObject(refusal('BUNDLE_CONFLICT', 'address'))
    await expect(found('main', buyer)).rejects.toMatchObject(refusal('NETWORK_BAD_ARGUMENT', 'orderers'))
    await expect(foundChannel({ name: 'main', bundles: [buyer, seller], ordering: bft })).rejects.toMatchObject({
      code: 'PLUGIN_NOT_SUITED',
    })
  })
})

describe('joining', () => {
  const own = '/Channel/Application/Buyer'
  const editOwn = async (edit: (config: Config) => Config) => edited(await found('main', buyer, seller), edit)
  const withModPolicy = (given: Config): Config => {
    const { values } = given.channelGroup!.groups.get('Application')!.groups.get('Buyer')!
    values.set('MSP', { ...values.get('MSP')!, modPolicy: '/Channel/Application/Seller/Admins' })
    return given
  }
  const changed = (msp: () => object) => () => found('main', withMsp(buyer, msp()), seller)
  const withEntry = (field: 'rootCerts' | 'tlsRootCerts' | 'revocationList', pem: () => string | Uint8Array) => () =>
    editOwn((given) => {
      const value = given.channelGroup!.groups.get('Application')!.groups.get('Buyer')!.values.get('MSP')!
      const outer = MSPConfig.decode(value.value)
      const msp = FabricMSPConfig.decode(outer.config)
      msp[field] = [...(field === 'rootCerts' ? msp.rootCerts : []), Buffer.from(pem())]
      value.value = MSPConfig.encode({ ...outer, config: FabricMSPConfig.encode(msp) })
      return given
    })
  /** OpenSSL reads the DER, and an MSP the PEM. */
  const smuggled = (list: 'roots' | 'tlsRoots') => () =>
    Buffer.concat([new X509Certificate(buyer.msp[list]![0]!).raw, Buffer.from(`\n-----END ${impostor.msp[list]![0]}`)])
  const withPolicy = (name: string, rule: string) => () =>
    editOwn((given) => configEdits.setPolicy(given, `${own}/${name}`, rule))
  /** Replaces the OID of ecdsa-with-SHA256 with an unknown one. An MSP does not check such a root's signature. */
  const unverifiable = (pem: string): string => {
    const hex = new X509Certificate(pem).raw.toString('hex').replaceAll('2a8648ce3d040302', '2a8648ce3d7f0302')
    return new X509Certificate(Buffer.from(hex, 'hex')).toString()
  }

  it.each<[string, string, () => Promise<Block>]>([
    ['CONSORTIUM_FOREIGN_BLOCK', 'is not a member', () => found('main', seller)],
    ['CONSORTIUM_CHANGED_ROOT', 'a root certificate that is not its own', () => found('main', impostor, seller)],
    ['CONSORTIUM_CHANGED_ROOT', 'a root certificate', changed(() => ({ roots: [...buyer.msp.roots, ...impostor.msp.roots] }))],
    ['CONSORTIUM_CHANGED_ROOT', 'a TLS root certificate', changed(() => ({ tlsRoots: impostor.msp.tlsRoots }))],
    ['CONSORTIUM_CHANGED_ROOT', 'an altered copy of its root', withEntry('rootCerts', () => unverifiable(buyer.msp.roots[0]!))],
    [
      'CONSORTIUM_CHANGED_ROOT',
      'an altered copy of its TLS root',
      withEntry('tlsRootCerts', () => buyer.msp.tlsRoots![0]! + impostor.msp.tlsRoots![0]!),
    ],
    ['CONSORTIUM_CHANGED_ROOT', 'root certificate that is not its own', withEntry('rootCerts', smuggled('roots'))],
    ['CONSORTIUM_CHANGED_ROOT', 'TLS root certificate that is not its own', withEntry('tlsRootCerts', smuggled('tlsRoots'))],
    [
      'CONSORTIUM_CHANGED_ROOT',
      'an altered copy',
      withEntry('tlsRootCerts', () =>
        Buffer.concat([new X509Certificate(impostor.msp.tlsRoots![0]!).raw, Buffer.from(`\n${buyer.msp.tlsRoots![0]}`)]),
      ),
    ],
    [
      'CONSORTIUM_CHANGED_MEMBER',
      'the role admin',
      withPolicy('Admins', "OR('BuyerMSP.admin', AND('SellerMSP.admin', 'BuyerMSP.client'))"),
    ],
    ['CONSORTIUM_CHANGED_MEMBER', 'own members alone', withPolicy('Admins', "OR('BuyerMSP.admin', 'LaterMSP.admin')")],
    ['CONSORTIUM_CHANGED_MEMBER', 'the role peer', withPolicy('Endorsement', "OR('BuyerMSP.member')")],
    ['CONSORTIUM_CHANGED_ROOT', 'accepts no one', withEntry('revocationList', () => CRL_WITHOUT_ISSUER)],
    ['CONSORTIUM_CHANGED_ROOT', 'organizational units', changed(() => ({ nodeOus: { peer: 'peer', admin: 'client' } }))],
    ['CONSORTIUM_CHANGED_MEMBER', 'evil.example:1', () => found('main', withPeer(buyer, { address: 'evil.example:1' }), seller)],
    ['CONSORTIUM_CHANGED_MEMBER', 'peer9.buyer', () => found('main', withPeer(buyer, { name: 'peer9.buyer' }), seller)],
    [
      'CONSORTIUM_CHANGED_MEMBER',
      `${own}/Admins`,
      () => editOwn((given) => configEdits.setPolicy(given, `${own}/Admins`, "OR('BuyerMSP.admin', 'SellerMSP.admin')")),
    ],
    ['CONSORTIUM_CHANGED_MEMBER', `${own}/MSP`, () => editOwn(withModPolicy)],
    [
      'CHANNEL_NOT_A_CONFIG_BLOCK',
      'not a genesis block',
      async () => edited(await found('main', buyer, seller), (given) => given, 3),
    ],
  ])('stores nothing and fails with %s: %s', async (code, reason, block) => {
    const before = await files()
    await expect(joinChannel(config, await block())).rejects.toMatchObject(refusal(code, reason))
    expect(await files()).toEqual(before)
  })

  it('warns of a widened policy in a block that seems to be from Fabric', async () => {
    const block = edited(
      await foundChannel({ name: 'shared', bundles: [buyer, seller], ordering: 'raft', base: import.meta.url }),
      (given) => {
        for (const { values } of given.channelGroup!.groups.get('Orderer')!.groups.values()) values.delete('Endpoints')
        return configEdits.setPolicy(given, `${own}/Admins`, "OR('BuyerMSP.member')")
      },
    )
    expect((await joinChannel(config, block)).warnings).toEqual([expect.stringContaining('does not require the role admin')])
  })

  it('keeps the first genesis block of a channel, and accepts it again', async () => {
    const [first, second] = [await found('kept', buyer, seller), await found('kept', seller, withPeer(buyer, {}))]
    const other = edited(second, (given) => configEdits.setBatchTimeout(given, 1))
    const { hash } = inspectConfigBlock(first)
    await expect(joinChannel(config, other, { hash })).rejects.toMatchObject(refusal('CONSORTIUM_FOREIGN_BLOCK', hash))
    expect(await joinChannel(config, first, { hash })).toMatchObject({ isNew: true, peers: ['peer0.buyer'], warnings: [] })
    const before = await files()
    await expect(joinChannel(config, other)).rejects.toMatchObject(refusal('CONSORTIUM_FOREIGN_BLOCK', 'has joined channel kept'))
    expect(await joinChannel(config, first)).toMatchObject({ isNew: false, hash })
    expect(await files()).toEqual(before)
    await expect(startNetwork(config)).rejects.toMatchObject(refusal('CONFIG_INVALID', 'load it again'))
    expect(resolve(definition).channels.map(({ name }) => name)).toContain('kept')
  })

  it('checks the later config block of an organization that is not a founder', async () => {
    const genesis = await found('later', seller)
    const later = async (channel: string, bundle: OrganizationBundle) => ({
      configBlock: edited(await found(channel, bundle, seller), (given) => ({ ...given, sequence: 1 }), 5),
    })
    await expect(joinChannel(config, genesis, await later('later', impostor))).rejects.toMatchObject({
      code: 'CONSORTIUM_CHANGED_ROOT',
    })
    await expect(joinChannel(config, genesis, await later('other', buyer))).rejects.toMatchObject({
      code: 'CONSORTIUM_FOREIGN_BLOCK',
    })
    expect(await joinChannel(config, genesis, await later('later', buyer))).toMatchObject({ isNew: true, peers: ['peer0.buyer'] })
    expect(await joinChannel(config, genesis)).toMatchObject({ isNew: false, peers: ['peer0.buyer'] })
  })

  it('checks the hashes of both blocks, and refuses to check only one', async () => {
    const genesis = await found('hashed', seller)
    const forged = edited(genesis, (given) => configEdits.setBatchTimeout(given, 1))
    const configBlock = edited(await found('hashed', buyer, seller), (given) => ({ ...given, sequence: 1 }), 5)
    const [hash, configHash] = [genesis, configBlock].map((block) => inspectConfigBlock(block).hash) as [string, string]
    const before = await files()
    for (const options of [
      { configBlock, hash: configHash },
      { configBlock, hash },
      { configBlock, configHash },
      { hash, configHash },
    ])
      await expect(joinChannel(config, forged, options)).rejects.toMatchObject(refusal('NETWORK_BAD_ARGUMENT', 'for each block'))
    await expect(joinChannel(config, forged, { configBlock, hash, configHash })).rejects.toMatchObject(
      refusal('CONSORTIUM_FOREIGN_BLOCK', 'block 0 has the hash'),
    )
    await expect(joinChannel(config, genesis, { configBlock, hash, configHash: hash })).rejects.toMatchObject(
      refusal('CONSORTIUM_FOREIGN_BLOCK', 'block 5 has the hash'),
    )
    expect(await files()).toEqual(before)
    expect(await joinChannel(config, genesis, { configBlock, hash, configHash })).toMatchObject({ isNew: true, hash })
  })

  it('keeps the newer config block when an earlier join is repeated', async () => {
    const genesis = await found('repeated', buyer, seller)
    const [earlier, later] = [5, 9].map((number) => {
      const configBlock = edited(genesis, (given) => ({ ...given, sequence: number }), number)
      return { configBlock, hash: inspectConfigBlock(genesis).hash, configHash: inspectConfigBlock(configBlock).hash }
    })
    await joinChannel(config, genesis, earlier)
    await joinChannel(config, genesis, later)
    await expect(joinChannel(config, genesis, earlier)).rejects.toMatchObject(refusal('CONSORTIUM_FOREIGN_BLOCK', 'is not newer'))
    await expect(joinChannel(config, genesis, { configBlock: earlier!.configBlock, replace: true })).rejects.toMatchObject(
      refusal('NETWORK_BAD_ARGUMENT', 'the hashes of both blocks'),
    )
    const { warnings } = await joinChannel(config, genesis, { ...earlier, replace: true })
    expect(warnings).toContainEqual(expect.stringContaining('block 5 replaces the stored block 9'))
  })
})

it.each<[string, object]>([
  ['exactly one organization', { organizations: ['Buyer', 'Seller'] }],
  ['has no effect in a consortium', { channels: { main: { batch: { timeout: 1 } } } }],
  ["has the name 'buyer' twice", { orderers: { organization: 'Buyer', mspId: 'OtherMSP' } }],
])('rejects the configuration of a member that %s', (reason, change) => {
  expect(() => resolve({ ...definition, ...change })).toThrow(reason)
})
