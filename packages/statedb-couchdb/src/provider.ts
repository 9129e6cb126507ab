import { randomUUID } from 'node:crypto'
import { type StateDB, type StateDBProvider, StateError } from '@heddle/api/state-db'
import type { StateOwner } from '@heddle/storage'
import { assertAnswered, ledgerIn, type Results, WITNESSES } from './checked-reads.ts'
import type { CouchClient } from './client.ts'
import { LEDGER_ID, type LedgerDocument, ORIGIN_ID, OVERSIZED_END, OVERSIZED_PREFIX, VALUE_PREFIX } from './documents.ts'
import { MAX_PURGED_IDS } from './erasure.ts'
import { isIndexDocument } from './indexes.ts'
import { CouchStateDB } from './state-db.ts'

const FORMAT = 2
/** CouchDB cannot rename a database, so each rebuild moves the state to the other of two names. */
const SUFFIXES = ['', '$b']

/** One of a channel's two possible databases. */
interface Slot {
  readonly name: string
  /** Undefined if the database is missing or empty, or has lost this document. */
  readonly ledger: LedgerDocument | undefined
  /** Whether it is a replica or a remnant of the database that the peer wrote, and so may lack any document. */
  readonly isCopy?: boolean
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
    const found = current(slots) ?? slots.find(({ isCopy }) => isCopy)
    if (found?.isCopy)
      throw new StateError(
        'STATE_DB_CORRUPT',
        `${this.label(found.name)} is a replica or was partly restored, and may lack values`,
      )
    const free = slots.find(({ ledger }) => ledger === undefined) ?? slots[0]!
    const { name, ledger } = found ?? (await this.create(free, channel, 0, false))
    return CouchStateDB.open(this.client, name, ledger!.format === FORMAT ? ledger! : await this.upgrade(name, ledger!))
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
    const staging = slots.find(({ ledger, isCopy }) => ledger?.isStaging && !isCopy)
    if (staging === undefined) throw new StateError('STATE_DB_FAILED', `the rebuilt database of channel ${channel} is missing`)
    await this.client.request('PUT', `${staging.name}/${LEDGER_ID}`, { ...staging.ledger, isStaging: false })
    for (const { name, ledger, isCopy } of slots)
      if (name !== staging.name && (ledger || isCopy)) await this.client.request('DELETE', name)
  }

  async close(): Promise<void> {
    this.client.close()
  }

  private async slots(channel: string): Promise<Slot[]> {
    const slots: Slot[] = []
    for (const suffix of SUFFIXES) slots.push(await this.slot(this.owner.databaseName(channel) + suffix, channel))
    return slots
  }

  /** @throws StateError STATE_DB_FOREIGN, STATE_DB_FORMAT_UNKNOWN */
  private async slot(name: string, channel: string): Promise<Slot> {
    const queries = [WITNESSES, { limit: 1, include_docs: true }]
    const { status, body } = await this.client.request<Results>('POST', `${name}/_all_docs/queries`, { queries }, [404])
    if (status === 404) return { name, ledger: undefined }
    assertAnswered(this.label(name), queries, body)
    const [witnesses, [first]] = [body.results[0]!.rows, body.results[1]!.rows]
    if (first === undefined) return { name, ledger: undefined }
    const ledger = (witnesses[0]!.doc ?? undefined) as LedgerDocument | undefined
    // These are a peer's documents, but without a save point no peer can use them.
    const isValue = first.key.startsWith(VALUE_PREFIX) && first.doc?.checksum !== undefined
    if (ledger === undefined && (isValue || isIndexDocument(first.key) || witnesses[1]!.doc))
      return { name, ledger, isCopy: true }
    this.owner.check(this.label(name), channel, ledger?.owner)
    const { format } = ledger!
    if (format !== 1 && format !== FORMAT)
      throw new StateError('STATE_DB_FORMAT_UNKNOWN', `${this.label(name)} has format ${format}, not ${FORMAT}`)
    // A peer that died during an upgrade has left an origin beside format 1.
    return { name, ledger, isCopy: format === FORMAT && ledgerIn(witnesses) === undefined }
  }

  /** Creates the database of a slot. An empty one is kept, because an administrator may have created it with other settings. */
  private async create({ name, ...leftover }: Slot, channel: string, generation: number, isStaging: boolean): Promise<Slot> {
    if (leftover.ledger !== undefined || leftover.isCopy) await this.client.request('DELETE', name)
    // One shard, because a peer writes one block at a time and each further shard adds to the cost of every request.
    await this.client.request('PUT', `${name}?q=1`, undefined, [412])
    return { name, ledger: await this.claim(name, { format: FORMAT, owner: this.owner.label(channel), generation, isStaging }) }
  }

  /** Converts format 1. Its indexes are replaced when they are next set. The IDs of its markers contain keys, so they are purged. */
  private async upgrade(name: string, ledger: LedgerDocument): Promise<LedgerDocument> {
    const upgraded = await this.claim(name, { ...ledger, format: FORMAT })
    const range = { start_key: OVERSIZED_PREFIX, end_key: OVERSIZED_END, limit: MAX_PURGED_IDS }
    for (;;) {
      const { rows } = (await this.client.request<Results['results'][0]>('POST', `${name}/_all_docs`, range)).body
      if (rows.length === 0) return upgraded
      await this.client.request('POST', `${name}/_purge`, Object.fromEntries(rows.map(({ key, value }) => [key, [value!.rev]])))
    }
  }

  /** Gives a database a new origin, and writes its ledger document. */
  private async claim(name: string, fields: LedgerDocument): Promise<LedgerDocument> {
    const ledger = { ...fields, origin: randomUUID() }
    await this.client.request('PUT', `${name}/${ORIGIN_ID}`, { origin: ledger.origin })
    await this.client.request('PUT', `${name}/${LEDGER_ID}`, ledger)
    return ledger
  }

  private label(name: string): string {
    return `the CouchDB database ${this.client.url}/${name}`
  }
}

/** Returns the slot that holds the channel's state. */
function current(slots: readonly Slot[]): Slot | undefined {
  return slots.filter(({ ledger }) => ledger?.isStaging === false).sort((a, b) => b.ledger!.generation - a.ledger!.generation)[0]
}
