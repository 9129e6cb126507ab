import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import process from 'node:process'
import { expect, it, onTestFinished } from 'vitest'
import { loadIfInstalled, workingDirectory } from '../src/packages/load.ts'
import { writeFiles } from '../src/plugin/package-files.ts'

it('runs code from the working directory only for a command that asks for it', async () => {
  const [before, folder] = [process.cwd(), mkdtempSync(join(tmpdir(), 'heddle-load-'))]
  onTestFinished(() => {
    process.chdir(before)
    rmSync(folder, { recursive: true })
  })
  const files = { 'package.json': '{ "exports": "./index.mjs" }', 'index.mjs': 'export const isPlanted = true' }
  writeFiles(join(folder, 'node_modules/@heddle/planted'), files)
  process.chdir(folder)

  expect(await loadIfInstalled('@heddle/planted')).toBeUndefined()
  expect(await loadIfInstalled('@heddle/planted', workingDirectory())).toMatchObject({ isPlanted: true })
})
