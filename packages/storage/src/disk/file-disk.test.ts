import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { cp, mkdir, mkdtemp, readFile, rm, stat, symlink, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setImmediate } from 'node:timers/promises'
import { Worker } from 'node:worker_threads'
import { diskError } from '@heddle/api/internal/ports/disk-errors'
import { afterEach, beforeEach, describe, it } from 'vitest'
import { fileDisk } from './file-disk.ts'
import { type ProcessContext, takeLock } from './folder-lock.ts'
import { memoryDisk } from './memory-disk.ts'

let root: string
beforeEach(async () => {
  root = await mkdtemp(join(tmpdir(), 'heddle-disk-'))
})
afterEach(() => rm(root, { recursive: true }))

/** Starts a process that holds a folder's lock until it is killed. */
async function holder(folder: string, here?: ProcessContext, parent?: readonly string[]) {
  const module = JSON.stringify(new URL('./folder-lock.ts', import.meta.url).href)
  const args = JSON.stringify([folder, here ?? null])
  const script = `const { takeLock } = await import(${module}); const [folder, here] = ${args}; globalThis.lock = await takeLock(folder, here ?? undefined); console.log('held'); setInterval(() => {}, 1e6)`
  const command = [process.execPath, '--input-type=module', '-e', script]
  const [program, ...rest] = parent === undefined ? command : [...parent, ...command]
  const child = spawn(program!, rest, { stdio: ['ignore', 'pipe', 'ignore'] })
  const ended = once(child, 'exit').then(() => Promise.reject(new Error('the process ended')))
  await Promise.race([once(child.stdout, 'data'), ended])
  ended.catch(() => {})
  return child
}

