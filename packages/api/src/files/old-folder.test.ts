import { memoryDisk } from '@heddle/storage/internal/disk/memory-disk'
import { expect, it } from 'vitest'
import { refuseOldFolder } from './old-folder.ts'

it.each([
  ['chain-start', 'accepted'],
  ['blocks-000000', 'NETWORK_DATA_TOO_OLD'],
])('a folder without an owner, whose indexed ledger has only %s, is %s', async (name, verdict) => {
  const disk = memoryDisk()
  for (const folder of ['blocks', 'blocks-index']) await disk.makeFolder(`ledgers/main/${folder}`)
  await (await disk.open(`ledgers/main/blocks/${name}`, { create: true })).close()
  const result = refuseOldFolder(disk).then(
    () => 'accepted',
    ({ code }) => code,
  )
  expect(await result).toBe(verdict)
})
