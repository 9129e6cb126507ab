// @module-tag extended

import { cp, mkdtemp, readdir, readFile, rename, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createNetwork, type Network } from '@heddle/sdk'
import { recoverChannel } from '@heddle/sdk/admin'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { asset } from '../../../test/support/network/asset.fixture.ts'

const FIRST = 'orderer0.orderer'

let folder: string
let network: Network
beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'heddle-copies-'))
})
afterEach(async () => {
  await network.stop()
  await rm(folder, { recursive: true })
})

async function start(ordering: string, orderers: number): Promise<void> {
  const [organizations, chaincodes] = [[{ name: 'Org1', peers: 2 }], { asset: { chaincode: asset } }]
  network = await createNetwork({ organizations, ordering, orderers, storage: { folder }, log: { level: 'silent' }, chaincodes })
  await expectRecovered()
  for (const { name } of network.orderers)
    await expect.poll(() => statusOf(name).notReadyReason ?? '').not.toContain('is starting')
  await put('a')
}

async function put(...keys: string[]): Promise<void> {
  for (const key of keys) await network.gateway('Org1').contract('asset').submit('put', key, '1')
  await network.channel('main').synchronize()
}

const pathOf = (node: string, ...path: string[]): string => join(folder, 'nodes', node, ...path)
const statusOf = (node = FIRST) => network.orderer(node).status().channels[0]!
const all = (nodes: readonly { start(): Promise<unknown>; stop(): Promise<unknown> }[], action: 'start' | 'stop') =>
  Promise.all(nodes.map((node) => node[action]()))

/** Copies a folder, and returns a function that puts the copy in its place. */
async function copy(path: string): Promise<() => Promise<void>> {
  await cp(path, `${path}-copy`, { recursive: true, preserveTimestamps: true })
  return () => rm(path, { recursive: true }).then(() => rename(`${path}-copy`, path))
}

/** Under BFT, a transaction has an unknown outcome if most orderers refuse it because they are still recovering, and then order it. */
async function expectRecovered(): Promise<void> {
  for (const { name } of network.orderers) await expect.poll(() => statusOf(name).recovery).toBeUndefined()
}

async function expectReady(node = FIRST): Promise<void> {
  const { height } = network.channel('main')
  await expect.poll(() => statusOf(node)).toMatchObject({ height, recovery: undefined, notReadyReason: undefined })
}

it.each([
  ['solo', 1],
  ['raft', 1],
  ['raft', 3],
  ['bft', 4],
  ['kafka', 2],
])('resumes a channel whose orderers were all moved: %s with %i', async (ordering, count) => {
  await start(ordering, count)
  await network.stop()
  await (await copy(folder))()
  await start(ordering, count)
  for (const { name } of network.orderers) await expectReady(name)
})

it.each([
  ['solo', 1, 0],
  ['raft', 1, 0],
  ['raft', 3, 1],
  ['raft', 5, 2],
  ['bft', 4, 1],
  ['bft', 7, 2],
])('resumes after a move of orderers that were killed: %s with %i, of which %i are behind', async (ordering, count, behind) => {
  await start(ordering, count)
  for (const orderer of network.orderers.slice(count - behind)) {
    await orderer.kill()
    await put(orderer.name)
  }
  await Promise.all(network.orderers.map((orderer) => orderer.kill()))
  await network.stop()
  await (await copy(folder))()
  await start(ordering, count)
  // A BFT consenter that was behind abstains for four blocks.
  await put('b', 'c', 'd')
  for (const { name } of network.orderers) await expectReady(name)
  // Every quorum now needs those that were behind.
  await all(network.orderers.slice(0, behind), 'stop')
  await put('e')
})

it.each([
  ['raft', 3],
  ['bft', 4],
])('keeps the votes of moved consenters that had not stored the last block: %s', async (ordering, count) => {
  await start(ordering, count)
  await all(network.orderers, 'stop')
  const rollBacks = await Promise.all(network.orderers.map(({ name }) => copy(pathOf(name, 'ledgers'))))
  await all(network.orderers, 'start')
  await put('b')
  await all(network.orderers, 'stop')
  for (const rollBack of rollBacks) await rollBack()
  await all(network.orderers, 'start')
  await expectRecovered()
  await put('c')
})

it.each(['solo', 'raft'])(
  'waits for the peer with the lost blocks, also after a restart or a canceled recovery: %s',
  async (ordering) => {
    await start(ordering, 1)
    const [ahead, behind] = network.peers
    await all([behind!, ...network.orderers], 'stop')
    const putBack = await copy(pathOf(FIRST))
    await all(network.orderers, 'start')
    await put('b')
    await all([ahead!, ...network.orderers], 'stop')
    await putBack()
    await behind!.start()
    for (const isCanceled of [false, true]) {
      await all(network.orderers, 'stop')
      if (isCanceled) await recoverChannel(network.config, 'main', { cancel: true })
      await all(network.orderers, 'start')
      await expect.poll(() => statusOf()).toMatchObject({ recovery: { cause: 'copied', waitingFor: [ahead!.name] } })
    }
    await ahead!.start()
    await expectReady()
    await put('c')
  },
)

async function segmentIn(path: string): Promise<string> {
  const names = await readdir(path, { recursive: true })
  return join(path, names.find((name) => /(^|\/)(log|votes)-\d+$/.test(name))!)
}

async function flipBit(path: string): Promise<void> {
  const file = await segmentIn(path)
  const bytes = await readFile(file)
  bytes[100]! ^= 1
  await writeFile(file, bytes)
}

type Loss = (log: string) => Promise<() => Promise<void>>
const LOSSES: Record<string, Loss> = {
  'an old copy of its folder': () => copy(pathOf(FIRST)),
  'an old copy of its log': copy,
  'a damaged log': async (log) => () => flipBit(log),
  'no log': async (log) => () => rm(log, { recursive: true }),
  'no segment in its log': async (log) => async () => rm(await segmentIn(log)),
  'an empty disk': async () => () => rm(pathOf(FIRST), { recursive: true }),
}

async function startWith(loss: string, ordering: string, count: number): Promise<void> {
  await start(ordering, count)
  const orderer = network.orderer(FIRST)
  await orderer.stop()
  const lose = await LOSSES[loss]!(pathOf(FIRST, ordering))
  await orderer.start()
  await put('b', 'c')
  await expectReady()
  await orderer.stop()
  await lose()
  await orderer.start()
}

it.each(Object.keys(LOSSES).slice(0, -1))('lets a Raft consenter with %s vote again by itself', async (loss) => {
  await startWith(loss, 'raft', 3)
  await expectReady()
  await network.orderers[1]!.stop()
  await put('d')
})

it('lets the only Raft consenter continue without its log', async () => {
  await startWith('no log', 'raft', 1)
  await expectReady()
  await put('d')
})

it.each(Object.keys(LOSSES))('keeps a BFT consenter with %s from voting for four blocks', async (loss) => {
  await startWith(loss, 'bft', 4)
  const reason = `this orderer has lost blocks or votes, and votes again from block ${network.channel('main').height + 4}`
  await expect.poll(() => statusOf().notReadyReason).toBe(reason)
  await put('d', 'e', 'f', 'g')
  await expectReady()
})
