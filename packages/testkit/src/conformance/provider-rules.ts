// The rules for the members of a store's provider, and for those of a store that concern its files.

import assert from 'node:assert/strict'
import type { BlockStore } from '@heddle/api/block-store'
import type { StateDB } from '@heddle/api/state-db'
import { DiskError, type DiskFile, type Plugin } from '@heddle/api/utilities'
import { fileDisk } from '@heddle/sdk/testing'
import { betweenSteps, type Image, readImage, restoreImage } from '../faults/crash-images.ts'
import { explained } from '../faults/points.ts'
import { assertRecovered } from '../faults/store-rules.ts'
import { intercepted } from '../intercepted.ts'
import { RandomData } from '../random-data.ts'
import { NotApplicable, NotTested, needs, type Rules } from '../test-api.ts'
import { progress } from '../wait.ts'
import type { Fixture } from './fixture.ts'
import { openStores, PEERS, type Store, type StoreKind, workloadOf } from './stores.ts'

/** Names that a backend could confuse if it replaced punctuation or matched by prefix. */
const CHANNELS = ['trade', 'trade-a', 'trade.a']

async function providerOf<K extends StoreKind>(fixture: Fixture, plugin: Plugin<K, never>) {
  const context = fixture.contexts('peer', PEERS)[0]!
  const provider = await fixture.create(plugin, context)
  const close = fixture.defer(() => provider.close())
  const workload = workloadOf(plugin.provides)
  /** Asserts the position of a store, makes some writes, closes it, and returns its new position. */
  const advance = async (opening: Promise<Store>, expected: number, writes: number, message: string): Promise<number> => {
    const store = await opening
    const close = fixture.defer(() => store.close())
    if ('open' in store) await store.open()
    let position = await workload.verify(store)
    assert.equal(position, expected, message)
    for (let i = 0; i < writes; i++) position = await assertRecovered(workload, store, position)
    await close()
    return position
  }
  return { context, provider, advance, close }
}

const separationRules = (plugin: Plugin<StoreKind, never>): Rules<Fixture> => ({
  'each node and each channel has its own store': async (fixture) => {
    const workload = workloadOf(plugin.provides)
    for (const context of fixture.contexts('peer', PEERS)) {
      const [stores] = await openStores(fixture, plugin, context, CHANNELS)
      for (const [i, store] of stores.entries()) {
        await explained('a write to another store', async () =>
          assert.equal(await workload.verify(store), 0, `the store of ${context.node} for ${CHANNELS[i]} is not empty`),
        )
        await workload.write(store, 0)
      }
    }
  },
})

export const stateProviderRules = (plugin: Plugin<'stateDb', never>): Rules<Fixture> => ({
  'a store has the capabilities that the plugin declares': async (fixture) => {
    const [[db]] = await openStores<StateDB>(fixture, plugin, fixture.contexts('peer', PEERS)[0]!)
    for (const name of ['durable', 'snapshot', 'richQuery'] as const)
      assert.equal(db.capabilities[name], plugin.capabilities[name], `the store and the plugin disagree on ${name}`)
  },

  ...separationRules(plugin),

  "a staging store starts empty, and replaces the channel's own only when it is promoted": needs(
    ['durable', 'openStaging'],
    async (fixture) => {
      const { provider, advance } = await providerOf(fixture, plugin)
      if (provider.openStaging === undefined) throw NotTested.without('openStaging')
      assert.ok(provider.promoteStaging, 'openStaging requires promoteStaging')
      await advance(provider.open('trade'), 0, 3, 'a new store must be empty')
      await advance(provider.openStaging('trade'), 0, 2, 'a staging store must be empty')
      await advance(provider.openStaging('trade'), 0, 1, 'openStaging must discard an interrupted rebuild')
      await advance(provider.open('trade'), 3, 0, "a staging store must not change the channel's own")
      await advance(provider.openStaging('other'), 0, 2, 'a staging store must be empty')
      for (const channel of ['trade', 'other']) await provider.promoteStaging(channel)
      await advance(provider.open('trade'), 1, 1, 'open must return the promoted store')
      await advance(provider.open('other'), 2, 0, 'each channel must have its own staging store')
    },
  ),

  'a crash at any step of a promotion leaves one of the two stores, or an empty one': needs(
    ['durable', 'embedded', 'openStaging'],
    async (fixture) => {
      const { context, provider, advance, close } = await providerOf(fixture, plugin)
      if (provider.openStaging === undefined) throw NotTested.without('openStaging')
      await advance(provider.open('trade'), 0, 3, 'a new store must be empty')
      await advance(provider.openStaging('trade'), 0, 2, 'a staging store must be empty')
      const folder = context.environment.disk.realPath('')!
      const images = [readImage(folder)!]
      const record = (): void => void images.push(readImage(folder, images.at(-1)) ?? images[0]!)
      await betweenSteps(record, () => provider.promoteStaging!('trade'))
      await close()
      for (const image of new Set<Image>(images)) {
        restoreImage(folder, image)
        const [[db], closeAgain] = await openStores(fixture, plugin, context)
        assert.notEqual(await workloadOf('stateDb').verify(db), 1, 'the store has lost a part of its state')
        await closeAgain()
      }
    },
  ),

  'opening an open store does nothing': async (fixture) => {
    const [[db]] = await openStores<StateDB>(fixture, plugin, fixture.contexts('peer', PEERS)[0]!)
    const workload = workloadOf('stateDb')
    const position = await workload.write(db, 0)
    await db.open()
    assert.equal(await workload.verify(db), position)
  },

  "erase keeps the current values, and removes the earlier ones from the node's folder": needs('erase', async (fixture) => {
    const context = fixture.contexts('peer', PEERS)[0]!
    const [[db], close] = await openStores<StateDB>(fixture, plugin, context)
    if (db.erase === undefined) throw NotTested.without('erase')
    const random = new RandomData('erase')
    const [overwritten, deleted, current] = [random.bytes(64), random.bytes(64), random.bytes(64)]
    for (const [i, values] of [
      [overwritten, deleted],
      [current, undefined],
    ].entries()) {
      const version = { blockNumber: i + 1, txNumber: 0 }
      await db.commit(
        values.map((value, k) => ({ namespace: 'cc', key: `k${k}`, value, metadata: undefined, version })),
        version,
      )
    }
    await db.erase(['cc'], new Map([['cc', [overwritten, deleted].map((value, k) => ({ key: `k${k}`, value }))]]))
    for await (const _ of db.verify?.() ?? []) progress()
    assert.equal(db.damage, undefined)
    const found = await db.getMany('cc', ['k0', 'k1'])
    assert.deepEqual(
      found.map((each) => each && Uint8Array.from(each.value)),
      [current, undefined],
    )
    await close()
    for (const [path, content] of readImage(context.environment.disk.realPath('')!)!)
      assert.ok(![overwritten, deleted].some((value) => content?.includes(Buffer.from(value))), `${path} has an erased value`)
  }),
})

