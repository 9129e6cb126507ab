import { spawnSync } from 'node:child_process'
import { mkdirSync, mkdtempDisposableSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import type { Project } from '../../builder.ts'
import { permissionFlags } from './permissions.ts'

it('keeps an installed package from escaping through a workspace link above the data folder', () => {
  using workspace = mkdtempDisposableSync(join(tmpdir(), 'heddle-permissions-'))
  const at = (path: string): string => `${workspace.path}/${path}`
  for (const folder of ['node_modules/plain', 'member', 'data/package']) mkdirSync(at(folder), { recursive: true })
  symlinkSync(at('member'), at('node_modules/member'))
  for (const file of ['key', 'node_modules/plain/index.js']) writeFileSync(at(file), '')
  const project = { folder: at('data/package'), isInstalled: true, options: {} } as Project
  const flags = permissionFlags(project, { main: 'index.js', scripts: {}, dependencies: [], devDependencies: [] })
  const canRead = (path: string): boolean =>
    spawnSync(process.execPath, [...flags, '-e', 'fs.readFileSync(process.argv[1])', at(path)]).status === 0
  expect(['node_modules/plain/index.js', 'node_modules/member/../key'].map(canRead)).toEqual([true, false])
})
