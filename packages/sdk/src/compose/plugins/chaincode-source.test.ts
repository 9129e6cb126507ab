import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import type { ChaincodeServerDefinition } from '@heddle/core/internal/config/definition'
import { configuredPackageId } from '@heddle/core/internal/lifecycle/packages/configured-package'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { resolveConfig } from '../../config/resolve-config.ts'
import { isSameCode, mainModuleOf, sourceOf } from './chaincode-source.ts'

let folder: string
let base: string
beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'heddle-chaincode-source-'))
  base = pathToFileURL(join(folder, 'network.yaml')).href
  for (const name of ['ca', 'key', 'certificate']) await writeFile(join(folder, `${name}.pem`), `the ${name}`)
})
afterAll(() => rm(folder, { recursive: true }))

const configOf = (server: string | ChaincodeServerDefinition) =>
  resolveConfig({ organizations: ['Org1'], chaincodes: { asset: { server } } }, { from: 'code', base }).chaincodes[0]!
const of = (server: string | ChaincodeServerDefinition, node = 'peer0.org1') => sourceOf(configOf(server), node, base)

describe('a chaincode server', () => {
  const ids = [configuredPackageId('asset', '1.0'), 'asset', 'asset:1.0']
  const tls = { rootCertificate: 'ca.pem', key: './key.pem', certificate: 'certificate.pem' }

  it('resolves to its address and the IDs under which it may register', async () => {
    const connection = { address: 'localhost:9999', dialTimeout: 3000 }
    expect(await of('localhost:9999')).toEqual({ kind: 'server', connection, ids })
    expect(await of({ address: 'localhost:9999', dialTimeout: 7, id: 'asset_1:abc' })).toEqual({
      kind: 'server',
      connection: { ...connection, dialTimeout: 7 },
      ids: ['asset_1:abc'],
    })
  })

  it('has one address for each peer, or one for all', async () => {
    const server = { address: { 'peer0.org1': 'one:1', 'peer0.org2': 'two:2' }, tls: false } as const
    expect(await of(server, 'peer0.org2')).toMatchObject({ connection: { address: 'two:2' } })
    await expect(of(server, 'peer0.org3')).rejects.toMatchObject({
      code: 'CONFIG_INVALID',
      message: expect.stringContaining('chaincodes.asset.server has no address for peer0.org3'),
    })
  })

  it('can connect to an address on which the peer listens', async () => {
    expect(await of({ listen: { 'peer0.org1': '127.0.0.1:7052' } })).toMatchObject({ connection: { listen: '127.0.0.1:7052' } })
    expect(await of({ listen: { 'peer0.org1': 'here:7052' }, tls })).toMatchObject({
      connection: { listen: 'here:7052', tls: { key: 'the key', certificate: 'the certificate', clientAuthority: 'the ca' } },
    })
  })

  it('reads TLS files relative to the configuration and names a missing one', async () => {
    expect(await of({ address: 'cc:1', tls: { ...tls, serverName: 'asset' } })).toMatchObject({
      connection: {
        tls: {
          rootCertificate: 'the ca',
          client: { key: 'the key', certificate: 'the certificate' },
          serverName: 'asset',
        },
      },
    })
    await expect(of({ address: 'cc:1', tls: { rootCertificate: 'lost.pem' } })).rejects.toMatchObject({
      code: 'CONFIG_INVALID',
      message: expect.stringContaining('lost.pem'),
    })
  })

  it('counts as different code at a different address', () => {
    expect(isSameCode(configOf('localhost:1'), configOf({ address: 'localhost:1' }))).toBe(true)
    expect(isSameCode(configOf('localhost:1'), configOf('localhost:2'))).toBe(false)
  })
})

it('the main module of a project must be inside it', async () => {
  for (const [name, main] of Object.entries({ good: 'index.js', bad: '../good/index.js' })) {
    await mkdir(join(folder, name))
    await writeFile(join(folder, name, 'package.json'), JSON.stringify({ main }))
    await writeFile(join(folder, name, 'index.js'), '')
  }
  expect(await mainModuleOf(join(folder, 'good'))).toMatch(/good\/index\.js$/)
  await expect(mainModuleOf(join(folder, 'bad'))).rejects.toMatchObject({ code: 'CHAINCODE_LOAD_FAILED' })
})
