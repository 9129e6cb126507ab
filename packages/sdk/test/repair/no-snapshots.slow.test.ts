import { definePlugin, type StateDB } from '@heddle/api/state-db'
import { wrapPort } from '@heddle/api/utilities'
import { rebuildState } from '@heddle/sdk/admin'
import level from '@heddle/storage/level'
import { expect, it, vi } from 'vitest'
import { Site } from './damage.fixture.ts'

const PEER = 'peer0.org2'

it.each([
  { remote: false, snapshot: undefined },
  { remote: true, snapshot: undefined },
  { remote: true, snapshot: vi.fn() },
])('a peer never takes a snapshot of a store that declares none: %o', async ({ remote, snapshot }) => {
  const capabilities = { durable: true, snapshot: false, richQuery: true, remote }
  const plain = (db: StateDB) => wrapPort(db, { capabilities, snapshot: snapshot as never })
  const stateDb = definePlugin({
    name: 'no-snapshots',
    provides: 'stateDb',
    capabilities,
    async create(context) {
      const stores = await level.create(context, {})
      return wrapPort(stores, {
        open: (channel) => stores.open(channel).then(plain),
        openStaging: (channel) => stores.openStaging!(channel).then(plain),
      })
    },
  })
  const site = await Site.create({ stateDb })
  await site.put('car', '{"owner":"ann"}')
  await site.hide('key', 'a private value')
  expect(await site.ask('Org2', 'owned', 'ann')).toBe('car')
  expect(await site.scrub(PEER)).toBe('')
  await site.whileStopped(() => rebuildState(site.network.config, PEER))
  await site.prune(PEER)
  await site.expectEqualPeers()
  expect(snapshot?.mock.calls ?? []).toEqual([])
})
