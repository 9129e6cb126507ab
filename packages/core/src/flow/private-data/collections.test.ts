import { CollectionConfigPackage } from '@heddle/api/model'
import type { StateReader } from '@heddle/api/state-db'
import { expect, it, vi } from 'vitest'
import { CollectionReader } from './collections.ts'

it('reads a definition once for all its collections, and again for one that it lacks', async () => {
  const names = ['a', 'b', 'c']
  const read = vi.fn(() => {
    const config = names.map((name, i) => ({ staticCollectionConfig: { name, blockToLive: i } }))
    return [{ value: new Uint8Array(0) }, { value: CollectionConfigPackage.encode({ config }) }]
  })
  const reader = new CollectionReader({
    getMany: (namespace: string) => (namespace === 'lscc' ? read() : []),
  } as unknown as StateReader)
  const lifetimes = (...wanted: string[]) => Promise.all(wanted.map(async (name) => (await reader.get('cc', name))?.blockToLive))
  expect([await lifetimes('a', 'b'), await lifetimes('c')]).toEqual([[0, 1], [2]])
  expect(read).toHaveBeenCalledTimes(1)
  names.push('d')
  expect(await lifetimes('d', 'x', 'y')).toEqual([3, undefined, undefined])
  expect(read).toHaveBeenCalledTimes(2)
})