/** Returns the rule for a method that deletes the blocks of a channel from some height on. */
function deletes(plugin: Plugin<'blockStore', never>, method: 'remove' | 'truncate', height: number) {
  return needs<Fixture>(['durable', method], async (fixture) => {
    const { provider, advance } = await providerOf(fixture, plugin)
    if (provider[method] === undefined) throw NotTested.without(method)
    let full = 0
    for (const channel of CHANNELS) full = await advance(provider.open(channel), 0, 3, 'a new store must be empty')
    await provider[method]('trade', height)
    await advance(provider.open('trade'), height, 2, `the height is wrong after ${method}`)
    for (const channel of CHANNELS.slice(1)) await advance(provider.open(channel), full, 0, `${method} changed another channel`)
  })
}

export const blockProviderRules = (plugin: Plugin<'blockStore', never>): Rules<Fixture> => ({
  ...separationRules(plugin),

  'a block whose sync fails is not visible, and all appends then fail with LEDGER_WRITE_FAILED': needs(
    ['durable', 'embedded'],
    async (fixture) => {
      let [isFailing, hasFailed] = [false, false]
      const failing = (file: DiskFile): DiskFile =>
        intercepted(file, (name, call) => {
          if (name !== 'datasync' || !isFailing) return call()
          hasFailed = true
          return Promise.reject(new DiskError('DISK_FAILED', 'the conformance suite fails this sync'))
        })
      const disk = intercepted(fileDisk(fixture.folder()), (name, call) =>
        name === 'open' ? (call() as Promise<DiskFile>).then(failing) : call(),
      )
      const [[store]] = await openStores<BlockStore>(fixture, plugin, fixture.contexts('peer', PEERS, { disk })[0]!)
      const workload = workloadOf('blockStore')
      const height = await workload.write(store, 0)
      assert.equal(store.damage, undefined)
      isFailing = true
      const writing = workload.write(store, height)
      await Promise.allSettled([writing])
      isFailing = false
      if (!hasFailed) throw new NotTested('the store syncs no file of environment.disk')
      await assert.rejects(writing, { code: 'LEDGER_WRITE_FAILED' })
      await assert.rejects(workload.write(store, height), { code: 'LEDGER_WRITE_FAILED' })
      assert.equal(store.height, height)
      assert.equal(await store.get(height).catch(() => undefined), undefined)
    },
  ),

  'remove deletes the blocks of one channel, with their index': deletes(plugin, 'remove', 0),
  'truncate deletes the last blocks of one channel, with their index': deletes(plugin, 'truncate', 2),

  'reindex and openDamaged lose no block': needs<Fixture>('durable', async (fixture) => {
    const { provider, advance } = await providerOf(fixture, plugin)
    if (provider.reindex === undefined && provider.openDamaged === undefined)
      throw new NotApplicable('the provider has neither reindex nor openDamaged')
    for (const channel of CHANNELS) {
      const height = await advance(provider.open(channel), 0, 3, 'a new store must be empty')
      await provider.reindex?.(channel)
      if (provider.openDamaged !== undefined)
        await advance(
          provider.openDamaged(channel, async () => assert.fail('the end of an intact store is known')),
          height,
          0,
          'openDamaged lost a block',
        )
      await advance(provider.open(channel), height, 2, 'a block was lost')
    }
  }),
})
