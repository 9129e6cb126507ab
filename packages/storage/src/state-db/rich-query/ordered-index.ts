import { createHash } from 'node:crypto'
import type { IndexDefinition } from '@heddle/api/state-db'
import { type FieldPath, fieldAt, formatField, isPresent, parseField } from './field-path.ts'
import type { JsonObject } from './json.ts'
import { MISSING_KEY, sortKey } from './sort-key.ts'

/** Further fields are not encoded, which keeps an entry below 1,700 bytes. */
const MAX_FIELDS = 8
/** Increment it when the encoding changes. */
const ENCODING_VERSION = 1

/** An index for a store that orders bytes and has no Unicode collation. `findInIndexes` runs queries on it. */
export class OrderedIndex {
  readonly definition: IndexDefinition
  readonly paths: readonly FieldPath[]
  /** The dotted names of the paths. */
  readonly fields: readonly string[]
  /**
   * 16 hex digits that identify the entries: indexes with the same ID have the same entries. It changes with the version
   * of Node's ICU library, so a store must rebuild an index whose ID is not the stored one.
   */
  readonly id: string

  constructor(definition: IndexDefinition) {
    this.definition = definition
    this.paths = definition.fields.slice(0, MAX_FIELDS).map(parseField)
    this.fields = this.paths.map(formatField)
    const identity = JSON.stringify([ENCODING_VERSION, process.versions.icu, this.paths])
    this.id = createHash('sha256').update(identity).digest('hex').slice(0, 16)
  }

  /**
   * Returns the bytes under which a document is listed, or undefined if it lacks the first field. No entry is a prefix
   * of another.
   */
  entry(document: JsonObject | undefined): Uint8Array | undefined {
    if (document === undefined) return undefined
    const values = this.paths.map((path) => fieldAt(document, path))
    if (!isPresent(values[0]!)) return undefined
    return Buffer.from(values.flatMap((value) => (isPresent(value) ? sortKey(value).bytes : MISSING_KEY)))
  }
}
