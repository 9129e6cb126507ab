import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { it } from 'vitest'
import { firstExample } from './readme-examples.ts'
import { type Installed, PACKAGES, shell } from './workspace.ts'

/** Without `skipLibCheck`, so the declarations of the packages and of what they import are checked too. */
const STRICT = {
  strict: true,
  exactOptionalPropertyTypes: true,
  noUncheckedIndexedAccess: true,
  verbatimModuleSyntax: true,
  target: 'ES2024',
  module: 'NodeNext',
  types: ['node'],
  noEmit: true,
}

/** Uses all packages from one project. */
export function consumerTests(installed: Installed): void {
  const entries = PACKAGES.flatMap((each) => each.entries)

  it('strict TypeScript 5 accepts every entry and the README examples', async () => {
    const cwd = await installed()
    const examples = PACKAGES.flatMap(({ folder }) => Object.entries(firstExample(folder).files))
    const sources = [
      entries.map((entry, i) => `export * as entry${i} from '${entry}'\n`).join(''),
      ...examples.flatMap(([name, code]) => (name.endsWith('.ts') ? [code] : [])),
    ]
    const files = sources.map((code, i) => {
      writeFileSync(join(cwd, `source-${i}.mts`), code)
      return `source-${i}.mts`
    })
    writeFileSync(join(cwd, 'strict.json'), JSON.stringify({ compilerOptions: STRICT, files }))
    assert.match(await shell(cwd, 'npx tsc --version; npx tsc -p strict.json'), /^Version 5\./)
  })

  it('CommonJS can require every entry', async () => {
    await shell(await installed(), `node --input-type=commonjs -e '${JSON.stringify(entries)}.forEach(require)'`)
  })
}
