import { replayedValue } from '../../invocation/peer.ts'
import type { Transaction } from '../../invocation/transaction.ts'
import { canonicalText, parseJson } from '../../values/json.ts'
import { sha256 } from '../../values/sha256.ts'
import type { Fields } from '../../values/versions.ts'
import { LedgerTable } from '../ledger-table.ts'
import { parseStored } from '../record-json.ts'
import type { TableDefinition } from '../table.ts'
import { olderForms } from './older-forms.ts'
import { hasOwnSalt, isAllKey, SALT, withAdded } from './private-record.ts'

/** The start of the name of an organization's implicit collection, before its MSP ID. */
export const IMPLICIT = '_implicit_org_'

/** A table in a private data collection. */
export class PrivateTable extends LedgerTable {
  constructor(transaction: Transaction, name: string, definition: TableDefinition) {
    super(transaction, name, definition, false)
  }

  override in(collection: string): LedgerTable {
    if (!collection) throw new TypeError('in() needs the name of a collection')
    const { transaction, records } = this
    return transaction.guard(new PrivateTable(transaction, records.table, { ...records.definition, collection }))
  }

  override purge(fields: Fields): Promise<void> {
    return this.writeKey(fields, async (key) => {
      await this.checkOwner(key, false)
      await this.transaction.purge(key, this.collection!)
    })
  }

  override disclose(fields: Fields): Promise<string> {
    const { records, transaction } = this
    const key = records.keyOf(fields)
    const { hasSecrets } = transaction
    this.beforeReadingValues()
    return transaction.read(async () => {
      const json = await this.load(key)
      if ((await records.decode(key, json, hasSecrets)) === undefined)
        throw transaction.error('NotFound', records.describe(key, hasSecrets))
      // A record of an older version has other fields than the decoded one.
      records.noteSecret(parseJson(json) as Fields)
      return sha256(json) === (await this.loadHash(key)) ? json : canonicalText(json)
    })
  }

  override verify(disclosure: string): Promise<unknown> {
    const { records, transaction } = this
    transaction.hasSecrets = true
    return transaction.read(async () => {
      const text = String(disclosure).trim()
      const stored = parseStored(text)
      const record = await records.tryDecode(stored)
      if (record === undefined) throw this.invalidDisclosure('is not a disclosure of this table; pass the result of disclose()')
      this.checkDisclosed(stored as Fields, record)
      const hash = await this.hashFor(records.keyOf(record), record)
      if (hash !== sha256(text) && hash !== sha256(canonicalText(text)))
        throw this.invalidDisclosure('differs from the ledger, so it is forged, or the record has been changed or removed since')
      records.noteSecret(record)
      return record
    })
  }

  override matches(value: unknown): Promise<boolean> {
    this.transaction.hasSecrets = true
    return super.matches(value)
  }

  /** Refuses a disclosure that this version of the table cannot check. */
  protected checkDisclosed(_stored: Fields, _record: Fields): void {}

  protected override async checkSalt(record: Fields): Promise<void> {
    if (!hasOwnSalt(this.records.definition, record) && (await this.hasNewRules()))
      throw this.invalidDisclosure("lacks the record's salt; let a member disclose() the record, and check that with verify()")
  }

  /** An upgrade cannot be inverted, so a peer that cannot read a record knows its JSON only if it can guess it. */
  protected override async storedForm(key: string, hash: string, expected: Fields): Promise<string | undefined> {
    const { records } = this
    const older = await olderForms(records, expected)
    const guessed = older.find((each) => sha256(each) === hash)
    if (guessed !== undefined) return guessed
    await this.checkSalt(expected)
    if (older.length === 0) return undefined
    const json = await this.load(key).catch(() => '')
    if (json !== '') return json
    const message = 'differs or has an older version, which its hash cannot show; let a member disclose() it, and verify() that'
    throw records.invalidRecord(key, true, [{ path: [], message }])
  }

