// Each party of a record has a copy in its implicit collection, so no collection has to be declared for a pair of organizations, and each
// party must endorse a write. An endorser can read only its own copy. To agree with the others on the read set, it reads the hashes of all.

import { shareCopies } from '../../invocation/peer.ts'
import type { Entry } from '../../invocation/stub.ts'
import { parseJson } from '../../values/json.ts'
import type { Fields } from '../../values/versions.ts'
import { PARTIES } from './private-record.ts'
import { IMPLICIT, PrivateTable } from './private-table.ts'
import { SecretKeys } from './secret-keys.ts'

/** How the peers of Heddle and of Fabric refuse the implicit collection of an organization that is not on the channel. */
const UNKNOWN_COLLECTION = /collection \S+ could not be found|collection (config|\[.*\]) not defined/

/** What a party's collection has under a key: the hash of a value, nothing, or null if the party is not on the channel. */
type Copy = string | undefined | null

/** A record of which the caller's organization is a party. */
interface Shared {
  readonly json: string
  readonly parties: readonly string[]
  /** The parties that have the same copy. A party can change its own collection without the others, or leave the channel. */
  readonly holders: readonly string[]
}

/** A table with `visibleTo`. Each client sees the records of its own organization, and for it the others do not exist. */
export class PartyTable extends PrivateTable {
  private sharing: Promise<string> | undefined
  private keys: SecretKeys | undefined

  protected override get collection(): string {
    return IMPLICIT + this.transaction.caller.mspId
  }

  override in(): never {
    throw new TypeError(`in() needs a table with a collection, and ${this.records.table} has visibleTo`)
  }

  override setEndorsers(): never {
    throw new TypeError(`the parties endorse each change of table ${this.records.table}, so it has no setEndorsers()`)
  }

  override purge(fields: Fields): Promise<void> {
    return this.delete(fields)
  }

  protected override async load(key: string): Promise<string> {
    return (await this.findShared(key))?.json ?? ''
  }

  /** Another party's peer has only the records that it shares with the caller. */
  protected override async scan(parts: string[]): Promise<Entry[]> {
    await this.checkPeer([this.transaction.caller.mspId])
    return super.scan(parts)
  }

  protected override async loadHash(key: string): Promise<string | undefined> {
    await this.peerMspId()
    return super.loadHash(key)
  }

  /** Anyone can write a record into its own collection, so a disclosure counts only if all its parties have it. */
  protected override async hashFor(key: string, record: Fields): Promise<string | undefined> {
    await this.peerMspId()
    const copies = await this.copiesOf(key, this.partiesOf(record))
    const [hash, ...others] = copies.values()
    return hash && others.every((each) => each === hash) ? hash : undefined
  }

  /** The stored list cannot be believed, because one organization could write a record about others that lists only itself. */
  protected override checkDisclosed(stored: Fields, record: Fields): void {
    const listed = stored?.[PARTIES]
    if (Array.isArray(listed) && !this.partiesOf(record).every((party) => listed.includes(party)))
      throw this.invalidDisclosure(
        'lacks a party that visibleTo names; it is forged, or an upgrade has changed visibleTo for this record',
      )
  }

  /** A deletion purges, because afterward nothing would say who has the earlier values. */
  protected override async store(key: string, json: string, record: Fields | undefined): Promise<void> {
    const { transaction } = this
    const shared = await this.findShared(key)
    if (record === undefined) {
      for (const party of shared?.holders ?? []) await transaction.purge(key, IMPLICIT + party)
      return
    }
    const parties = this.partiesOf(record)
    if (shared !== undefined && String(shared.parties) !== String(parties))
      throw this.invalid('the parties of a record cannot change; purge it, and write a new one in another transaction')
    this.keys ??= new SecretKeys(this.stub, this.records)
    if (shared === undefined) this.keys.check(record, parties)
    const holders = shared?.holders ?? (await this.checkNew(key, parties))
    const stored = await this.salted(key, json, record, { [PARTIES]: parties })
    for (const party of holders) await transaction.store(key, stored, IMPLICIT + party)
  }

  private async findShared(key: string): Promise<Shared | undefined> {
    const { transaction } = this
    const hash = await this.loadHash(key)
    if (hash === undefined) return undefined
    const own = IMPLICIT + (await this.peerMspId())
    if ((await this.hashIn(own, key)) !== hash) throw await this.notAtParty()
    transaction.hasSecrets = true
    const json = await transaction.load(key, own)
    // The stored list stays right even if `visibleTo` or an upgrade of the table would now name others.
    const parties = this.checked((parseJson(json) as Fields | undefined)?.[PARTIES])
    // A hash is public, so an outsider's own peer can write it into the outsider's collection.
    this.checkCaller(parties)
    await this.checkPeer(parties)
    const copies = await this.copiesOf(key, parties)
    return { json, parties, holders: parties.filter((party) => copies.get(party) === hash) }
  }

  /** Checks that a new record replaces nobody's, and returns its parties. */
  private async checkNew(key: string, parties: readonly string[]): Promise<readonly string[]> {
    this.checkCaller(parties)
    const copies = [...(await this.copiesOf(key, parties)).values()]
    if (copies.includes(null)) throw this.invalid('a party is not an organization of the channel; name each by its MSP ID')
    await this.checkPeer(parties)
    if (copies.some(Boolean)) throw this.transaction.error('AlreadyExists', this.records.describe(key, true))
    return parties
  }

  private async copiesOf(key: string, parties: readonly string[]): Promise<Map<string, Copy>> {
    const copies = new Map<string, Copy>()
    const unlessUnknown = (error: unknown) => (UNKNOWN_COLLECTION.test(String(error)) ? null : Promise.reject(error))
    for (const party of parties) copies.set(party, await this.hashIn(IMPLICIT + party, key).catch(unlessUnknown))
    return copies
  }

  private partiesOf(record: Fields): readonly string[] {
    return this.checked((this.records.definition.visibleTo as (record: Fields) => unknown)(record))
  }

  /** Returns the distinct MSP IDs of a list, in order. */
  private checked(parties: unknown): readonly string[] {
    if (
      !Array.isArray(parties) ||
      parties.length === 0 ||
      !parties.every((each) => typeof each === 'string' && /^\S+$/.test(each))
    )
      throw this.invalid('visibleTo must return the MSP IDs of one or more organizations')
    return [...new Set(parties)].sort()
  }

  private checkCaller(parties: readonly string[]): void {
    const { mspId } = this.transaction.caller
    if (!parties.includes(mspId)) throw this.invalid(`the caller's organization ${mspId} is not a party of the record`)
  }

  private async checkPeer(parties: readonly string[]): Promise<void> {
    if (!parties.includes(await this.peerMspId())) throw await this.notAtParty()
  }

  /** A gateway knows this error by its first words, and tries another peer. */
  private async notAtParty(): Promise<Error> {
    const problem = `a peer of ${await this.peerMspId()} would have to see a record of which it is not a party`
    return this.transaction.fail(this.invalid(`${problem}; only the parties can endorse or evaluate a call that uses it`))
  }

  private peerMspId(): Promise<string> {
    this.sharing ??= shareCopies(this.stub, this.records.table)
    return this.sharing
  }

  private invalid(problem: string): Error {
    return this.transaction.error('InvalidParties', { table: this.records.table, problem })
  }
}
