import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { REFERENCE_PAGES } from './reference-pages.ts'
import { root } from './source-tree.ts'

const read = (path: string): string => readFileSync(join(root, path), 'utf8')

it.each(Object.entries(REFERENCE_PAGES))('%s is what `npm run docs:reference` writes', async (path, render) => {
  expect(read(path)).toBe(await render())
})

it('lists a code that is declared beside its port, outside any errors.ts', () => {
  expect(read('docs/errors.md')).toContain('`LEDGER_BLOCK_PRUNED`')
})

it('describes every configuration key, and not only its default', () => {
  expect(read('docs/reference/configuration.md').match(/^- `\S+` \([^)]*\):( Default.*)?$/gm) ?? []).toEqual([])
})
