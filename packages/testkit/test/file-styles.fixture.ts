// The ways in which a store can read and write a file with `node:fs`.

import fs from 'node:fs'
import { open } from 'node:fs/promises'
import { basename, dirname } from 'node:path'
import { Readable } from 'node:stream'
import { text } from 'node:stream/consumers'
import { pipeline } from 'node:stream/promises'
import { promisify } from 'node:util'

/** These are the functions as they were when the module was loaded. */
const kept = { readFile: promisify(fs.readFile), writeFile: promisify(fs.writeFile), readFileSync: fs.readFileSync }

async function withHandle<T>(path: string, flags: string, use: (handle: fs.promises.FileHandle) => Promise<T>): Promise<T> {
  const handle = await open(path, flags)
  try {
    return await use(handle)
  } finally {
    await handle.close()
  }
}

/** Wraps the one step of a read whose errors a faulty store hides. The other steps report theirs, so only a fault in that step finds it. */
export type Step = (read: () => Promise<string>) => Promise<string>

const fromHandle = (read: (handle: fs.promises.FileHandle) => Promise<string>) => (path: string, step: Step) =>
  withHandle(path, 'r', (handle) => step(() => read(handle)))

const fromDescriptor = (read: (fd: number, buffer: Buffer) => Promise<{ bytesRead: number }>) => (path: string, step: Step) =>
  withHandle(path, 'r', async (handle) => {
    const buffer = Buffer.alloc((await handle.stat()).size)
    return step(async () => buffer.toString('utf8', 0, (await read(handle.fd, buffer)).bytesRead))
  })

const ifFound = (find: (path: string) => Promise<unknown>) => async (path: string, step: Step) =>
  (await step(async () => ((await find(path)) === false ? '' : path))) && fs.promises.readFile(path, 'utf8')

const isListed = (folder: fs.Dir, path: string): Promise<boolean> =>
  Readable.from(folder).some(({ name }: fs.Dirent) => name === basename(path))

export const READS = {
  readFileSync: (path, step) => step(async () => fs.readFileSync(path, 'utf8')),
  'a kept readFileSync': (path, step) => step(async () => kept.readFileSync(path).toString()),
  'readFile with a promise': (path, step) => step(() => fs.promises.readFile(path, 'utf8')),
  'readFile with a callback': (path, step) => step(() => promisify(fs.readFile)(path, 'utf8')),
  'a kept readFile': (path, step) => step(() => kept.readFile(path, 'utf8')),
  'read with a callback': fromDescriptor((fd, buffer) => promisify(fs.read)(fd, buffer, 0, buffer.length, 0)),
  'readv with a callback': fromDescriptor((fd, buffer) => promisify(fs.readv)(fd, [buffer], 0)),
  createReadStream: (path, step) => step(() => text(fs.createReadStream(path))),
  'readFile of a handle': fromHandle((handle) => handle.readFile('utf8')),
  'createReadStream of a handle': fromHandle((handle) => text(handle.createReadStream())),
  'readLines of a handle': fromHandle(async (handle) => (await Readable.from(handle.readLines()).toArray()).join('\n')),
  stat: ifFound((path) => fs.promises.stat(path)),
  access: ifFound((path) => promisify(fs.access)(path)),
  readdir: ifFound(async (path) => (await promisify(fs.readdir)(dirname(path))).includes(basename(path))),
  opendirSync: ifFound((path) => isListed(fs.opendirSync(dirname(path)), path)),
  'opendir with a promise': ifFound((path) => fs.promises.opendir(dirname(path)).then((folder) => isListed(folder, path))),
  'opendir with a callback': ifFound(async (path) => isListed(await promisify(fs.opendir)(dirname(path)), path)),
} satisfies Record<string, (path: string, step: Step) => Promise<string>>

export const WRITES = {
  writeFileSync: async (path, data) => fs.writeFileSync(path, data),
  'writeFile with a promise': (path, data) => fs.promises.writeFile(path, data),
  'a kept writeFile': (path, data) => kept.writeFile(path, data),
  'write with a callback': (path, data) => withHandle(path, 'w', ({ fd }) => promisify(fs.write)(fd, data)),
  'writev with a callback': (path, data) => withHandle(path, 'w', ({ fd }) => promisify(fs.writev)(fd, [Buffer.from(data)])),
  createWriteStream: (path, data) => pipeline([data], fs.createWriteStream(path)),
  'createWriteStream of a handle': (path, data) =>
    withHandle(path, 'w', (handle) => pipeline([data], handle.createWriteStream())),
} satisfies Record<string, (path: string, data: string) => Promise<unknown>>
