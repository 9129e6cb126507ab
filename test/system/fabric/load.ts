import { setTimeout as pause } from 'node:timers/promises'
import { BlockMetadataIndex } from '@heddle/api/model'
import { expect } from 'vitest'
import { eventually } from '../support/eventually.ts'
import type { StockClient } from './stock-client.ts'

/** The pause between two rounds of one client, which leaves a small machine time for the commands. */
const PAUSE_MS = 1_000
export const BOTH = ['Org1MSP', 'Org2MSP']

/** One client on each peer. It writes private values, endorsed by each organization and by both in turn, and races the others for a counter. */
export class Load {
  /** The keys whose transactions were reported as valid. Each key's private value is the key itself. */
  readonly committed: string[] = []
  private readonly clients: readonly StockClient[]
  /** By client and endorsers. */
  private readonly outcomes = new Map<string, { count: number; error?: unknown }>()
  private readonly loops: Promise<void>[]
  private isStopped = false

  constructor(clients: readonly StockClient[]) {
    this.clients = clients
    this.loops = clients.map((client, index) => this.run(client, index))
  }

  /** Waits until every kind of write has committed through every peer. Then checks that all have the same commit hash and every value. */
  async check(): Promise<string> {
    for (const [kind, { count }] of structuredClone(this.outcomes))
      await eventually(
        `${kind} commits`,
        async () => this.outcomes.get(kind)!.count > count || Promise.reject(this.outcomes.get(kind)!.error),
      )
    const keys = [...this.committed]
    const height = Math.max(...(await Promise.all(this.clients.map((client) => client.height()))))
    const hashes = new Set<string>()
    for (const client of this.clients) {
      const block = await eventually(
        'a peer catches up',
        async () => (await client.height()) >= height && client.block(height - 1),
      )
      hashes.add(Buffer.from(block.metadataAt(BlockMetadataIndex.COMMIT_HASH)).toString('hex'))
      expect(`${await eventually('a peer has all values', () => client.query('records', 'reveal', ...keys))}`).toBe(keys.join())
    }
    expect([...hashes]).toEqual([expect.stringMatching(/^0a20\w{64}$/)])
    return `${keys.length} private writes in ${height} blocks`
  }

  async stop(): Promise<void> {
    this.isStopped = true
    await Promise.all(this.loops)
  }

  private async run({ records }: StockClient, index: number): Promise<void> {
    const turns = [...BOTH.map((one) => [one]), BOTH]
    const kindOf = (endorsers: string[]) => `a write through peer ${index}, endorsed by ${endorsers}`
    for (const endorsers of turns) this.outcomes.set(kindOf(endorsers), { count: 0 })
    for (let round = 0; !this.isStopped; round++) {
      const [key, endorsingOrganizations] = [`key-${index}-${round}`, turns[round % turns.length]!]
      const outcome = this.outcomes.get(kindOf(endorsingOrganizations))!
      const race = records.submitTransaction('add', 'counter').catch(() => {})
      try {
        await records.submit('put', { arguments: [key, key], transientData: { secret: key }, endorsingOrganizations })
        this.committed.push(key)
        outcome.count++
      } catch (error) {
        outcome.error = `${error} ${JSON.stringify((error as { details?: unknown }).details)}`
      }
      await Promise.all([race, pause(PAUSE_MS)])
    }
  }
}
