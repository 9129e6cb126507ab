import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { renderErrorCatalog } from './error-catalog.ts'
import { root } from './source-tree.ts'

it('docs/errors.md lists exactly the declared error codes, each with its duty and meaning', async () => {
  expect(readFileSync(join(root, 'docs/errors.md'), 'utf8')).toBe(await renderErrorCatalog())
})

it('lists a code that is declared beside its port, outside any errors.ts', async () => {
  expect(await renderErrorCatalog()).toContain('`LEDGER_BLOCK_PRUNED`')
})
