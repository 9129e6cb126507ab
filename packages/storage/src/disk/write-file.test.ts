import { mkdtemp, readdir, readFile, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { writeFileAtomic } from './write-file.ts'

it('concurrent writes of the same file all succeed', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'heddle-whole-'))
  try {
    const path = join(folder, 'authority.json')
    const contents = Array.from({ length: 20 }, (_, i) => `${i}`.repeat(1000))
    await Promise.all(contents.map((content) => writeFileAtomic(path, content)))
    expect(contents).toContain(await readFile(path, 'utf8'))
    expect(await readdir(folder)).toEqual(['authority.json'])
  } finally {
    await rm(folder, { recursive: true })
  }
})
