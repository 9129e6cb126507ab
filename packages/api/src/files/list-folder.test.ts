import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { durableMarkPath } from './durable-mark.ts'
import { listFolder, listFolderSync } from './list-folder.ts'

/** Names that end with a slash are folders. */
function folderWith(names: readonly string[]): string {
  const folder = mkdtempSync(join(tmpdir(), 'heddle-list-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  for (const name of names) name.endsWith('/') ? mkdirSync(join(folder, name)) : writeFileSync(join(folder, name), '')
  return folder
}

it('finds a folder empty that has only what systems, editors and git leave behind', async () => {
  const folder = folderWith([
    ...['lost+found/', '.Trashes/', '.snapshot/', '..data/', '__MACOSX/', '@eaDir/', 'System Volume Information/'],
    ...['.DS_Store', '._main.block', '._.log-1.durable', '.gitignore', '.nfs0001', 'Thumbs.db', 'desktop.ini'],
    ...['cert.pem~', '#cert.pem#', '.#cert.pem', '.cert.pem.swp', 'cert.pem.bak', 'cert.pem.orig'],
  ])
  expect([await listFolder(folder), listFolderSync(folder)]).toEqual([[], []])
})

it('lists durable marks, and the folders of channels that are named like a foreign file', async () => {
  const mark = durableMarkPath('log-1')
  const folder = folderWith(['main.bak/', 'log-1', 'desktop.ini/', mark, 'main.bak.block'])
  expect(await listFolder(folder)).toEqual([mark, 'desktop.ini', 'log-1', 'main.bak', 'main.bak.block'])
})
