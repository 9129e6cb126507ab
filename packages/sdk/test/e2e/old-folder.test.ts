import { mkdtemp, readdir, rm, stat } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { createNetwork, resolveConfig } from '@heddle/sdk'
import { captureNode, openStoredCas } from '@heddle/sdk/host'
import { afterEach, beforeEach, expect, it } from 'vitest'

let folder: string
const run = async () => (await createNetwork({ organizations: ['Org1'], storage: { folder }, log: { level: 'silent' } })).stop()
const paths = async () => (await readdir(folder, { recursive: true })).sort().map((path) => join(folder, path))
const changeTimes = async () => Promise.all([folder, ...(await paths())].map(async (path) => [path, (await stat(path)).ctimeMs]))

async function remove(names: RegExp): Promise<void> {
  const found = (await paths()).filter((path) => names.test(basename(path)))
  expect(found).not.toEqual([])
  for (const path of found) await rm(path, { recursive: true })
}

beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'heddle-old-'))
  await run()
})
afterEach(() => rm(folder, { recursive: true }))

const config = () => resolveConfig({ organizations: ['Org1'], storage: { folder } }, { from: 'code' })

it.each<[string, () => Promise<unknown>]>([
  ['a network', run],
  ['a backup', () => captureNode(config(), 'peer0.org1')],
  ['a CA', () => openStoredCas(config())],
])('%s refuses a folder of release 0.2, which has no owner files and no marks, and changes nothing', async (_, use) => {
  await remove(/^owner$|\.durable$/)
  const before = await changeTimes()
  await expect(use()).rejects.toMatchObject({
    code: 'NETWORK_DATA_TOO_OLD',
    message: expect.stringContaining('upgrade through 0.3'),
  })
  expect(await changeTimes()).toEqual(before)
})

it.each([
  ['whose owner files were removed', /^owner$/],
  ['that lost its marks in a power failure', /\.durable$/],
  ['that was restored and then lost its marks', /^(owner|blocks-index|state|history)$|\.durable$/],
])('opens a folder %s', async (_, names) => {
  await remove(names)
  await run()
})
