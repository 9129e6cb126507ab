import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdir, mkdtemp, open, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { watchSources } from './watch.ts'

let folder: string
let changes: number
let next: PromiseWithResolvers<void>
let stop: () => void

beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'heddle-watch-'))
  for (const path of ['src/lib', 'node_modules/some', 'dist']) await mkdir(join(folder, path), { recursive: true })
  changes = 0
  next = Promise.withResolvers()
  stop = watchSources(folder, () => {
    changes++
    next.resolve()
    next = Promise.withResolvers()
  })
})
afterEach(async () => {
  stop()
  await rm(folder, { recursive: true })
})

async function write(path: string): Promise<void> {
  const seen = next.promise
  await writeFile(join(folder, path), `${Math.random()}`)
  await seen
}

it('reports changes in a folder, its subfolders and new subfolders', async () => {
  await write('package.json')
  await write('src/lib/index.ts')
  await write('src/lib/index.ts')
  const seen = next.promise
  await mkdir(join(folder, 'src/new'))
  await seen
  await write('src/new/index.ts')
})

it('reports changes in a folder that was replaced, as by a branch switch', async () => {
  await write('src/lib/index.ts')
  const seen = next.promise
  await rm(join(folder, 'src'), { recursive: true })
  await mkdir(join(folder, 'src/lib'), { recursive: true })
  await seen
  await write('src/lib/index.ts')
})

it('ignores the output of package managers and builds', async () => {
  for (const path of ['node_modules/some/index.js', 'dist/index.js', '.cache', 'src/index.ts~'])
    await writeFile(join(folder, path), '')
  // Once this later change is reported, the earlier ones would have been too.
  await write('src/index.ts')
  expect(changes).toBe(1)
})

it('ignores the file into which the process prints', async () => {
  await using log = await open(join(folder, 'output'), 'w')
  // The callback sees each event just before the watcher decides on it, and a change starts a timer.
  const script = `import { watchSources } from '${new URL('watch.ts', import.meta.url)}'
    watchSources('.', () => {}, (path) => {
      if (path === 'output') setImmediate(() => process.exit(process.getActiveResourcesInfo().includes('Timeout') ? 3 : 0))
    })
    console.log('deployed')`
  const child = spawn(process.execPath, ['--input-type=module', '-e', script], {
    cwd: folder,
    stdio: ['ignore', log.fd, 'inherit'],
  })
  expect(await once(child, 'exit')).toEqual([0, null])
})
