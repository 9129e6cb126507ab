import type { BlockStore, PluginContext } from '@heddle/api/block-store'
import type { StateDB } from '@heddle/api/state-db'
import type { Plugin } from '@heddle/api/utilities'
import { blockWorkload } from '../block-store-conformance/workload.ts'
import type { Workload } from '../faults/store-rules.ts'
import { stateWorkload } from '../state-db-conformance/workload.ts'
import type { Fixture } from './fixture.ts'

export type StoreKind = 'stateDb' | 'blockStore'
export type Store = StateDB | BlockStore

export const PEERS = ['peer0.org1', 'peer1.org1']

/** Creates a node's provider and opens its stores. It also returns how to close them all. */
export async function openStores<S extends Store>(
  fixture: Fixture,
  plugin: Plugin<StoreKind, never>,
  context: PluginContext,
  channels: readonly string[] = ['trade'],
): Promise<[[S, ...S[]], () => Promise<void>]> {
  const provider = await fixture.create(plugin, context)
  const stores: S[] = []
  const close = fixture.defer(async () => {
    for (const store of stores) await store.close()
    await provider.close()
  })
  for (const channel of channels) {
    const store = (await provider.open(channel)) as S
    stores.push(store)
    if ('open' in store) await store.open()
  }
  return [stores as [S], close]
}

/** Returns the workload for a kind of store, with small or large writes. */
export function workloadOf(kind: StoreKind, isLarge = false): Workload<Store> {
  return (kind === 'stateDb' ? stateWorkload(isLarge) : blockWorkload(isLarge)) as Workload<Store>
}
