import { randomUUID } from 'node:crypto'
import { cp, mkdtemp, readdir, rm, stat } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { LevelHistory } from './level-history.ts'

let folder: string
beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'heddle-history-'))
})
afterEach(() => rm(folder, { recursive: true }))

const write = { namespace: 'cc', key: 'a', txNumber: 0 }
const heights = (from: number, to: number) =>
  Array.from({ length: to - from + 1 }, (_, i) => ({ blockNumber: to - i, txNumber: 0 }))

describe('LevelDB history', () => {
  it('returns a commit immediately, although blocks are written in batches', async () => {
    const history = await LevelHistory.open(join(folder, 'h'))
    for (let block = 0; block < 100; block++) {
      await history.commit(block, [write])
      if (block % 7 === 0) expect(await history.writes('cc', 'a', 3)).toEqual(heights(Math.max(0, block - 2), block))
    }
    const commits = [history.writes('cc', 'a', 1), history.commit(100, [write]), history.writes('cc', 'a', 1)]
    expect(await Promise.all(commits)).toEqual([heights(99, 99), undefined, heights(100, 100)])
    await history.close()
  })

  it('frees the writes of pruned blocks while commits go on, and finishes an interrupted pruning', async () => {
    const path = join(folder, 'h')
    const size = async () => {
      const tables = (await readdir(path)).filter((name) => /\.(ldb|log)$/.test(name))
      return (await Promise.all(tables.map((name) => stat(join(path, name))))).reduce((sum, { size }) => sum + size, 0)
    }
    const history = await LevelHistory.open(path)
    const others = () => Array.from({ length: 200 }, () => ({ ...write, key: randomUUID() }))
    for (let block = 0; block < 50; block++) await history.commit(block, [write, ...others()])
    await history.prune(45, AbortSignal.abort())
    const before = await size()
    await Promise.all([history.prune(45, new AbortController().signal), history.commit(50, [write])])
    expect(await history.writes('cc', 'a', 100)).toEqual(heights(45, 50))
    expect(await size()).toBeLessThan(before / 4)
    await history.close()
  })

  it('retains everything after a clean close', async () => {
    const history = await LevelHistory.open(join(folder, 'h'))
    for (let block = 0; block < 45; block++) await history.commit(block, [write])
    await history.close()
    const again = await LevelHistory.open(join(folder, 'h'))
    expect(again.savePoint()).toBe(44)
    expect(await again.writes('cc', 'a', 100)).toEqual(heights(0, 44))
    await again.close()
  })

  it('is complete up to its save point after a crash', async () => {
    const history = await LevelHistory.open(join(folder, 'h'))
    for (let block = 0; block < 45; block++) await history.commit(block, [write])
    // The copy is what the disk would contain if the process were killed now.
    await cp(join(folder, 'h'), join(folder, 'left'), { recursive: true })
    await history.close()
    const left = await LevelHistory.open(join(folder, 'left'))
    const savePoint = left.savePoint()!
    expect(savePoint).toBeGreaterThanOrEqual(31)
    expect(savePoint).toBeLessThan(44)
    expect(await left.writes('cc', 'a', 100)).toEqual(heights(0, savePoint))
    await left.close()
  })
})
