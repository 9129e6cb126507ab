import { execFileSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, readdirSync, renameSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { silentLogger, systemClock } from '@heddle/api/utilities'
import { fileDisk } from '@heddle/storage/internal/disk/file-disk'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { CopyMarkers } from './copy-markers.ts'

let root: string
beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'heddle-markers-'))
  for (const folder of ['ledgers/main/blocks', 'bft/main']) mkdirSync(join(root, 'node', folder), { recursive: true })
})
afterEach(() => rmSync(root, { recursive: true }))

const run = (command: string) => execFileSync('sh', ['-c', command], { cwd: root })
const markers = (channel = 'main') =>
  new CopyMarkers(channel, () => ['bft'], { disk: fileDisk(join(root, 'node')), clock: systemClock, logger: silentLogger })

it.each([
  ['rm -r node && cp -a old node', 'blocks'],
  ['tar cf old.tar -C old . && rm -r node && mkdir node && tar xf old.tar -C node', 'blocks'],
  ['cp -a old/. node', 'blocks'],
  ['cp -a old/ledgers/main/blocks node/ledgers/main', 'blocks'],
  ['rm -r node/bft && cp -a old/bft node', 'votes'],
  ['cp -a old/bft/main node/bft', 'votes'],
  ['chmod -R g+rX node && chown -R "$(id -u)" node', undefined],
  ['mv node moved && mkdir node && mv moved/* node', undefined],
  ['rm -r node && cp -a unmarked node', undefined],
])('after `%s`, the copy is of: %s', async (command, expected) => {
  run('cp -a node unmarked')
  await markers().renew()
  run('cp -a node old')
  await markers().renew()
  run(command)
  // Each channel must find the copy, although they share the folder of the votes.
  await markers('other').renew()
  expect(await markers().findCopy()).toBe(expected)
  await markers().renew()
  expect(await markers().findCopy()).toBeUndefined()
})

it('tells a reused inode by its birth time', async () => {
  await markers().renew()
  const folder = join(root, 'node/ledgers/main/blocks')
  const [name] = readdirSync(folder)
  renameSync(join(folder, name!), join(folder, name!.replace(/\d+$/, '1')))
  // Birth times count once some file has changed since its birth.
  await expect.poll(() => run('chmod 700 node') && markers().findCopy()).toBe('blocks')
})
