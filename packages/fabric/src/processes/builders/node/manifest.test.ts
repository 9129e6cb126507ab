import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import type { BuildContext } from '../../builder.ts'
import { nodeBuilder } from './node-builder.ts'

it.each(['package.json', 'package-lock.json', 'npm-shrinkwrap.json'])('refuses a huge %s without parsing it', async (name) => {
  const folder = mkdtempSync(join(tmpdir(), 'heddle-manifest-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  writeFileSync(join(folder, 'package.json'), '{ "dependencies": { "left-pad": "1" } }')
  writeFileSync(join(folder, name), 'x'.repeat(8 * 2 ** 20 + 1))
  const context = { folder, isInstalled: true, options: {} } as BuildContext
  await expect(nodeBuilder.build(context)).rejects.toThrow('exceeds 8 MiB')
})
