import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { checkPackage, createPackageFromTarballData, type Problem } from '@arethetypeswrong/core'
import { publint } from 'publint'
import { formatMessage } from 'publint/utils'
import { it } from 'vitest'
import { isFull } from '../support/settings.ts'
import { type Installed, PACKAGES, shell } from './workspace.ts'

/** Tests, fixtures and the compiler's cache. */
const UNWANTED_FILE = /\.(test|fixture)\.|\.tsbuildinfo$/

/** Lints each archive. */
export function lintTests(installed: Installed): void {
  const archives = async () => join(await installed(), 'vendor')
  for (const { name, archive, entries } of PACKAGES) {
    it(`${name}: publint`, async () => lintManifest(join(await archives(), archive)))
    // The CLI has only a command. The packages declare their types alike, so the short form checks one with several entries.
    if (isFull ? entries.length > 0 : name === '@heddle/storage')
      it(`${name}: are-the-types-wrong`, async () => lintTypes(join(await archives(), archive)))
    it(`${name}: the archive has a README and a license, and no tests or caches`, async () => {
      const files = (await shell(await archives(), `tar -tzf '${archive}'`)).split('\n')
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
