import { readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { expect, it } from 'vitest'
import { root, withoutComments } from './source-tree.ts'

/** Returns the names that a module exports, types included. */
function exportsOf(file: string): string[] {
  const text = withoutComments(readFileSync(file, 'utf8'))
  const all = (pattern: RegExp): string[] => [...text.matchAll(pattern)].map((match) => match[1]!)
  const listed = all(/^export (?:type )?\{([^}]*)\}/gm).flatMap((list) => list.match(/\w+(?=\s*(?:,|$))/g) ?? [])
  const declared = all(/^export (?:\* as|interface|type|const|(?:abstract )?class|(?:async )?function\*?) (\w+)/gm)
  const forwarded = all(/^export (?:type )?\* from '([^']+)'/gm).flatMap((path) => exportsOf(join(dirname(file), path)))
  return [...new Set([...listed, ...declared, ...forwarded])].sort()
}

// A change to these lists changes the public API. After reviewing it, update them with `npx vitest run test/exports -u`.
it.each(['index', 'plugin', 'transport', 'host', 'chaincode'])(
  'the exports of core/src/%s.ts are those in test/exports',
  async (entry) => {
    const names = exportsOf(join(root, `packages/core/src/${entry}.ts`))
    await expect(`${names.join('\n')}\n`).toMatchFileSnapshot(`exports/${entry}.txt`)
  },
)
