import { createHash, randomUUID } from 'node:crypto'
import type { PluginContext } from '@heddle/api'
import { writeAtomic } from '@heddle/api/internal/files/write-atomic'
import { StateError } from '@heddle/api/state-db'
import { readFile } from '@heddle/api/utilities'

const ID_FILE = 'state-owner'
/** PostgreSQL's limit is 63 bytes. The rest is for a suffix. */
const MAX_NAME_LENGTH = 55
const HASH_DIGITS = 12

/**
 * Names the databases of one peer on a shared server, and tells them from those of other peers. Peers of different
 * networks often have the same name, so the peer also keeps a random ID in its data folder.
 */
export class StateOwner {
  private readonly prefix: string
  private readonly node: string
  private readonly id: string

  private constructor(prefix: string, node: string, id: string) {
    this.prefix = prefix
    this.node = node
    this.id = id
  }

  /** Reads the peer's ID, or creates it. */
  static async of({ node, environment: { disk } }: PluginContext, prefix: string): Promise<StateOwner> {
    // Not the environment's randomness, which networks with the same seed share.
    if (!(await disk.exists(ID_FILE))) await writeAtomic(disk, ID_FILE, Buffer.from(randomUUID()))
    return new StateOwner(prefix, node, (await readFile(disk, ID_FILE)).toString())
  }

  /** Returns `PREFIX_NODE_CHANNEL` in lowercase letters, digits and underscores, with a hash if that loses information. */
  databaseName(channel: string): string {
    const parts = [this.prefix, this.node, channel]
    const name = parts
      .join('_')
      .toLowerCase()
      .replace(/[^a-z0-9]/g, '_')
    if (name.length <= MAX_NAME_LENGTH && /^[a-z0-9.]*$/.test(this.node + channel)) return name
    const hash = createHash('sha256').update(JSON.stringify(parts)).digest('hex').slice(0, HASH_DIGITS)
    return `${name.slice(0, MAX_NAME_LENGTH - HASH_DIGITS - 1)}_${hash}`
  }

  /** Returns the text that a new database records as its owner. */
  label(channel: string): string {
    return `${this.node} on channel ${channel} (data folder ${this.id})`
  }

  /**
   * Checks the owner that a database has recorded, or undefined for a database with other contents.
   *
   * @throws StateError STATE_DB_FOREIGN
   */
  check(database: string, channel: string, recorded: string | undefined): void {
    if (recorded === this.label(channel)) return
    const problem =
      recorded === undefined ? 'is not a Heddle state database' : `belongs to ${recorded}, but this is ${this.label(channel)}`
    const message = `${database} ${problem}; set another prefix in the options of stateDb, or drop it if it is no longer needed`
    throw new StateError('STATE_DB_FOREIGN', message, { database, channel, owner: recorded })
  }
}