describe('file disk', () => {
  it('rejects a folder that a live process has locked, and locks it once that process is killed', async () => {
    const child = await holder(root)
    await assert.rejects(fileDisk(root).lock(''), (error: { code: string; message: string }) => {
      assert.equal(error.code, 'DISK_LOCKED')
      assert.match(error.message, new RegExp(`process ${child.pid}`))
      return true
    })
    child.kill('SIGKILL')
    await once(child, 'exit')
    const lock = await fileDisk(root).lock('')
    await lock.release()
  })

  it.skipIf(process.platform === 'win32')('restricts a secret file to its owner, even if it already exists', async () => {
    const modeOf = async (name: string): Promise<number> => (await stat(join(root, name))).mode & 0o777
    await (await fileDisk(root).open('new', { create: true, secret: true })).close()
    assert.equal(await modeOf('new'), 0o600)
    await writeFile(join(root, 'old'), '', { mode: 0o644 })
    await (await fileDisk(root).open('old', { secret: true })).close()
    assert.equal(await modeOf('old'), 0o600)
  })

  it('rejects a second lock on the same folder within one process', async () => {
    const lock = await fileDisk(root).lock('')
    await assert.rejects(fileDisk(join(root, '.')).lock(''), { code: 'DISK_LOCKED' })
    await lock.release()
    await (await fileDisk(root).lock('')).release()
  })

  it('can lock a copy of a locked folder, but not the folder itself through another path', async () => {
    const folder = join(root, 'data')
    await mkdir(folder)
    const child = await holder(folder)
    await cp(folder, join(root, 'copy'), { recursive: true })
    await (await takeLock(join(root, 'copy'))).release()
    // As if the folder were mounted a second time.
    const lock = join(folder, 'LOCK.heddle')
    const held = JSON.parse(await readFile(lock, 'utf8')) as Record<string, unknown>
    await writeFile(lock, JSON.stringify({ ...held, file: '/elsewhere/LOCK.heddle' }))
    await assert.rejects(takeLock(folder), { code: 'DISK_LOCKED' })
    child.kill('SIGKILL')
  })

  it.each([
    ['on the machine', undefined],
    ['in a container', { host: 'node', boot: 'today', namespace: 'pid:[1]' }],
  ])('rejects a second thread of a process %s, and takes over from a terminated one', async (_, here) => {
    const module = JSON.stringify(new URL('./folder-lock.ts', import.meta.url).href)
    const source = `
      import { parentPort, workerData } from 'node:worker_threads'
      const { takeLock } = await import(${module})
      const answer = await takeLock(workerData.root, workerData.here).then(() => 'held', (error) => error.code)
      setInterval(() => {}, 1e6)
      parentPort.postMessage(answer)`
    const start = () => new Worker(new URL(`data:text/javascript,${encodeURIComponent(source)}`), { workerData: { root, here } })
    const first = start()
    assert.deepEqual(await once(first, 'message'), ['held'])
    const second = start()
    assert.deepEqual(await once(second, 'message'), ['DISK_LOCKED'])
    await assert.rejects(takeLock(root, here), { code: 'DISK_LOCKED', message: /another thread of this process/ })
    await assert.rejects(async () => (await holder(root, here)).kill(), /ended/)
    await first.terminate()
    const lock = await takeLock(root, here)
    const third = start()
    assert.deepEqual(await once(third, 'message'), ['DISK_LOCKED'])
    await lock.release()
    await Promise.all([second.terminate(), third.terminate()])
    const child = await holder(root, here)
    child.kill('SIGKILL')
  })

  it('treats a lock as stale if its process ID was reused', async () => {
    const lock = await fileDisk(root).lock('')
    const file = join(root, 'LOCK.heddle')
    const held = JSON.parse(await readFile(file, 'utf8')) as Record<string, unknown>
    await lock.release()
    // The parent is alive, but its start time differs from the lock holder's.
    await writeFile(file, JSON.stringify({ ...held, pid: process.ppid, started: '1' }))
    if (held.started === '') return
    await (await fileDisk(root).lock('')).release()
  })

  it.runIf(process.platform === 'linux')('treats the lock of a zombie process as stale', async () => {
    const parent = await holder(root, undefined, ['sh', '-c', '"$0" "$@" & exec sleep 1000'])
    const { pid } = JSON.parse(await readFile(join(root, 'LOCK.heddle'), 'utf8')) as { pid: number }
    process.kill(pid, 'SIGKILL')
    while (!/\) Z /.test(await readFile(`/proc/${pid}/stat`, 'utf8'))) await setImmediate()
    await (await fileDisk(root).lock('')).release()
    parent.kill()
  })

  it('honors another machine’s lock, unless the file system is local and the machine therefore rebooted under a new name', async () => {
    const lock = await fileDisk(root).lock('')
    const file = join(root, 'LOCK.heddle')
    const held = JSON.parse(await readFile(file, 'utf8')) as Record<string, unknown>
    await lock.release()
    await writeFile(file, JSON.stringify({ ...held, host: 'elsewhere', boot: 'another' }))
    await assert.rejects(
      takeLock(root, undefined, async () => true),
      { code: 'DISK_LOCKED' },
    )
    if (held.boot !== '') await (await takeLock(root, undefined, async () => false)).release()
  })

  it('makes containers that cannot see each other’s processes exclude each other, and take over from a killed one', async () => {
    const machine = { host: 'node', boot: 'today' }
    const container = (id: number, host = machine.host): ProcessContext => ({ ...machine, host, namespace: `pid:[${id}]` })
    const outside = container(4026531836)
    const child = await holder(root, container(1))
    for (const here of [container(2), container(2, 'another'), outside])
      await assert.rejects(takeLock(root, here), { code: 'DISK_LOCKED' })
    child.kill('SIGKILL')
    await once(child, 'exit')
    for (const here of [container(2, 'another'), outside]) {
      await writeFile(
        join(root, 'LOCK.heddle'),
        JSON.stringify({ ...container(1), pid: process.pid, started: '', token: 'killed' }),
      )
      await (await takeLock(root, here)).release()
    }
    const lock = await holder(root, outside)
    await assert.rejects(takeLock(root, container(2)), { code: 'DISK_LOCKED' })
    lock.kill('SIGKILL')
  })

  it('treats a torn lock file as stale', async () => {
    await writeFile(join(root, 'LOCK.heddle'), '{"pid": 12')
    await (await fileDisk(root).lock('')).release()
  })

  it.runIf(process.platform === 'linux')(
    'treats an unreadable lock file as stale, unless other machines may hold it',
    async () => {
      // Reading the start of this file fails with EIO.
      await symlink('/proc/self/mem', join(root, 'LOCK.heddle'))
      const take = (isShared: boolean) => takeLock(root, undefined, async () => isShared)
      await assert.rejects(take(true), { code: 'DISK_FAILED', message: /LOCK\.heddle: EIO/ })
      await (await take(false)).release()
    },
  )

  it('rejects paths outside the data folder', async () => {
    for (const path of ['../x', '/etc/passwd', 'a/../../x', 'a\\b', 'C:/x', 'a\0b']) {
      for (const disk of [fileDisk(root), memoryDisk()]) {
        await assert.rejects(async () => disk.open(path, { create: true }), { code: 'DISK_BAD_PATH' })
      }
    }
  })

  it('throws DiskError for a file in place of a folder', async () => {
    const disk = fileDisk(root)
    await (await disk.open('file', { create: true })).close()
    await assert.rejects(async () => disk.open('file/below', { create: true }), { code: 'DISK_FAILED' })
  })

  it('throws DISK_FULL and leaves no partial write on a full file system', async () => {
    // Every write to /dev/full, which exists on Linux, fails with ENOSPC.
    if (process.platform !== 'linux') return
    const { RealFile } = await import('./real-file.ts')
    const file = await RealFile.open('/dev/full', false, false)
    assert.throws(() => file.append([new Uint8Array(10)]), { code: 'DISK_FULL' })
    assert.equal(file.size, 0)
    await file.close()
    // The same conditions as LevelDB reports them.
    const error = new Error('IO error: blocks-index/000005.ldb: No space left on device')
    assert.equal(diskError(error, 'open', 'blocks-index').code, 'DISK_FULL')
    const denied = new Error('IO error: blocks-index/LOCK: Permission denied')
    assert.equal(diskError(denied, 'open', 'blocks-index').code, 'DISK_DENIED')
  })
})

