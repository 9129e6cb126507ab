import { mkdtempDisposable } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { LevelStateDB } from './level-state-db.ts'

it('reads only a few values at a time once it holds large ones, also after a restart', async () => {
  await using folder = await mkdtempDisposable(join(tmpdir(), 'heddle-large-values-'))
  const db = new LevelStateDB(folder.path, { cacheBytes: 0 })
  const keys = Array.from({ length: 128 }, (_, i) => `k${i}`)
  const answered = () => Promise.all([keys, keys.slice(0, 10)].map(async (each) => (await db.getMany('cc', each, 1000)).length))
  await db.open()
  for (const [blockNumber, bytes, expected] of [
    [1, 10, [128, 10]],
    [2, 2 << 20, [16, 1]],
  ] as const) {
    const version = { blockNumber, txNumber: 0 }
    await db.commit([{ namespace: 'cc', key: 'k0', value: new Uint8Array(bytes), metadata: undefined, version }], version)
    expect(await answered()).toEqual(expected)
    await db.close()
    await db.open()
    expect(await answered()).toEqual(expected)
  }
  expect(await db.getMany('cc', keys)).toHaveLength(keys.length)
  await db.close()
})
