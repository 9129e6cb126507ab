import { execFile } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import process from 'node:process'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { describe, expect, it, onTestFinished } from 'vitest'

const CHILD = fileURLToPath(new URL('./loaded-modules.fixture.ts', import.meta.url))

/** The module that implements each default, by the entry of its plugin. */
const IMPLEMENTATIONS = {
  '@heddle/consensus-solo': '/consensus-solo/dist/index.js',
  '@heddle/storage/memory': '/memory-state-db.js',
  '@heddle/storage/level': '/level-state-db.js',
  '@heddle/identity-x509': '/x509-identity-provider.js',
  '@heddle/chaincode-node/inline': '/inline-runtime.js',
  '@heddle/chaincode-node/process': '/process-isolate.js',
}

/** Runs a network in a child process, and returns the URLs of the modules that importing the SDK has loaded, and of all modules. */
async function modulesOf(from: string, replaced: object): Promise<{ imported: string[]; loaded: string[] }> {
  const folder = mkdtempSync(join(tmpdir(), 'heddle-defaults-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  const file = from === 'code' ? from : join(folder, 'network.yaml')
  const { stdout } = await promisify(execFile)(process.execPath, [CHILD, file, JSON.stringify(replaced)])
  return JSON.parse(stdout.trim().split('\n').at(-1)!)
}

async function defaultsLoaded(from: string, replaced: object): Promise<string[]> {
  const { loaded: urls } = await modulesOf(from, replaced)
  return Object.entries(IMPLEMENTATIONS).flatMap(([name, module]) => (urls.some((url) => url.endsWith(module)) ? name : []))
}

it('loads the code that assembles nodes only when a network starts', async () => {
  const { imported, loaded } = await modulesOf('code', {})
  const nodesIn = (urls: string[]) => urls.filter((url) => /\/core\/dist\/compose\/(peer|orderer)\.js$/.test(url))
  expect([nodesIn(imported).length, nodesIn(loaded).length]).toEqual([0, 2])
})

describe.each([
  ['code', '@heddle/storage/memory', '@heddle/chaincode-node/inline'],
  ['a file', '@heddle/storage/level', '@heddle/chaincode-node/process'],
])('a network from %s', (from, stateDb, chaincodeRuntime) => {
  const defaults = { ordering: '@heddle/consensus-solo', stateDb, identity: '@heddle/identity-x509', chaincodeRuntime }

  it('loads its four defaults if it chooses nothing', async () => {
    expect(await defaultsLoaded(from, {})).toEqual(Object.values(defaults))
  })

  it('loads no default if it replaces all four', async () => {
    expect(await defaultsLoaded(from, defaults)).toEqual([])
  })
})