describe('a file that reserves space', () => {
  const onDisk = async (): Promise<number> => (await stat(join(root, 'log'))).size
  const record = Uint8Array.of(1, 2, 3, 0)

  it('has trailing zeros that records overwrite without changing its size', async () => {
    const file = await fileDisk(root).open('log', { create: true, reserve: true })
    const sizes = new Set<number>()
    for (let i = 0; i < 1_000; i++) {
      assert.equal(file.append([record]), i * record.length)
      await file.datasync()
      sizes.add(await onDisk())
    }
    assert.equal(sizes.size, 1)
    assert.equal(file.size, 1_000 * record.length)
    const bytes = await readFile(join(root, 'log'))
    assert.ok(bytes.length > file.size)
    assert.deepEqual(bytes.subarray(0, file.size), Buffer.concat(Array(1_000).fill(record)))
    assert.ok(bytes.subarray(file.size).every((byte) => byte === 0))
    await assert.rejects(file.read(file.size - 1, 2), { code: 'DISK_SHORT_READ' })
    await file.close()
  })

  it('releases the space when it is truncated to its size or closed', async () => {
    const disk = fileDisk(root)
    const file = await disk.open('log', { create: true, reserve: true })
    void file.append([record])
    await file.datasync()
    await file.truncate(file.size)
    await file.datasync()
    assert.equal(await onDisk(), 4)
    void file.append([record])
    await file.datasync()
    assert.ok((await onDisk()) > 8)
    await file.truncate(6)
    assert.equal(await onDisk(), 6)
    void file.append([record])
    await file.datasync()
    await file.close()
    assert.deepEqual([...(await readFile(join(root, 'log')))], [1, 2, 3, 0, 1, 2, ...record])
  })

  it('reserves nothing for large records or without the option', async () => {
    const disk = fileDisk(root)
    for (const [reserve, length] of [
      [true, 100_000],
      [false, 4],
    ] as const) {
      const file = await disk.open('log', { create: true, reserve })
      await file.truncate(0)
      void file.append([new Uint8Array(length)])
      await file.datasync()
      assert.equal(await onDisk(), length)
      await file.close()
    }
  })
})

describe('memory disk', () => {
  it('a clone has the existing contents but no later changes', async () => {
    const disk = memoryDisk()
    const file = await disk.open('f/file', { create: true })
    void file.append([Uint8Array.of(1)])
    const clone = disk.clone()
    void file.append([Uint8Array.of(2)])
    const copy = await clone.open('f/file')
    assert.equal(copy.size, 1)
    void copy.append([Uint8Array.of(3)])
    assert.deepEqual([...(await file.read(0, 2))], [1, 2])
    assert.deepEqual([...(await copy.read(0, 2))], [1, 3])
  })

  it('isolates its files from a clone’s, whichever is written first', async () => {
    const disk = memoryDisk()
    const original = await disk.open('log', { create: true })
    void original.append([Uint8Array.of(1, 2, 3), Uint8Array.of(4)])
    void original.append([Uint8Array.of(5)])
    const clone = disk.clone()
    const copy = await clone.open('log')
    void original.append([Uint8Array.of(6, 7)])
    void copy.append([Uint8Array.of(8)])
    await copy.truncate(4)
    void copy.append([Uint8Array.of(9)])
    await original.truncate(6)
    void original.append([Uint8Array.of(10)])
    assert.deepEqual([...(await original.read(0, original.size))], [1, 2, 3, 4, 5, 6, 10])
    assert.deepEqual([...(await copy.read(0, copy.size))], [1, 2, 3, 4, 9])
    const large = new Uint8Array(300_000).fill(11)
    void original.append([large, Uint8Array.of(12)])
    void original.append([Uint8Array.of(13)])
    assert.deepEqual([...(await original.read(7 + 300_000 - 2, 4))], [11, 11, 12, 13])
  })
})
