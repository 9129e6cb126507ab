import { type StateDB, type StateDBProvider, StateError } from '@heddle/api/state-db'
import type { StateOwner } from '@heddle/storage'
import type { CouchClient } from './client.ts'
import { LEDGER_ID, type LedgerDocument } from './documents.ts'
import { CouchStateDB } from './state-db.ts'

const FORMAT = 1
/** CouchDB cannot rename a database, so each rebuild moves the state to the other of two names. */
const SUFFIXES = ['', '$b']

/** One of a channel's two possible databases. */
interface Slot {
  readonly name: string
  /** Undefined if the database is missing or empty. */
  readonly ledger: LedgerDocument | undefined
}

/** Finds, creates and replaces the databases of one peer. */
export class CouchProvider implements StateDBProvider {
  private readonly client: CouchClient
  private readonly owner: StateOwner

  constructor(client: CouchClient, owner: StateOwner) {
    this.client = client
    this.owner = owner
  }

  async open(channel: string): Promise<StateDB> {
    const slots = await this.slots(channel)
    const free = slots.find(({ ledger }) => ledger === undefined) ?? slots[0]!
    const { name, ledger } = current(slots) ?? (await this.create(free, channel, 0, false))
    return CouchStateDB.open(this.client, name, ledger!)
  }

  async openStaging(channel: string): Promise<StateDB> {
    const slots = await this.slots(channel)
    const inUse = current(slots)
    const free = slots.find((slot) => slot !== inUse)!
    const { name, ledger } = await this.create(free, channel, (inUse?.ledger?.generation ?? 0) + 1, true)
    return CouchStateDB.open(this.client, name, ledger!)
  }

  async promoteStaging(channel: string): Promise<void> {
    const slots = await this.slots(channel)
    const staging = slots.find(({ ledger }) => ledger?.isStaging)
    if (staging === undefined) throw new StateError('STATE_DB_FAILED', `the rebuilt database of channel ${channel} is missing`)
    await this.client.request('PUT', `${staging.name}/${LEDGER_ID}`, { ...staging.ledger, isStaging: false })
    for (const { name, ledger } of slots) if (ledger?.isStaging === false) await this.client.request('DELETE', name)
  }

  async close(): Promise<void> {
    this.client.close()
  }

  /** @throws StateError STATE_DB_FOREIGN, STATE_DB_FORMAT_UNKNOWN */
  private async slots(channel: string): Promise<Slot[]> {
    const slots: Slot[] = []
    for (const suffix of SUFFIXES) {
      const name = this.owner.databaseName(channel) + suffix
      const { status, body: info } = await this.client.request<{ doc_count: number }>('GET', name, undefined, [404])
      if (status === 404 || info.doc_count === 0) {
        slots.push({ name, ledger: undefined })
        continue
      }
      const label = `the CouchDB database ${this.client.url}/${name}`
      const { body: ledger } = await this.client.request<LedgerDocument>('GET', `${name}/${LEDGER_ID}`, undefined, [404])
      this.owner.check(label, channel, ledger.owner)
      if (ledger.format !== FORMAT)
        throw new StateError('STATE_DB_FORMAT_UNKNOWN', `${label} has format ${ledger.format}, not ${FORMAT}`)
      slots.push({ name, ledger })
    }
    return slots
  }

  /** Creates the database of a slot. An empty one is kept, because an administrator may have created it with other settings. */
  private async create({ name, ledger: leftover }: Slot, channel: string, generation: number, isStaging: boolean): Promise<Slot> {
    if (leftover !== undefined) await this.client.request('DELETE', name)
    // One shard, because a peer writes one block at a time and each further shard adds to the cost of every request.
    await this.client.request('PUT', `${name}?q=1`, undefined, [412])
    const ledger: LedgerDocument = { format: FORMAT, owner: this.owner.label(channel), generation, isStaging }
    await this.client.request('PUT', `${name}/${LEDGER_ID}`, ledger)
    return { name, ledger }
  }
}

/** Returns the slot that holds the channel's state. */
function current(slots: readonly Slot[]): Slot | undefined {
  return slots.filter(({ ledger }) => ledger?.isStaging === false).sort((a, b) => b.ledger!.generation - a.ledger!.generation)[0]
}
