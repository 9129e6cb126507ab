import { BlockMetadataIndex } from '@heddle/api/model'
import { expect } from 'vitest'
import { eventually } from '../support/eventually.ts'
import { Load } from '../support/faults/load.ts'
import type { StockClient } from './stock-client.ts'

/** The pause between two writes of one client, which leaves a small machine time for the commands. */
const PAUSE_MS = 3_000
export const BOTH = ['Org1MSP', 'Org2MSP']

/** Each peer has a client for the endorsement of each organization, and one for both. They write private values, and race for a counter. */
export class StockLoad extends Load {
  private readonly clients: readonly StockClient[]

  constructor(clients: readonly StockClient[]) {
    super({ loops: 1, tolerates: 'any', pauseMs: PAUSE_MS })
    this.clients = clients
    for (const [index, { records }] of clients.entries())
      for (const endorsingOrganizations of [...BOTH.map((one) => [one]), BOTH])
        this.add(`peer${index}-${endorsingOrganizations.join('-')}`, async (key) => {
          const race = records.submitTransaction('add', 'counter').catch(() => {})
          await records
            .submit('put', { arguments: [key, key], transientData: { secret: key }, endorsingOrganizations })
            .finally(() => race)
        })
  }

  /** The keys whose transactions were reported as valid. Each key's private value is the key itself. */
  get committed(): string[] {
    return [...this.acknowledged.keys()]
  }

  /** Waits until every client has committed again. Then checks that all peers have the same commit hash and every value. */
  async check(): Promise<string> {
    await this.progress()
    const keys = this.committed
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
}
