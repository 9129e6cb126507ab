import type { Disk } from '@heddle/api/utilities'
import { seededRandom } from '@heddle/api/utilities'
import { createNetwork, type Network, type Orderer, Tokens } from '@heddle/sdk'
import { faultyDisk } from '@heddle/testkit'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import raft from '../src/index.ts'
import { QUICK } from './cluster.fixture.ts'
import { TRADE, TradeChannel } from './trade-channel.fixture.ts'

/** The first disk operation that matches this hangs. */
let pause: { readonly at: string; readonly reached: () => void; readonly over: Promise<void> } | undefined

/** Wraps the disk that holds the files of a channel being joined. */
function hanging(disk: Disk): Disk {
  return new Proxy(disk, {
    get(target, key) {
      const value = Reflect.get(target, key, target)
      if (typeof value !== 'function') return value
      return (...args: unknown[]) => {
        const found = pause
        if (found === undefined || `${String(key)} ${args[0]}` !== found.at) return value.apply(target, args)
        pause = undefined
        found.reached()
        return found.over.then(() => value.apply(target, args))
      }
    },
  })
}

describe('an orderer that joins a channel while it is stopped and started', () => {
  const machine = faultyDisk({ random: seededRandom('joining') })
  let network: Network
  let newcomer: Orderer
  let genesis: Awaited<ReturnType<Orderer['api']['block']>>

  beforeAll(async () => {
    network = await createNetwork({
      organizations: ['Org1'],
      orderers: 2,
      ordering: { use: raft, options: { ...QUICK } },
      overrides: {
        node: (container, { name }) => {
          if (name === 'orderer1.orderer') container.registerInstance(Tokens.Disk, hanging(machine))
        },
      },
    })
    const [initialNode, second] = network.orderers
    newcomer = second!
    await TradeChannel.create(network, [initialNode!])
    genesis = await initialNode!.api.block(TRADE, 0)
  })
  afterAll(() => network?.stop())

  it.each([`syncFolder joined`, `remove joined/${TRADE}.join`, `remove joined/${TRADE}.left`, `list ledgers/${TRADE}/blocks`])(
    'has not joined and leaves nothing open after reporting failure, when the disk hangs at %s',
    async (at) => {
      const [reached, over] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
      pause = { at, reached: reached.resolve, over: over.promise }
      const joining = newcomer.join(genesis!).catch((error) => error)
      await reached.promise
      const stopping = newcomer.stop()
      const starting = newcomer.start()
      // Let both proceed as far as they can without the disk.
      for (let i = 0; i < 50; i++) await new Promise((resolve) => setImmediate(resolve))
      over.resolve()
      await Promise.all([stopping, starting])
      expect((await joining).code).toMatch(/STOPPED|CLOSED/)
      expect(newcomer.channels).toEqual(['main'])
      expect(await newcomer.join(genesis!)).toMatchObject({ status: 'active' })
      await newcomer.stop()
      await newcomer.start()
      expect(newcomer.participation(TRADE)).toMatchObject({ status: 'active' })
      await newcomer.leave(TRADE)
      await newcomer.stop()
      await newcomer.start()
    },
  )

  it('keeps a configured channel that it is asked to join again while starting', async () => {
    await newcomer.join(genesis!)
    await newcomer.stop()
    const [reached, over] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
    pause = { at: `list ledgers/${TRADE}/blocks`, reached: reached.resolve, over: over.promise }
    const starting = newcomer.start()
    await reached.promise
    const joining = newcomer.join(genesis!).catch((error) => error)
    for (let i = 0; i < 50; i++) await new Promise((resolve) => setImmediate(resolve))
    over.resolve()
    await starting
    expect(await joining).toMatchObject({ code: 'NETWORK_CHANNEL_KNOWN' })
    expect(newcomer.participation(TRADE)).toMatchObject({ status: 'active' })
  })
})
