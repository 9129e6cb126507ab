import assert from 'node:assert/strict'
import { chmodSync, statSync } from 'node:fs'
import { stat } from 'node:fs/promises'
import type { Disk } from '@heddle/api/utilities'
import { hasCode } from '../has-code.ts'
import { registerSuite, type SuiteOptions, type TestApi } from '../test-api.ts'

/** A disk under test. */
export interface DiskSubject {
  readonly disk: Disk
  dispose(): Promise<void>
}

/** The options of {@link diskConformance}. */
export interface DiskSuite extends SuiteOptions {
  readonly name: string
  /** Creates an empty disk. */
  create(): Promise<DiskSubject>
}

const bytes = (text: string): Uint8Array => new TextEncoder().encode(text)
const string = (data: Uint8Array): string => new TextDecoder().decode(data)
const tests: Record<string, (subject: DiskSubject) => Promise<void>> = {
  'creates a file and its folders only with the create option': async ({ disk }) => {
    await assert.rejects(async () => disk.open('a/b/file'), hasCode('DISK_NOT_FOUND'))
    const file = await disk.open('a/b/file', { create: true })
    assert.equal(file.size, 0)
    assert.equal(await disk.exists('a/b/file'), true)
    assert.equal(await disk.exists('a/b'), true)
    assert.equal(await disk.exists('a/c'), false)
    await file.close()
    await (await disk.open('a/b/file')).close()
  },

  'the secret option keeps the contents of a file, and leaves only its owner access': async ({ disk }) => {
    const file = await disk.open('key', { create: true })
    await file.append([bytes('key')])
    await file.datasync()
    await file.close()
    const path = process.platform === 'win32' ? undefined : disk.realPath('key')
    if (path !== undefined) chmodSync(path, 0o644)
    const secret = await disk.open('key', { secret: true })
    assert.equal(string(await secret.read(0, 3)), 'key')
    await secret.close()
    if (path !== undefined) assert.equal(statSync(path).mode & 0o077, 0)
  },

  'appends contiguously and returns each offset': async ({ disk }) => {
    const file = await disk.open('file', { create: true })
    assert.equal(await file.append([bytes('one'), bytes('two')]), 0)
    assert.equal(await file.append([bytes('three')]), 6)
    assert.equal(await file.append([]), 11)
    assert.equal(file.size, 11)
    assert.equal(string(await file.read(0, 11)), 'onetwothree')
    assert.equal(string(await file.read(2, 5)), 'etwot')
    assert.equal((await file.read(11, 0)).length, 0)
    await file.datasync()
    await file.close()
  },

  'applies concurrent appends in call order': async ({ disk }) => {
    const file = await disk.open('file', { create: true })
    const parts = Array.from({ length: 50 }, (_, i) => `[${i}]`)
    const offsets = await Promise.all(parts.map((part) => file.append([bytes(part)])))
    assert.equal(string(await file.read(0, file.size)), parts.join(''))
    assert.deepEqual(
      offsets,
      [...offsets].sort((a, b) => a - b),
    )
    await file.close()
  },

  'writes an append of thousands of chunks completely': async ({ disk }) => {
    const file = await disk.open('file', { create: true })
    await file.append(Array.from({ length: 3000 }, (_, i) => Uint8Array.of(i & 255)))
    const back = await file.read(0, 3000)
    assert.ok(back.every((byte, i) => byte === (i & 255)))
    await file.close()
  },

  'resolves concurrent syncs in order': async ({ disk }) => {
    const file = await disk.open('file', { create: true })
    const order: number[] = []
    await Promise.all(
      [0, 1, 2, 3].map(async (i) => {
        await file.append([bytes('x')])
        await file.datasync()
        order.push(i)
      }),
    )
    assert.deepEqual(order, [0, 1, 2, 3])
    await file.close()
  },

  'reads the same bytes with a scratch buffer, and does not keep that buffer': async ({ disk }) => {
    const file = await disk.open('file', { create: true })
    await file.append([bytes('abcd')])
    for (const scratch of [new Uint8Array(2), new Uint8Array(9)]) {
      assert.equal(Buffer.from(await file.read(1, 2, scratch)).toString(), 'bc')
      scratch.fill(0)
    }
    assert.equal(Buffer.from(await file.read(0, 4)).toString(), 'abcd')
    await file.close()
  },

  'rejects a read past the end': async ({ disk }) => {
    const file = await disk.open('file', { create: true })
    await file.append([bytes('abc')])
    await assert.rejects(async () => file.read(0, 4), hasCode('DISK_SHORT_READ'))
    await assert.rejects(async () => file.read(4, 1), hasCode('DISK_SHORT_READ'))
    await file.close()
  },

  'truncates a file and appends at the new end': async ({ disk }) => {
    const file = await disk.open('file', { create: true })
    await file.append([bytes('abc'), bytes('def')])
    await file.append([bytes('ghi')])
    await file.truncate(4)
    assert.equal(file.size, 4)
    assert.equal(await file.append([bytes('X')]), 4)
    assert.equal(string(await file.read(0, 5)), 'abcdX')
    await file.truncate(0)
    assert.equal(file.size, 0)
    await file.close()
  },

  'releases reserved space when the file is truncated to its size and synced': async ({ disk }) => {
    const path = disk.realPath('folder/file')
    const file = await disk.open('folder/file', { create: true, reserve: true })
    // Truncate with and without reserved space, and with and without unsynced data.
    for (const steps of ['append', 'append sync', 'append sync append', 'append']) {
      for (const step of steps.split(' ')) await (step === 'sync' ? file.datasync() : file.append([bytes('record')]))
      const { size } = file
      await file.truncate(size)
      await file.datasync()
      assert.equal(file.size, size)
      // The file is still open, so this is what a process would find after a crash.
      if (path !== undefined) assert.equal((await stat(path)).size, size)
    }
    await file.close()
  },

  'keeps synced data when the file is reopened': async ({ disk }) => {
    const file = await disk.open('folder/file', { create: true })
    await file.append([bytes('kept')])
    await file.datasync()
    await disk.syncFolder('folder')
    await file.close()
    const again = await disk.open('folder/file')
    assert.equal(string(await again.read(0, again.size)), 'kept')
    await again.append([bytes('!')])
    assert.equal(string(await again.read(0, again.size)), 'kept!')
    await again.close()
  },

  'rejects calls on a closed file': async ({ disk }) => {
    const file = await disk.open('file', { create: true })
    await file.close()
    await file.close()
    await assert.rejects(async () => file.append([bytes('x')]), hasCode('DISK_CLOSED'))
    await assert.rejects(async () => file.read(0, 0), hasCode('DISK_CLOSED'))
  },

  'lists the names in a folder in sorted order': async ({ disk }) => {
    for (const path of ['f/b', 'f/a', 'f/sub/c', 'other']) await (await disk.open(path, { create: true })).close()
    assert.deepEqual(await disk.list('f'), ['a', 'b', 'sub'])
    assert.deepEqual(await disk.list('f/sub'), ['c'])
    assert.deepEqual(await disk.list('nowhere'), [])
    await disk.makeFolder('empty/deep')
    assert.deepEqual(await disk.list('empty'), ['deep'])
  },

  'rename replaces the target, and remove is recursive and idempotent': async ({ disk }) => {
    const file = await disk.open('f/new', { create: true })
    await file.append([bytes('new')])
    await file.datasync()
    await file.close()
    await (await disk.open('f/old', { create: true })).close()
    await disk.rename('f/new', 'f/old')
    assert.deepEqual(await disk.list('f'), ['old'])
    const old = await disk.open('f/old')
    assert.equal(string(await old.read(0, 3)), 'new')
    await old.close()
    await assert.rejects(async () => disk.rename('f/none', 'f/x'), hasCode('DISK_NOT_FOUND'))
    await disk.remove('f')
    await disk.remove('f')
    assert.equal(await disk.exists('f/old'), false)
    assert.deepEqual(await disk.list(''), [])
  },

  'locks a folder exclusively': async ({ disk }) => {
    const lock = await disk.lock('data')
    await assert.rejects(async () => disk.lock('data'), hasCode('DISK_LOCKED'))
    const other = await disk.lock('other')
    await other.release()
    await lock.release()
    await lock.release()
    await (await disk.lock('data')).release()
  },
}

/** Registers the conformance tests of the Disk port. */
export function diskConformance(api: TestApi, suite: DiskSuite): void {
  registerSuite(
    api,
    { name: `Disk: ${suite.name}`, rules: tests, create: () => suite.create(), dispose: (subject) => subject.dispose() },
    suite,
  )
}
