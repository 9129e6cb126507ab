import { readdirSync, readFileSync } from 'node:fs'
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

const entryFile = (entry: string): string => join(root, `packages/core/src/${entry}.ts`)
const pluginEntries = readdirSync(join(root, 'packages/core/src/plugin')).map((name) => `plugin/${name.replace('.ts', '')}`)

// A change to these lists changes the public API. After reviewing it, update them with `npx vitest run test/exports -u`.
it.each(['index', 'plugin', ...pluginEntries, 'host', 'chaincode'])(
  'the exports of core/src/%s.ts are those in test/exports',
  async (entry) => {
    await expect(`${exportsOf(entryFile(entry)).join('\n')}\n`).toMatchFileSnapshot(`exports/${entry}.txt`)
  },
)

it('the entry of each kind of plugin has at most 30 names', () => {
  const kinds = pluginEntries.filter((entry) => !/(tools|utilities|pipeline)$/.test(entry))
  expect(kinds.filter((entry) => exportsOf(entryFile(entry)).length > 30)).toEqual([])
})
