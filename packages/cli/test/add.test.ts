// The package managers here only record their arguments. test/system/packages uses the real ones.
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, it, vi } from 'vitest'
import { parse } from 'yaml'
import { add } from '../src/actions/add.ts'
import { loadPackage } from '../src/packages/load.ts'
import { writeFiles } from '../src/plugin/package-files.ts'

let project: string
const read = (file: string) => readFileSync(join(project, file), 'utf8')
const run = (...names: string[]) => add(names, join(project, 'bin'), false, { print() {}, json() {}, log() {} })

beforeEach(() => {
  project = mkdtempSync(join(tmpdir(), 'heddle-add-'))
  mkdirSync(join(project, 'bin'))
  for (const name of ['npm', 'pnpm'])
    writeFileSync(join(project, 'bin', name), `#!/bin/sh\necho ${name} $1 >> bin/calls\ntest ! -e bin/fail\n`, { mode: 0o755 })
  vi.stubEnv('PATH', join(project, 'bin'))
})

afterEach(() => {
  vi.unstubAllEnvs()
  rmSync(project, { recursive: true })
})

it.each([
  ['explorr', "did you mean 'explorer'?"],
  ['kafka', "did you mean 'consensus-kafka'?"],
  ['postgresql', "did you mean 'statedb-postgres'?"],
  ['constructor', 'heddle add --help'],
  ['rest', 'there is no package.json'],
])('refuses %s in an empty folder', async (name, advice) => {
  await expect(run(name)).rejects.toMatchObject({ code: 'COMMAND_BAD_ARGUMENT', message: expect.stringContaining(advice) })
})

it('adds a package beside the SDK, and leaves a listed one in its section', async () => {
  writeFiles(project, {
    'package.json': JSON.stringify({ dependencies: { '@heddle/sdk': '*' }, devDependencies: { '@heddle/rest': '*' } }),
  })
  await run('gossip', '@heddle/rest')
  const { dependencies, devDependencies } = JSON.parse(read('package.json'))
  expect([dependencies, devDependencies].map(Object.keys)).toEqual([['@heddle/gossip', '@heddle/sdk'], ['@heddle/rest']])
  expect(read('bin/calls')).toBe('npm install\n')
})

it("builds the library of the HSM plugin, and keeps the user's other decisions on scripts", async () => {
  writeFiles(project, {
    'package.json': '{}',
    'pnpm-lock.yaml': '',
    'pnpm-workspace.yaml': '# mine\nallowBuilds: { esbuild: true, pkcs11js: false }',
  })
  await run('pkcs11', 'chaincode-sandbox')
  expect(parse(read('pnpm-workspace.yaml')).allowBuilds).toEqual({
    'classic-level': false,
    esbuild: true,
    pkcs11js: true,
    protobufjs: false,
  })
  expect(read('pnpm-workspace.yaml')).toContain('# mine')
  expect(read('bin/calls')).toBe('pnpm install\npnpm rebuild\n')
})

it.each([
  ['the package manager fails', { packageManager: 'pnpm@12.0.0' }, /`pnpm install.*failed/],
  ['an archive is missing', { devDependencies: { '@heddle/cli': 'file:vendor/cli.tgz' } }, /vendor.heddle-rest-\S+ is missing/],
])('changes no file if %s', async (_, manifest, message) => {
  writeFiles(project, { 'package.json': JSON.stringify(manifest), 'bin/fail': '' })
  await expect(run('rest')).rejects.toMatchObject({ code: 'COMMAND_INSTALL_FAILED', message: expect.stringMatching(message) })
  expect([read('package.json'), readdirSync(project)]).toEqual([JSON.stringify(manifest), ['bin', 'package.json']])
})

it('is named by a command that lacks a package', async () => {
  await expect(loadPackage('@heddle/absent/entry')).rejects.toThrow('`npx heddle add absent`')
})