  /** An implicit collection of Fabric's peers gives its values to any client. */
  protected override beforeReadingValues(): void {
    const { transaction } = this
    transaction.hasSecrets = true
    transaction.disclosure.hasRead = true
    if (this.isOthers)
      throw new Error(`only clients of its own organization may read table ${this.records.table} in an implicit collection`)
  }

  protected override loadHash(key: string): Promise<string | undefined> {
    return this.hashIn(this.collection!, key)
  }

  protected override exists(key: string): Promise<boolean> {
    return this.loadHash(key).then(Boolean)
  }

  protected override async store(key: string, json: string, record: Fields | undefined): Promise<void> {
    await this.checkOwner(key, record !== undefined)
    await this.transaction.store(key, record === undefined ? '' : await this.salted(key, json, record), this.collection)
  }

  protected async hashIn(collection: string, key: string): Promise<string | undefined> {
    const { transaction } = this
    if (transaction.isWrittenByStub(key, collection)) throw transaction.mixedAccess()
    const own = transaction.written(collection).get(key)
    if (own !== undefined) return own === '' ? undefined : sha256(own)
    return Buffer.from(await this.stub.getPrivateDataHash(collection, key)).toString('hex') || undefined
  }

  /** Returns the JSON to store for a record. */
  protected async salted(key: string, json: string, record: Fields, added?: Fields): Promise<string> {
    const { transaction, records, stub } = this
    const collection = this.collection!
    const isKeySecret = transaction.hasSecrets && isAllKey(records.definition, record) && !this.isInArguments(record)
    const hasSalt = hasOwnSalt(records.definition, record)
    if ((hasSalt && !isKeySecret) || !(await this.hasNewRules())) return json
    if (isKeySecret)
      throw new Error(
        `a record of the private table ${records.table} has nothing but its key, which every organization can guess from its hash; ` +
          'use a public or random ID as the key, and put the secret into another field',
      )
    const { salts } = transaction
    const replayed = salts.isReplay ? await replayedValue(stub, key, collection) : undefined
    const salt = replayed ? (parseJson(replayed) as Fields | undefined)?.[SALT] : await salts.derive([collection, key, json])
    // A transaction from before salts is replayed without one.
    return salt === undefined ? json : withAdded(json, { ...added, [SALT]: salt })
  }

  /**
   * Salts and the other rules of release 0.6 start with a deployment, since the endorsers of one definition must agree while they
   * are upgraded one by one. A table with one of these options cannot be running on an endorser of an earlier release.
   */
  private async hasNewRules(): Promise<boolean> {
    const { visibleTo, saltField } = this.records.definition
    return (visibleTo ?? saltField) !== undefined || (await this.transaction.join())?.predatesSalts !== true
  }

  /** Whether the table is in the implicit collection of another organization than the caller's. */
  private get isOthers(): boolean {
    const { collection, transaction } = this
    return collection!.startsWith(IMPLICIT) && collection !== IMPLICIT + transaction.caller.mspId
  }

  /** A client may hand another organization a new record, but must not destroy one that it cannot even read. */
  private async checkOwner(key: string, hasValue: boolean): Promise<void> {
    if (!this.isOthers || !(await this.hasNewRules())) return
    if (hasValue && (this.transaction.written(this.collection).has(key) || !(await this.exists(key)))) return
    const problem = `only clients of its own organization may replace or remove a record of table ${this.records.table} in an implicit collection`
    throw new Error(`${problem}; to do that on purpose, use ctx.stub`)
  }

  private isInArguments(record: Fields): boolean {
    const args = this.stub.getStringArgs().join()
    return this.records.definition.key.every((field) => args.includes(JSON.stringify(String(record[field])).slice(1, -1)))
  }

  protected invalidDisclosure(problem: string): Error {
    return this.transaction.error('InvalidDisclosure', { table: this.records.table, problem })
  }
}
