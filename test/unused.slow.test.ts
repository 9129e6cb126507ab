import { spawnSync } from 'node:child_process'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { packages, resolveImport, shipped } from './package-tree.ts'
import { root, type SourceFile } from './source-tree.ts'

it('knip finds no unused file, export or dependency', () => {
  const knip = join(root, 'node_modules/knip/bin/knip.js')
  const { status, stdout, stderr } = spawnSync(process.execPath, [knip, '--no-progress'], { cwd: root, encoding: 'utf8' })
  const advice = 'Remove what is unused, and declare what is unlisted. If a file is loaded by its path, add it to knip.ts.'
  expect(status, `${stdout}${stderr}${advice}`).toBe(0)
})

// For knip, a file that only a test imports is in use.
it('every file that ships is reached from an entry or a program, without a test', () => {
  const byPath = new Map(shipped.map((file) => [file.path, file]))
  const reached = new Set<SourceFile>()
  const visit = (file: SourceFile | undefined): void => {
    if (file === undefined || reached.has(file)) return
    reached.add(file)
    for (const { specifier } of file.imports) visit(resolveImport(file, specifier))
    // A bundler for browsers takes this file instead.
    visit(byPath.get(file.path.replace(/\.ts$/, '.browser.ts')))
    // A worker is started by its URL.
    for (const [, path] of file.code.matchAll(/'(\.\/[a-z0-9/-]+\.ts)'/g)) visit(resolveImport(file, path!))
  }
  for (const entry of packages.flatMap(({ entries }) => [...entries.values()])) visit(entry)
  for (const program of [
    'cli/src/main.ts',
    'cli/src/installer.ts',
    'chaincode-sandbox/src/guest/main.ts',
    'testkit/src/simulator/diagram/viewer.ts',
  ])
    visit(byPath.get(`packages/${program}`))
  expect(shipped.filter((file) => !reached.has(file)).map(({ path }) => path)).toEqual([])
})
