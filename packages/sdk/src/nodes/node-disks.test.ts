import { mkdtempDisposableSync, readFileSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { NodeDisks } from './node-disks.ts'

it('makes Git ignore the data folder once, however many disks it opens', async () => {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'heddle-'))
  const file = join(folder.path, '.gitignore')
  const disks = new NodeDisks(folder.path)
  await Promise.all([disks.open('peer0'), disks.open('peer1'), disks.common()])
  expect(readFileSync(file, 'utf8').match(/^\/nodes$/gm)).toHaveLength(1)
  writeFileSync(file, '')
  await disks.open('peer0')
  expect(readFileSync(file, 'utf8')).toBe('')
})
