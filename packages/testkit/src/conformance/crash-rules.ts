import assert from 'node:assert/strict'
import { cpSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Disk, Plugin, PluginContext } from '@heddle/api/utilities'
import { fileDisk } from '@heddle/sdk/testing'
import { Child } from '../child.ts'
import { writeBehindDisk } from '../disk/write-behind-disk.ts'
import { betweenSteps, type Image, readImage, restoreImage } from '../faults/crash-images.ts'
import { assertCorrectOrFailing, duringErrors, unlessWrong, withErrors } from '../faults/io-errors.ts'
import { atEachPoint, explained } from '../faults/points.ts'
import { assertRecovered } from '../faults/store-rules.ts'
import { NotTested, needs, type Rules } from '../test-api.ts'
import { awaiting } from '../wait.ts'
import type { Fixture } from './fixture.ts'
import { openStores, PEERS, type Store, type StoreKind, workloadOf } from './stores.ts'
import type { WriterTask } from './writer-process.ts'

const WRITER = new URL(import.meta.url.endsWith('.ts') ? './writer-process.ts' : './writer-process.js', import.meta.url)
const KILLS = 6
/** A large write has thousands of steps, so only some are recorded. */
const LARGE_WRITE_STRIDE = 250

/** A node whose folder the rules replace between one run of the store and the next. */
class StoreNode {
  readonly folder: string
  private readonly fixture: Fixture
  private readonly plugin: Plugin<StoreKind, never>
  private readonly context: PluginContext

  constructor(fixture: Fixture, plugin: Plugin<StoreKind, never>) {
    this.fixture = fixture
    this.plugin = plugin
    this.folder = fixture.folder()
    this.context = fixture.contexts('peer', PEERS)[0]!
  }

  /** Returns a node with the same files. A store that has failed may keep its locks, which a real restart would release. */
  copy(): StoreNode {
    const node = new StoreNode(this.fixture, this.plugin)
    cpSync(this.folder, node.folder, { recursive: true })
    return node
  }

  /** Opens the store, runs a task on it, and closes it. */
  async run<T>(task: (store: Store) => Promise<T>, disk: Disk = fileDisk(this.folder)): Promise<T> {
    const context = { ...this.context, environment: { ...this.context.environment, disk } }
    const [[store], close] = await openStores(this.fixture, this.plugin, context)
    const result = await task(store)
    await close()
    return result
  }
}

/** Returns a disk whose files hold only what was synced. */
function syncedOnly(fixture: Fixture, folder: string): Disk {
  const disk = fileDisk(folder)
  // `writeBehindDisk` leaves the files open until the process ends.
  const open: Disk['open'] = async (...args) => {
    const file = await disk.open(...args)
    fixture.defer(() => file.close())
    return file
  }
  return writeBehindDisk(Object.assign(Object.create(disk), { open }))
}

/** Records each state through which the files go during writes, and then opens the store on each. */
async function crashAtEachStep(
  fixture: Fixture,
  plugin: Plugin<StoreKind, never>,
  { losesPower = false, isLarge = false } = {},
): Promise<void> {
  const node = new StoreNode(fixture, plugin)
  const workload = workloadOf(plugin.provides, isLarge)
  /** The position that had been acknowledged when each image was last seen. */
  const images = new Map<Image, number>()
  let last: Image | undefined
  await node.run(
    async (store) => {
      let position = await workload.write(store, 0)
      const record = (): void => {
        const image = readImage(node.folder, last)
        if (image === undefined) return
        images.set(image, position)
        last = image
      }
      let steps = 0
      const sample = (): void => void (steps++ % LARGE_WRITE_STRIDE === 0 && record())
      await betweenSteps(isLarge ? sample : record, async () => {
        for (let i = 0; i < (isLarge ? 1 : 2); i++) position = await workload.write(store, position, record)
      })
      record()
    },
    losesPower ? syncedOnly(fixture, node.folder) : undefined,
  )
  // If a store never syncs, its files change only on the disk that loses nothing.
  const hasFiles = losesPower ? [...last!.values()].some((content) => content !== undefined) : images.size > 1
  if (!hasFiles) throw new NotTested("the writes change no file in the node's folder")
  for (const [i, [image, acknowledged]] of [...images].entries()) {
    restoreImage(node.folder, image)
    await explained(`a crash at step ${i}`, () => node.run((store) => assertRecovered(workload, store, acknowledged)))
  }
}

/** Opens and reads a store, with an error at each of the reads of its files in turn. */
async function failEachRead(fixture: Fixture, plugin: Plugin<StoreKind, never>): Promise<void> {
  const workload = workloadOf(plugin.provides)
  const original = new StoreNode(fixture, plugin)
  const position = await original.run(async (store) => workload.write(store, await workload.write(store, 0)))
  const read = (store: Store) => assertCorrectOrFailing(workload.reads(store, position))
  await original.run(read)
  await atEachPoint('a failed read', async (point) => {
    const node = original.copy()
    let reads = 0
    const fails = (): boolean => reads++ === point
    await duringErrors('read', fails, () => node.run(read, withErrors(fileDisk(node.folder), 'read', fails))).catch(
      (error: unknown) => {
        if (reads <= point) throw error
        unlessWrong(error)
      },
    )
    return reads > point
  })
}

