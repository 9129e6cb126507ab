import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { checkPackage, createPackageFromTarballData, type Problem } from '@arethetypeswrong/core'
import { publint } from 'publint'
import { formatMessage } from 'publint/utils'
import { type Check, type Package, shell, type Workspace } from './workspace.ts'

/** Tests, fixtures and the compiler's cache. */
const UNWANTED_FILE = /\.(test|fixture)\.|\.tsbuildinfo$/

/** Lints each archive. */
export function lintChecks({ packages, archives }: Workspace): Check[] {
  return packages.flatMap((each) => [
    { title: `${each.name}: publint`, run: () => lintManifest(each) },
    // The CLI has only a command.
    ...(each.entries.length > 0 ? [{ title: `${each.name}: are-the-types-wrong`, run: () => lintTypes(each) }] : []),
    {
      title: `${each.name}: the archive has a README and a license, and no tests or caches`,
      async run() {
        const files = (await shell(archives, `tar -tzf '${each.archive}'`)).split('\n')
        const missing = ['package/README.md', 'package/LICENSE'].filter((file) => !files.includes(file))
        assert.deepEqual({ missing, unwanted: files.filter((file) => UNWANTED_FILE.test(file)) }, { missing: [], unwanted: [] })
      },
    },
  ])
}

async function lintManifest({ archive }: Package): Promise<void> {
  const tarball = new Uint8Array(readFileSync(archive)).buffer
  const { messages, pkg } = await publint({ pack: { tarball }, level: 'warning' })
  assert.deepEqual(
    messages.map((message) => formatMessage(message, pkg, { color: false })),
    [],
  )
}

async function lintTypes({ archive }: Package): Promise<void> {
  const result = await checkPackage(createPackageFromTarballData(new Uint8Array(readFileSync(archive))))
  assert.ok(result.types, 'the package has no types')
  // The packages are ES modules. Every supported Node version can `require` them, which the consumer checks verify.
  const isExpected = ({ kind }: Problem): boolean => kind === 'CJSResolvesToESM'
  assert.deepEqual(
    result.problems.filter((problem) => !isExpected(problem)),
    [],
  )
}
