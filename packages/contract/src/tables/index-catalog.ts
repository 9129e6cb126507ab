import type { Transaction } from '../invocation/transaction.ts'
import { canonicalJson, parseJson } from '../values/json.ts'
import { versionOf } from '../values/versions.ts'
import type { IndexDefinition, TableDefinition } from './table.ts'

/** What the ledger knows of a table's indexes. */
export interface Catalog {
  /** By signature. An ID is never used again, so an index that was dropped and declared again does not find its old entries. */
  indexes: Record<string, { readonly id: number; isComplete: boolean }>
  /** The IDs of dropped indexes that still have entries. */
  dropped: number[]
  nextId: number
}

/** An index that the catalog lists, and that every write therefore maintains. */
export interface LiveIndex extends IndexDefinition {
  readonly name: string
  /** The start of the keys of its entries. */
  readonly prefix: string
  readonly isComplete: boolean
}

/**
 * Keeps the list of a table's indexes on the ledger equal to the contract's definition.
 *
 * Every write to a public table reads the catalog. A write that was endorsed before an index was added therefore conflicts instead of
 * bypassing it, and a contract that no longer declares an index marks it as dropped instead of leaving it stale.
 */
export class IndexCatalog {
  private readonly transaction: Transaction
  private readonly table: string
  private readonly definition: TableDefinition
  private readonly version: number
  private catalog: Catalog | undefined
  private live: readonly LiveIndex[] | undefined

  constructor(transaction: Transaction, table: string, definition: TableDefinition) {
    this.transaction = transaction
    this.table = table
    this.definition = definition
    this.version = versionOf(definition)
  }

  /** Returns an index for a query, or undefined if no write has listed it yet. */
  async find(name: string): Promise<LiveIndex | undefined> {
    const index = this.definition.indexes![name]!
    const listed = (await this.load()).indexes[signatureOf(index, this.version)]
    return listed && { ...index, name, prefix: prefixOf(this.table, listed.id), isComplete: listed.isComplete }
  }

  /** Returns the indexes for a write, after updating the catalog if the definition has changed. */
  async update(): Promise<readonly LiveIndex[]> {
    if (this.live !== undefined) return this.live
    const catalog = await this.load()
    const declared = new Map(
      Object.entries(this.definition.indexes ?? {}).map(([name, each]) => [signatureOf(each, this.version), name]),
    )
    const added = [...declared.keys()].filter((signature) => catalog.indexes[signature] === undefined)
    const dropped = Object.keys(catalog.indexes).filter((signature) => !declared.has(signature))
    const isComplete = added.length > 0 && (await this.isTableEmpty())
    for (const signature of added) catalog.indexes[signature] = { id: catalog.nextId++, isComplete }
    for (const signature of dropped) {
      catalog.dropped.push(catalog.indexes[signature]!.id)
      delete catalog.indexes[signature]
    }
    if (added.length + dropped.length > 0) await this.save()
    this.live = await Promise.all([...declared.values()].map(async (name) => (await this.find(name))!))
    return this.live
  }

  async isTableEmpty(): Promise<boolean> {
    const query = this.transaction.stub.getStateByPartialCompositeKey(this.table, [])
    return (await this.transaction.scan(query, () => false, { limit: 1 })).length === 0
  }

  async markComplete(): Promise<void> {
    for (const index of Object.values((await this.load()).indexes)) index.isComplete = true
    await this.save()
  }

  /** Returns the prefix of a dropped index that still has entries. */
  async nextDropped(): Promise<string | undefined> {
    const [id] = (await this.load()).dropped
    return id === undefined ? undefined : prefixOf(this.table, id)
  }

  async forgetNextDropped(): Promise<void> {
    ;(await this.load()).dropped.shift()
    await this.save()
  }

  private async load(): Promise<Catalog> {
    this.catalog ??= parseJson(await this.transaction.load(catalogKeyOf(this.table))) as Catalog | undefined
    this.catalog ??= { indexes: {}, dropped: [], nextId: 1 }
    return this.catalog
  }

  private save(): Promise<void> {
    return this.transaction.store(catalogKeyOf(this.table), canonicalJson(this.catalog))
  }
}

/** Describes all that determines an index's entries. That includes the table's version, because an upgrade may change any value. */
export function signatureOf({ fields, order = {}, unique = false }: IndexDefinition, version: number): string {
  const columns = fields.map((field) => `${field} ${order[field] ?? 'asc'}`)
  return `${unique ? 'unique ' : ''}(${columns.join(', ')}) of version ${version}`
}

export const catalogKeyOf = (table: string): string => `heddle/catalog/${table}`
export const prefixOf = (table: string, id: number): string => `heddle/index/${table}/${id}/`
