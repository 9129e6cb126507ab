import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { BlockStoreProvider } from '@heddle/api/block-store'
import { Block } from '@heddle/api/ledger'
import { seededRandom, silentLogger } from '@heddle/api/utilities'
import { type Container, createNetwork, type Network, prepareNetwork, startNetwork, Tokens } from '@heddle/sdk'
import { BlockFileStore, setBatchSize } from '@heddle/sdk/testing'
import { freePorts, until } from '@heddle/testkit'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { resolveConfig } from '../../sdk/src/config/resolve-config.ts'
import raft from '../src/index.ts'
import { QUICK, WAIT_TIMEOUT_MS } from './cluster.fixture.ts'
import { TRADE, TradeChannel } from './trade-channel.fixture.ts'

const INITIAL_ORDERERS = 3
const ordering = { use: raft, options: { ...QUICK } }

/** The block at which the next joining orderer pauses until the test continues. */
let gate: { readonly at: number; readonly reached: () => void; readonly open: Promise<void> } | undefined
/** Numbers of the blocks that an orderer stored, in order. */
const stored = new Map<string, number[]>()

/** Makes joining orderers pause before storing block `at`, until `open` is called. */
function closeGate(at: number): { readonly reached: Promise<void>; open(): void } {
  const [reached, opened] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
  gate = { at, reached: reached.resolve, open: opened.promise }
  return {
    reached: reached.promise,
    open() {
      gate = undefined
      opened.resolve()
    },
  }
}

/** The default block store, behind the gate. */
function gatedBlocks(container: Container, node: string): BlockStoreProvider {
  const disk = () => container.resolve(Tokens.Disk)
  return {
    async open(channel) {
      const folder = `ledgers/${channel}/blocks`
      const store = await BlockFileStore.open({ disk: disk(), folder, random: seededRandom(node), logger: silentLogger })
      const append = async (blocks: readonly Block[]): Promise<void> => {
        for (const block of blocks) {
          if (channel === TRADE && block.number === gate?.at) {
            gate.reached()
            await gate.open
          }
          await store.append(block)
          if (channel === TRADE) stored.set(node, [...(stored.get(node) ?? []), block.number])
        }
      }
      return new Proxy(store, {
        get(target, key) {
          if (key === 'append') return (block: Block) => append([block])
          if (key === 'appendAll') return append
          const value = Reflect.get(target, key, target)
          return typeof value === 'function' ? value.bind(target) : value
        },
      })
    },
    remove: (channel) => disk().remove(`ledgers/${channel}`),
    close: async () => {},
  }
}

