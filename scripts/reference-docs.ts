// Writes the reference pages that are generated from the code.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { REFERENCE_PAGES } from '../test/reference-pages.ts'
import { root } from '../test/source-tree.ts'

for (const [path, render] of Object.entries(REFERENCE_PAGES)) writeFileSync(join(root, path), await render())
