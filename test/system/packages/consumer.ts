import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { it } from 'vitest'
import { firstExample } from './readme-examples.ts'
import { type Installed, PACKAGES, shell, type Workspace } from './workspace.ts'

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
export function consumerTests(workspace: Workspace, installed: Installed): void {
  const entries = PACKAGES.flatMap((each) => each.entries)

  it('strict TypeScript 5 accepts every entry and the README examples', async () => {
    const cwd = await installed()
    // Other tests are using the project's node_modules, so the tools get their own.
    const tools = workspace.project('typescript', { 'package.json': '{}' })
    await shell(tools, 'npm install typescript@5 @types/node@24 zod@4')
    const examples = PACKAGES.flatMap(({ folder }) => Object.entries(firstExample(folder).files))
    const sources = [
      entries.map((entry, i) => `export * as entry${i} from '${entry}'\n`).join(''),
      ...examples.flatMap(([name, code]) => (name.endsWith('.ts') ? [code] : [])),
    ]
    const files = sources.map((code, i) => {
      writeFileSync(join(cwd, `source-${i}.mts`), code)
      return `source-${i}.mts`
    })
    const paths = { zod: [join(tools, 'node_modules/zod/index.d.ts')] }
    writeFileSync(
      join(cwd, 'tsconfig.json'),
      JSON.stringify({ compilerOptions: { ...STRICT, paths, typeRoots: [join(tools, 'node_modules/@types')] }, files }),
    )
    assert.match(await shell(tools, `npx tsc --version; npx tsc -p '${cwd}'`), /^Version 5\./)
  })

  it('CommonJS can require every entry', async () => {
    await shell(await installed(), `node --input-type=commonjs -e '${JSON.stringify(entries)}.forEach(require)'`)
  })
}
