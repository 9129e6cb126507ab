import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { checkPackage, createPackageFromTarballData, type Problem } from '@arethetypeswrong/core'
import { publint } from 'publint'
import { formatMessage } from 'publint/utils'
import { it } from 'vitest'
import { PACKAGES, shell, type Workspace } from './workspace.ts'

/** Tests, fixtures and the compiler's cache. */
const UNWANTED_FILE = /\.(test|fixture)\.|\.tsbuildinfo$/

/** Lints each archive. */
export function lintTests(workspace: Workspace): void {
  for (const { name, archive, entries } of PACKAGES) {
    it(`${name}: publint`, () => lintManifest(join(workspace.archives, archive)))
    // The CLI has only a command.
    if (entries.length > 0) it(`${name}: are-the-types-wrong`, () => lintTypes(join(workspace.archives, archive)))
    it(`${name}: the archive has a README and a license, and no tests or caches`, async () => {
      const files = (await shell(workspace.archives, `tar -tzf '${archive}'`)).split('\n')
      const missing = ['package/README.md', 'package/LICENSE'].filter((file) => !files.includes(file))
      assert.deepEqual({ missing, unwanted: files.filter((file) => UNWANTED_FILE.test(file)) }, { missing: [], unwanted: [] })
    })
  }
}

async function lintManifest(archive: string): Promise<void> {
  const tarball = new Uint8Array(readFileSync(archive)).buffer
  const { messages, pkg } = await publint({ pack: { tarball }, level: 'warning' })
  assert.deepEqual(
    messages.map((message) => formatMessage(message, pkg, { color: false })),
    [],
  )
}

async function lintTypes(archive: string): Promise<void> {
  const result = await checkPackage(createPackageFromTarballData(new Uint8Array(readFileSync(archive))))
  assert.ok(result.types, 'the package has no types')
  // The packages are ES modules. Every supported Node version can `require` them, which the consumer tests verify.
  const isExpected = ({ kind }: Problem): boolean => kind === 'CJSResolvesToESM'
  assert.deepEqual(
    result.problems.filter((problem) => !isExpected(problem)),
    [],
  )
}
