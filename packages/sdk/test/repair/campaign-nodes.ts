// The process of the campaign's nodes and their load. LevelDB may abort it at a damaged table, so the test does not share it.

import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import { correctLedger } from '@heddle/sdk/admin'
import { Records } from './records.fixture.ts'

const KEYS = 8
const PAUSE_MS = 20
const TIMEOUT_MS = 90_000

const records = new Records(process.argv[2]!, { ordering: 'raft', orderers: 3 })
await records.start()
const { network } = records
const count = (what: string): unknown => process.send!({ count: what })
let load = Promise.resolve()

async function eventually<T>(attempt: () => Promise<T>): Promise<T> {
  for (const since = performance.now(); ; await sleep(5 * PAUSE_MS))
    try {
      return await attempt()
    } catch (error) {
      if (performance.now() - since > TIMEOUT_MS) throw error
    }
}

const commands = {
  /** Every pass reads the whole chain, so a load without an end would make each round longer than the last. */
  startLoad(calls: number): void {
    load = load.then(async () => {
      for (let i = 0; i < calls; i++) {
        const key = `key ${(i >> 1) % KEYS}`
        const call = i % 2 === 0 ? records.contract().submit('add', key) : records.share(key, randomBytes(24).toString('hex'))
        // A call fails while its peer restarts or has halted.
        await Promise.all([call.then(() => count('transactions'), String), sleep(PAUSE_MS)])
      }
    })
  },

  endLoad: () => load,

  async restart(name: string): Promise<void> {
    // A damaged store may fail to close.
    await records.node(name).stop().catch(String)
    await records.node(name).start()
  },

  async prune(name: string): Promise<void> {
    await eventually(async () => {
      const snapshots = network.peer(name).snapshots('main')
      await snapshots.prune((await snapshots.create()).block)
    })
  },

  /** Returns the findings. The only step of an operator is the one that adopts corrected verdicts. */
  async scrub(name: string): Promise<readonly string[]> {
    const node = records.node(name)
    const { lastFound } = await eventually(() =>
      node.scrub('main').catch(async (error: { code?: string }) => {
        if (error.code !== 'SCRUB_VERDICT_CHANGED') throw error
        await node.stop()
        await correctLedger(network.config, name, 'main')
        count('corrections')
        await node.start()
        throw error
      }),
    )
    // An organization's approvals have no other copy, so damage to both its file and its state loses them.
    const missing = async () =>
      (await network.peer(name).missingPrivateData('main')).filter((each) => each.collection === 'shared')
    if (name.startsWith('peer')) await eventually(async () => assert.deepEqual(await missing(), []))
    return lastFound
  },

  compare: () =>
    eventually(async () => {
      await records.contract().submit('put', 'after', 'repair')
      await network.channel('main').synchronize()
      const [first, second] = await Promise.all(
        network.peers.map(async (peer) => {
          const asks = Array.from({ length: KEYS }, (_, i) =>
            ['get', 'reveal'].map((name) => records.ask(peer.organization, name, `key ${i}`)),
          )
          return [peer.commitHash('main'), await peer.contentHash('main'), await Promise.all(asks.flat())]
        }),
      )
      assert.deepEqual(first, second)
      // The pruned peer has only the newest part of each history.
      for (let i = 0; i < KEYS; i++) {
        const histories = await Promise.all(network.peers.map((peer) => records.ask(peer.organization, 'history', `key ${i}`)))
        const [part, whole] = histories.sort((a, b) => a.length - b.length)
        assert.ok(whole!.startsWith(part!), `${part} is not the start of ${whole}`)
      }
      const height = network.peers[0]!.height('main')
      await eventually(async () => assert.ok(network.orderers.every((orderer) => orderer.height('main')! >= height)))
    }),

  stop: () => network.stop(),
}

export type Commands = typeof commands

process.on('message', async ({ command, argument }: { command: keyof Commands; argument: never }) => {
  try {
    process.send!({ result: (await commands[command](argument)) ?? null })
  } catch (error) {
    process.send!({ error: `${command} ${argument}: ${(error as Error).stack}` })
  }
})
process.on('disconnect', () => process.exit())
process.send!({ result: null })