describe('an orderer that joins a running channel from a later config block', () => {
  let network: Network
  let trade: TradeChannel

  beforeAll(async () => {
    network = await createNetwork({
      organizations: ['Org1'],
      orderers: INITIAL_ORDERERS + 3,
      ordering,
      overrides: {
        node: (container, { name, role }) => {
          if (role === 'orderer') container.registerInstance(Tokens.BlockStoreProvider, gatedBlocks(container, name))
        },
      },
    })
    trade = await TradeChannel.create(network, network.orderers.slice(0, INITIAL_ORDERERS))
    for (const text of ['a', 'b', 'c']) await trade.submit(network.orderers[0]!, text)
  })
  afterAll(() => network?.stop())

  it('pulls the blocks up to that one, then orders', async () => {
    const newcomer = network.orderers[INITIAL_ORDERERS]!
    const joinBlock = await trade.add(newcomer)
    await trade.submit(network.orderers[0]!, 'd')
    expect(joinBlock.number).toBe(4)
    const info = await newcomer.join(joinBlock)
    expect(info).toEqual({ name: TRADE, consensusRelation: 'consenter', status: 'onboarding', height: 0 })
    await trade.reached(newcomer)
    expect(newcomer.participation(TRADE).consensusRelation).toBe('consenter')
    await trade.submit(newcomer, 'e')
    await trade.reached(newcomer)
  })

  it('follows the chain while it is not a consenter, and orders once a config update adds it', async () => {
    const follower = network.orderers[INITIAL_ORDERERS + 1]!
    expect(await follower.join(await trade.latest())).toMatchObject({ consensusRelation: 'follower', status: 'onboarding' })
    await trade.reached(follower)
    await trade.submit(network.orderers[0]!, 'f')
    await trade.reached(follower)
    expect(follower.participation(TRADE).consensusRelation).toBe('follower')
    await expect(trade.submit(follower, 'refused')).rejects.toMatchObject({ code: 'ORDER_UNAVAILABLE' })
    await trade.add(follower)
    await trade.reached(follower)
    expect(follower.participation(TRADE).consensusRelation).toBe('consenter')
    await trade.submit(follower, 'g')
    await trade.reached(follower)
  })

  it('stores nothing from a join block that the other orderers do not have', async () => {
    const newcomer = network.orderers[INITIAL_ORDERERS + 2]!
    const { number, header } = await trade.latest()
    const earlier = (await network.orderers[0]!.api.block(TRADE, 4))!
    await newcomer.join(Block.create(number, header.previousHash, earlier.data))
    await until(WAIT_TIMEOUT_MS, () => newcomer.participation(TRADE).status === 'failed', 'the join to fail')
    expect(newcomer.participation(TRADE).height).toBe(0)
    await newcomer.stop()
    await newcomer.start()
    expect(newcomer.channels).toEqual(['main'])
    expect(stored.get(newcomer.name)).toBeUndefined()
  })

  it('leaves nothing behind when it is removed during onboarding', async () => {
    const newcomer = network.orderers[INITIAL_ORDERERS + 2]!
    const { reached, open } = closeGate(3)
    await newcomer.join(await trade.latest())
    await reached
    await expect(newcomer.join(await trade.latest())).rejects.toMatchObject({ code: 'NETWORK_CHANNEL_KNOWN' })
    const left = newcomer.leave(TRADE)
    open()
    await left
    expect(() => newcomer.participation(TRADE)).toThrow(expect.objectContaining({ code: 'NODE_UNKNOWN_CHANNEL' }))
    await newcomer.stop()
    await newcomer.start()
    expect(newcomer.channels).toEqual(['main'])
    stored.clear()
  })

  it('resumes after a crash during onboarding', async () => {
    const newcomer = network.orderers[INITIAL_ORDERERS + 2]!
    const { reached, open } = closeGate(3)
    await newcomer.join(await trade.latest())
    await reached
    expect(newcomer.participation(TRADE)).toMatchObject({ status: 'onboarding', height: 3 })
    expect(newcomer.channels).toContain(TRADE)
    const killed = newcomer.kill()
    open()
    await killed
    await newcomer.start()
    await trade.reached(newcomer)
    // Each block is stored once: blocks from before the crash are not pulled again.
    expect(stored.get(newcomer.name)).toEqual(Array.from({ length: trade.height }, (_, number) => number))
    await newcomer.stop()
    await newcomer.start()
    await trade.reached(newcomer)
  })
})

it('an orderer in its own process joins, follows, and orders once it is added', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'heddle-onboarding-'))
  const names = ['orderer0.orderer', 'orderer1.orderer', 'peer0.org1']
  const ports = await freePorts(names.length)
  const nodes = Object.fromEntries(names.map((name, i) => [name, `127.0.0.1:${ports[i]}`]))
  const definition = { organizations: ['Org1'], orderers: 2, ordering, storage: { folder }, nodes }
  const config = resolveConfig(definition, { from: 'code', base: import.meta.url })
  const running: Network[] = []
  try {
    await prepareNetwork(config)
    for (const only of [['orderer0.orderer'], ['orderer1.orderer'], []]) running.push(await startNetwork(config, { only }))
    const [initialNode, newcomer] = running.slice(0, 2).map((network) => network.orderers[0]!)
    const trade = await TradeChannel.create(running[2]!, [initialNode!])
    await trade.submit(initialNode!, 'a')
    await trade.update((current) => setBatchSize(current, { maxMessageCount: 7 }))
    await newcomer!.join(await trade.latest())
    await trade.reached(newcomer!)
    await trade.submit(initialNode!, 'b')
    await trade.reached(newcomer!)
    expect(newcomer!.participation(TRADE).consensusRelation).toBe('follower')
    await trade.add(newcomer!)
    await trade.reached(newcomer!)
    await trade.submit(newcomer!, 'c')
    await trade.reached(newcomer!)
  } finally {
    for (const network of running.reverse()) await network.stop()
    await rm(folder, { recursive: true })
  }
})
