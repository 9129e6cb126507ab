// The rules for the members of a store's provider, and for those of a store that concern its files.

import assert from 'node:assert/strict'
import type { StateDB } from '@heddle/core/plugin/state-db'
import type { Plugin } from '@heddle/core/plugin/utilities'
import { readImage } from '../faults/crash-images.ts'
import { explained } from '../faults/points.ts'
import { assertRecovered } from '../faults/store-rules.ts'
import { RandomData } from '../random-data.ts'
import { NotTested, needs, type Rules } from '../test-api.ts'
import type { Fixture } from './fixture.ts'
import { openStores, PEERS, type Store, type StoreKind, workloadOf } from './stores.ts'

/** Names that a backend could confuse if it replaced punctuation or matched by prefix. */
const CHANNELS = ['trade', 'trade-a', 'trade.a']

async function providerOf<K extends StoreKind>(fixture: Fixture, plugin: Plugin<K, never>) {
  const provider = await fixture.create(plugin, fixture.contexts('peer', PEERS)[0]!)
  fixture.defer(() => provider.close())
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
  return { provider, advance }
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
      await provider.promoteStaging('trade')
      await advance(provider.open('trade'), 1, 1, 'open must return the promoted store')
    },
  ),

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
    await db.erase(['cc'])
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
  'remove deletes the blocks of one channel, with their index': deletes(plugin, 'remove', 0),
  'truncate deletes the last blocks of one channel, with their index': deletes(plugin, 'truncate', 2),
})
