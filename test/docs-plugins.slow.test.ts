// @module-tag extended

import { execFile } from 'node:child_process'
import { cpSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { promisify, stripVTControlCharacters } from 'node:util'
import type { Plugin } from '@heddle/api'
import type { ChaincodeRuntime } from '@heddle/api/chaincode-runtime'
import type { IdentityProvider } from '@heddle/api/identity'
import { FabricMSPConfig, MSPConfig, SerializedIdentity } from '@heddle/api/model'
import { type Environment, silentLogger, systemClock } from '@heddle/api/utilities'
import { describe, expect, it } from 'vitest'
import { chaincodeRuntimeConformance, conformance, identityConformance, type TestApi } from '../packages/testkit/src/index.ts'
import { root } from './source-tree.ts'

const folder = join(root, '.cache', 'docs-plugins')
const read = (path: string): string => readFileSync(join(root, path), 'utf8')
const guides = ['README', 'testing', 'ordering', 'byzantine-ordering', 'state-database', 'identity', 'chaincode-runtime']
const page = guides.map((name) => read(`docs/plugins/${name}.md`)).join('')
const outputs = new Map([...page.matchAll(/^```text output of (\S+)\n(.*?)\n```$/gms)].map(([, name, text]) => [name!, text!]))
const examples = new Map([...page.matchAll(/^```(?:ts|js) (\S+)\n(.*?)^```$/gms)].map(([, name, code]) => [name!, code!]))

// The pages show once how to run the starter's contract on a plugin, and for the other plugins only say how to select them.
for (const [name, selection] of Object.entries({
  'quorum-ordering': 'ordering: plugin, orderers: 4',
  'state-db': 'stateDb: plugin',
  'chaincode-runtime': 'chaincodeRuntime: plugin({ slow: 500 })',
  dissemination: 'dissemination: plugin({ retryDelay: 20 })',
})) {
  const program = examples.get('try-ordering.ts')!.replace('./ordering.ts', `./${name}.ts`)
  examples.set(`try-${name}.ts`, program.replace(/ordering: plugin,\s+orderers: 2/, selection))
  outputs.set(`try-${name}.ts`, outputs.get('try-ordering.ts')!)
}

const load = (name: string): Promise<Record<string, unknown>> => import(/* @vite-ignore */ pathToFileURL(join(folder, name)).href)

// Checks that the examples in the plugin author's guide work as written.
rmSync(folder, { recursive: true, force: true })
cpSync(join(root, 'docs/plugins/examples'), folder, { recursive: true })
for (const [name, code] of examples) writeFileSync(join(folder, name), code)
// The subject for the simulator wraps any ordering plugin.
writeFileSync(join(folder, 'plugin.ts'), examples.get('leader-ordering.ts')!)
writeFileSync(join(folder, 'contract.ts'), read('packages/cli/templates/starter/src/contract.ts'))
// The repository's test configuration maps package names to the sources.
const tsconfig = { extends: '../../tsconfig.test.json', compilerOptions: { noEmit: true }, include: ['*.ts'] }
writeFileSync(join(folder, 'tsconfig.json'), JSON.stringify(tsconfig))

describe('the plugin guide', () => {
  it.each(['using.ts', 'conformance.ts', ...[...examples.keys()].filter((name) => name.startsWith('try-'))])(
    'shows the output of %s',
    async (name) => {
      const { stdout } = await promisify(execFile)(process.execPath, ['--test-reporter=spec', name], { cwd: folder })
      for (const text of outputs.get(name)!.split(/[…\n]/)) expect(stripVTControlCharacters(stdout)).toContain(text)
    },
  )

  it.each(['block-store', 'transport', 'certificate-authority'])('quotes the template for a %s', (kind) => {
    const [, excerpt] = /^```ts excerpt of \S+\n(.*?)^```$/ms.exec(read(`docs/plugins/${kind}.md`))!
    expect(read(`packages/cli/templates/${kind}.ts`)).toContain(excerpt)
  })

  it('quotes the example of dissemination', () => {
    const [, excerpt] = /^```ts excerpt of \S+\n(.*?)^```$/ms.exec(read('docs/plugins/dissemination.md'))!
    const unindented = (text: string): string => text.replace(/^ +/gm, '')
    expect(unindented(read('docs/plugins/examples/dissemination.ts'))).toContain(unindented(excerpt!))
  })

  it('shows a command that prints the rules', async () => {
    const [, script] = /^node -p "(.+)"$/m.exec(page)!
    const { stdout } = await promisify(execFile)(process.execPath, ['-p', script!], { cwd: folder })
    expect(stdout).toContain('StateDB\n  a new store is empty and has no save point\n')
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

const api: TestApi = { describe, it }

const pluginIn = async (name: string) => (await load(name)).default as Plugin
conformance(await pluginIn('direct-ordering.ts'), api)
conformance(await pluginIn('dissemination.ts'), { ...api, options: { retryDelay: 20 } })
conformance(await pluginIn('ordering.ts'), { ...api, without: ['durable'] })
conformance(await pluginIn('ed448-identity.ts'), api)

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
