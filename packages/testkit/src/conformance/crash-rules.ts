import assert from 'node:assert/strict'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Disk, Plugin, PluginContext } from '@heddle/api/utilities'
import { fileDisk } from '@heddle/sdk/testing'
import { Child } from '../child.ts'
import { writeBehindDisk } from '../disk/write-behind-disk.ts'
import { betweenSteps, type Image, readImage, restoreImage } from '../faults/crash-images.ts'
import { explained } from '../faults/points.ts'
import { assertRecovered } from '../faults/store-rules.ts'
import { NotTested, needs, type Rules } from '../test-api.ts'
import type { Fixture } from './fixture.ts'
import { openStores, PEERS, type Store, type StoreKind, workloadOf } from './stores.ts'
import type { WriterTask } from './writer-process.ts'

const WRITER = new URL(import.meta.url.endsWith('.ts') ? './writer-process.ts' : './writer-process.js', import.meta.url)
const KILLS = 6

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
async function crashAtEachStep(fixture: Fixture, plugin: Plugin<StoreKind, never>, losesPower: boolean): Promise<void> {
  const node = new StoreNode(fixture, plugin)
  const workload = workloadOf(plugin.provides)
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
      await betweenSteps(record, async () => {
        for (let i = 0; i < 2; i++) position = await workload.write(store, position, record)
      })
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

/** Returns the rules for a store that runs in the node's process. `module` is the URL of the plugin's module. */
export function crashRules(plugin: Plugin<StoreKind, never>, module: string | undefined): Rules<Fixture> {
  return {
    'recovers from the files that a crash leaves at any step of a write': needs(['durable', 'embedded'], (fixture) =>
      crashAtEachStep(fixture, plugin, false),
    ),

    'recovers from a power failure at any step of a write, which loses what the Disk has not synced': needs(
      ['durable', 'embedded'],
      (fixture) => crashAtEachStep(fixture, plugin, true),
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
        await writer.waitForLine(() => acknowledged > 2, Number.POSITIVE_INFINITY)
        // The process does nothing but write, so a late kill also hits a write. The delay only spreads the kills over its phases.
        await sleep((writeMs * (kill + 0.5)) / KILLS)
        await writer.kill()
        assert.equal(await writer.exited, 'SIGKILL', writer.describeExit())
        await explained(`kill ${kill}`, () => node.run((store) => assertRecovered(workload, store, acknowledged)))
      }
    }),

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
            await node.run((store) => assertRecovered(workload, store, position))
          } catch (error) {
            if ((error as { duty?: unknown }).duty !== 'tell-operator') throw error
          }
        })
      },
    ),
  }
}
