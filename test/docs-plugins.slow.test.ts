import { execFile } from 'node:child_process'
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { promisify } from 'node:util'
import type { ChaincodeRuntime } from '@heddle/api/chaincode-runtime'
import type { IdentityProvider } from '@heddle/api/identity'
import { FabricMSPConfig, MSPConfig, SerializedIdentity } from '@heddle/api/model'
import { type Environment, silentLogger, systemClock } from '@heddle/api/utilities'
import { createNetwork, defineChaincode, type Plugin } from '@heddle/sdk'
import { describe, expect, it } from 'vitest'
import { chaincodeRuntimeConformance, conformance, identityConformance, type TestApi } from '../packages/testkit/src/index.ts'
import { root } from './source-tree.ts'

const folder = join(root, '.cache', 'docs-plugins')
const kinds = ['ordering', 'bft-ordering', 'state-database', 'identity', 'chaincode-runtime', 'dissemination']
const page = ['write-a-plugin', 'test-a-plugin', ...kinds.map((kind) => `plugins/${kind}`)]
  .map((name) => readFileSync(join(root, `docs/guides/${name}.md`), 'utf8'))
  .join('')
const examples = new Map([...page.matchAll(/^```(?:ts|js) (\S+)\n(.*?)^```$/gms)].map(([, name, code]) => [name!, code!]))

const load = (name: string): Promise<Record<string, unknown>> => import(/* @vite-ignore */ pathToFileURL(join(folder, name)).href)

// Checks that the examples in the plugin author's guide work as written.
rmSync(folder, { recursive: true, force: true })
mkdirSync(folder, { recursive: true })
for (const [name, code] of examples) writeFileSync(join(folder, name), code)
// The repository's test configuration maps package names to the sources.
const tsconfig = { extends: '../../tsconfig.test.json', compilerOptions: { noEmit: true }, include: ['*.ts'] }
writeFileSync(join(folder, 'tsconfig.json'), JSON.stringify(tsconfig))

describe('the plugin guide', () => {
  it('has an example for every kind of plugin except the block store', () => {
    expect([...examples.keys()]).toEqual([
      'plain.mjs',
      'using.ts',
      'conformance.ts',
      'ordering.ts',
      'leader-ordering.ts',
      'direct-ordering.ts',
      'quorum-ordering.ts',
      'state-db.ts',
      'identity.ts',
      'banning-identity.ts',
      'ml-dsa-identity.ts',
      'ed448-identity.ts',
      'chaincode-runtime.ts',
      'dissemination.ts',
    ])
  })

  it('names no export, option or error code that does not exist, and its examples have no type errors', async () => {
    const tsc = join(root, 'node_modules/typescript/bin/tsc')
    const run = promisify(execFile)(process.execPath, [tsc, '-p', folder], { cwd: root })
    const { stdout } = await run.catch((error: { stdout: string }) => ({ stdout: error.stdout }))
    // The build reports errors in the sources.
    expect(stdout.split('\n').filter((line) => line.includes('docs-plugins') || line.startsWith('error'))).toEqual([])
  })

  it('has examples that each export a plugin, either frozen and branded or plain', async () => {
    for (const name of ['ordering.ts', 'state-db.ts', 'identity.ts', 'chaincode-runtime.ts', 'dissemination.ts', 'plain.mjs']) {
      const plugin = (await load(name)).default as Record<string, unknown>
      expect([typeof plugin.name, typeof plugin.provides, plugin.api, typeof plugin.create], name).toEqual([
        'string',
        'string',
        1,
        'function',
      ])
    }
  })
})

it('has an identity plugin on top of X.509 that rejects only the banned identities', async () => {
  const identity = { use: (await load('banning-identity.ts')).default as Plugin<'identity'>, options: { banned: ['mallory'] } }
  const notes = defineChaincode({ write: (stub, key, text) => stub.putState(key, Buffer.from(text)) })
  await using network = await createNetwork({ organizations: ['Org1'], identity, chaincodes: { notes: { chaincode: notes } } })
  const contractOf = async (name: string) => network.gateway(await network.organization('Org1').enroll(name)).contract('notes')
  await (await contractOf('alice')).submit('write', 'n1', 'hello')
  await expect((await contractOf('mallory')).submit('write', 'n1', 'hello')).rejects.toThrow('mallory is banned')
})

it('has a Byzantine protocol of one round that orders on four nodes', async () => {
  const ordering = (await load('quorum-ordering.ts')).default as Plugin<'ordering'>
  const notes = defineChaincode({ write: (stub, key, text) => stub.putState(key, Buffer.from(text)) })
  const chaincodes = { notes: { chaincode: notes } }
  await using network = await createNetwork({ organizations: ['Org1'], ordering, orderers: 4, chaincodes })
  await network.gateway('Org1').contract('notes').submit('write', 'n1', 'hello')
  expect(network.status().ordering).toBe('example-quorum')
})

const api: TestApi = { describe, it }

// Run the page's own conformance suites for its ordering, state database and dissemination plugins.
const { register } = (await load('conformance.ts')) as { register(api: TestApi): void }
register(api)

conformance((await load('ed448-identity.ts')).default as Plugin<'identity'>, api)

chaincodeRuntimeConformance(api, {
  name: 'the example of the plugin guide',
  isolated: false,
  async create() {
    type Create = (mspId: string, environment: Pick<Environment, 'clock' | 'logger'>, slow: number) => ChaincodeRuntime
    const { createRuntime } = (await load('chaincode-runtime.ts')) as { createRuntime: Create }
    const runtime = createRuntime('Org1MSP', { clock: systemClock, logger: silentLogger }, 100)
    return { runtime, dispose: () => runtime.stop() }
  },
})

identityConformance(api, {
  name: 'the example of the plugin guide',
  verifies: false,
  skips: [{ test: 'rejects an identity that claims another MSP ID', reason: 'names are the same in every MSP' }],
  async create() {
    const { provider } = (await load('identity.ts')) as { provider: IdentityProvider }
    const organizations = ['Org1MSP', 'Org2MSP'].map((mspId) => ({
      mspId,
      mspConfig: MSPConfig.encode({ type: 0, config: FabricMSPConfig.encode({ name: mspId }) }),
      members: (['client', 'peer', 'admin'] as const).map((role) => ({
        identity: SerializedIdentity.encode({ mspid: mspId, idBytes: Buffer.from(`${role}-1`) }),
        privateKey: new Uint8Array(0),
        roles: ['member', role] as const,
      })),
    }))
    const nameless = SerializedIdentity.encode({ mspid: 'Org1MSP', idBytes: Buffer.from('alice') })
    const refused = [{ what: 'without a role', identity: nameless, code: 'IDENTITY_MALFORMED' }]
    return { provider, organizations, refused, dispose: async () => {} }
  },
})
