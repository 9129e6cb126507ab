import { readFile, writeFile } from 'node:fs/promises'
import { ClassicLevel } from 'classic-level'
import { expect, it, vi } from 'vitest'
import { flipText, Site, WAIT } from './damage.fixture.ts'

const PEER = 'peer0.org2'

it('a peer keeps trying to rebuild its state while its base snapshot is damaged, and says why it cannot', async () => {
  const site = await Site.create()
  const number = await site.put('lost', 'a value in the snapshot')
  await site.prune(PEER)
  const path = site.path(PEER, 'base', `${number}`, 'public_state.data')
  const intact = await readFile(path)
  await site.whileStopped(async () => {
    await using db = new ClassicLevel(site.path(PEER, 'state'))
    await db.del((await db.keys().all()).find((key) => key.includes('lost'))!)
  })
  await flipText([path], 'a value in the snapshot')
  await site.ask('Org2', 'get', 'lost').catch(() => {})
  await vi.waitFor(() => expect(site.node(PEER).status().starting).toMatch(/trying to restart.*public_state\.data/), WAIT)
  await writeFile(path, intact)
  await vi.waitFor(() => expect(site.node(PEER).status().starting).toBeUndefined(), WAIT)
  await site.expectEqualPeers()
  expect(await site.ask('Org2', 'get', 'lost')).toBe('a value in the snapshot')
})