/** Makes a write with an error at each of the writes to, or reads of, the store's files in turn, and reopens the store. */
async function failDuringWrite(fixture: Fixture, plugin: Plugin<StoreKind, never>, kind: 'read' | 'write'): Promise<void> {
  const workload = workloadOf(plugin.provides)
  const original = new StoreNode(fixture, plugin)
  const position = await original.run((store) => workload.write(store, 0))
  await atEachPoint(`a failed ${kind} during a write`, async (point) => {
    const node = original.copy()
    let [calls, isWriting, acknowledged] = [0, false, position]
    const fails = (): boolean => isWriting && calls++ === point
    const write = async (store: Store): Promise<void> => {
      isWriting = true
      await duringErrors(kind, fails, async () => (acknowledged = await workload.write(store, position))).catch(
        (error: unknown) => {
          if (calls <= point) throw error
        },
      )
      isWriting = false
    }
    await node.run(write, withErrors(fileDisk(node.folder), kind, fails)).catch((error: unknown) => {
      if (calls <= point) throw error
    })
    if (calls > point) await node.copy().run((store) => assertRecovered(workload, store, acknowledged))
    // A write need not read anything.
    return calls > point || (kind === 'read' && point === 0)
  })
}

/** Returns the rules for a store that runs in the node's process. `module` is the URL of the plugin's module. */
export function crashRules(plugin: Plugin<StoreKind, never>, module: string | undefined): Rules<Fixture> {
  return {
    'recovers from the files that a crash leaves when a write is interrupted at any point': needs(
      ['durable', 'embedded'],
      (fixture) => crashAtEachStep(fixture, plugin),
    ),

    ...(plugin.provides === 'stateDb' && {
      'a large commit that a crash interrupts is applied completely or not at all': needs<Fixture>(
        ['durable', 'embedded'],
        (fixture) => crashAtEachStep(fixture, plugin, { isLarge: true }),
      ),
    }),

    'recovers from a power failure at any step of a write, which loses what the Disk has not synced': needs(
      ['durable', 'embedded'],
      (fixture) => crashAtEachStep(fixture, plugin, { losesPower: true }),
    ),

    // This reaches what the rules above cannot see: the steps within native code and in other threads.
    'recovers when its process is killed during large writes': needs(['durable', 'embedded', 'module'], async (fixture) => {
      const workload = workloadOf(plugin.provides, true)
      for (let kill = 0; kill < KILLS; kill++) {
        const node = new StoreNode(fixture, plugin)
        const task: WriterTask = { kind: plugin.provides, module: module!, options: fixture.options, folder: node.folder }
        const writer = Child.node('the writing process', WRITER, [JSON.stringify(task)])
        fixture.defer(() => writer.kill())
        let [acknowledged, writeMs] = [0, 0]
        writer.onLine((line) => {
          if (line.startsWith('wrote ')) [acknowledged, writeMs] = JSON.parse(line.slice('wrote '.length))
        })
        await awaiting(
          'the writing process to finish three writes',
          writer.waitForLine(() => acknowledged > 2, Number.POSITIVE_INFINITY),
        )
        // The process does nothing but write, so a late kill also hits a write. The delay only spreads the kills over its phases.
        await sleep((writeMs * (kill + 0.5)) / KILLS)
        await writer.kill()
        assert.equal(await writer.exited, 'SIGKILL', writer.describeExit())
        await explained(`kill ${kill}`, () => node.run((store) => assertRecovered(workload, store, acknowledged)))
      }
    }),

    'a write to its files that fails leaves no part of a block or a batch behind': needs(['durable', 'embedded'], (fixture) =>
      failDuringWrite(fixture, plugin, 'write'),
    ),

    'a read of its files that fails is reported, and never passes for absent data': needs(['durable', 'embedded'], (fixture) =>
      failEachRead(fixture, plugin).then(() => failDuringWrite(fixture, plugin, 'read')),
    ),

    'reports damaged files to the operator, and never returns wrong data': needs(
      ['durable', 'embedded', 'checksums'],
      async (fixture) => {
        const node = new StoreNode(fixture, plugin)
        const workload = workloadOf(plugin.provides)
        const position = await node.run(async (store) => workload.write(store, await workload.write(store, 0)))
        const sample = Buffer.from(workload.sample(position))
        const damaged = Buffer.from(sample.map((byte, i) => (i === 0 ? byte ^ 1 : byte)))
        const image = new Map(readImage(node.folder))
        let isFound = false
        for (const [path, content] of image) {
          for (const encoding of ['latin1', 'hex', 'base64'] as const) {
            const parts = content?.toString('latin1').split(sample.toString(encoding)) ?? []
            if (parts.length < 2) continue
            image.set(path, Buffer.from(parts.join(damaged.toString(encoding)), 'latin1'))
            isFound = true
          }
        }
        if (!isFound) throw new NotTested("the stored bytes cannot be found in the node's folder")
        restoreImage(node.folder, image)
        await explained('a flipped bit', async () => {
          try {
            await node.run(async (store) => {
              await assertCorrectOrFailing(workload.reads(store, position))
              await assertRecovered(workload, store, position)
            })
          } catch (error) {
            if ((error as { duty?: unknown }).duty !== 'tell-operator') throw error
          }
        })
      },
    ),
  }
}
