import { mkdtemp, readFile, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished, vi } from 'vitest'
import { RealFile } from './real-file.ts'

interface Binding {
  fdatasync(fd: number, request: { oncomplete(error: Error): void }): void
}

/** The module keeps its own reference to `fs.fdatasync`, so only the native function can be replaced. */
function failNextSync(): void {
  const binding = (process as unknown as { binding(name: 'fs'): Binding }).binding('fs')
  const spy = vi.spyOn(binding, 'fdatasync').mockImplementationOnce((_, request) => {
    setImmediate(() => request.oncomplete(Object.assign(new Error('i/o error'), { code: 'EIO' })))
  })
  onTestFinished(() => spy.mockRestore())
}

it.each([false, true])(
  'discards what a failed sync covered, so that recovery cannot trust it (reserve: %s)',
  async (reserves) => {
    const folder = await mkdtemp(join(tmpdir(), 'heddle-sync-'))
    onTestFinished(() => rm(folder, { recursive: true }))
    const path = join(folder, 'log')
    const file = await RealFile.open(path, true, reserves)
    file.append([Buffer.from('synced, then truncated')])
    await file.datasync()
    await file.truncate(6)
    file.append([Buffer.from(' and lost')])
    failNextSync()
    for (let i = 0; i < 2; i++) await expect(file.datasync()).rejects.toMatchObject({ code: 'DISK_FAILED' })
    await file.close()
    expect(await readFile(path, 'utf8')).toBe('synced')
  },
)

it('lets the event loop run during an endless series of small reads', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'heddle-read-'))
  onTestFinished(() => rm(folder, { recursive: true }))
  const file = await RealFile.open(join(folder, 'log'), true, false)
  file.append([Uint8Array.from({ length: 256 }, (_, i) => i)])
  for (let turn = 0, at = 0; turn < 20; turn++) {
    let hasRun = false
    setImmediate(() => (hasRun = true))
    for (; !hasRun; at++) expect([...(await file.read(at % 256, 1))]).toEqual([at % 256])
  }
  await file.close()
  await expect(file.read(0, 1)).rejects.toMatchObject({ code: 'DISK_CLOSED' })
})
