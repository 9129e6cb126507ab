import { mkdir, mkdtemp, rm, stat } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { openPath } from './os-user.ts'

it('opens the way to the builds, and nothing beside or above it', async () => {
  const parent = await mkdtemp(join(tmpdir(), 'heddle-path-'))
  onTestFinished(() => rm(parent, { recursive: true }))
  await mkdir(join(parent, 'data/peer/ledgers'), { recursive: true, mode: 0o700 })
  await openPath(join(parent, 'data'), join(parent, 'data/peer/builds'))
  const others = async (path: string) => (await stat(join(parent, path))).mode & 0o007
  expect(await Promise.all(['', 'data', 'data/peer', 'data/peer/builds', 'data/peer/ledgers'].map(others))).toEqual([
    0, 1, 1, 1, 0,
  ])
})
