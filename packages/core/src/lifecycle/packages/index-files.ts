import { decodeText } from '@heddle/api/internal/files/text'
import type { ChaincodeIndex } from '@heddle/api/internal/ports/state-db'
import { compareUtf8 } from '@heddle/api/ledger'
import { MAX_DESCRIPTION_BYTES } from './chaincode-package.ts'

/** Where Fabric looks for the indexes of a chaincode, relative to its folder or to the root of its package's code. */
export const INDEX_FOLDER = 'META-INF/statedb/couchdb'
const INDEX_FILE = new RegExp(`^${INDEX_FOLDER}/(?:collections/([^/]+)/)?indexes/([^/.][^/]*)\\.json$`)
/** Every index is updated by every write, and stays in memory. */
const MAX_INDEXES = 200

/** The usable indexes among some files, and a sentence about each file that is not usable. */
export interface ParsedIndexes {
  readonly indexes: readonly ChaincodeIndex[]
  readonly problems: readonly string[]
}

export function isIndexFile(path: string): boolean {
  return INDEX_FILE.test(path)
}

/** Parses the index files among a chaincode's files, by path. Each holds the body of a request to CouchDB's `_index`. */
export function parseIndexFiles(files: ReadonlyMap<string, Uint8Array>): ParsedIndexes {
  const indexes: ChaincodeIndex[] = []
  const problems: string[] = []
  let bytes = 0
  for (const path of [...files.keys()].filter(isIndexFile).sort(compareUtf8)) {
    const [, collection, fileName] = INDEX_FILE.exec(path)!
    const content = files.get(path)!
    bytes += content.length
    let parsed: ChaincodeIndex | string
    if (indexes.length >= MAX_INDEXES) parsed = `exceeds the limit of ${MAX_INDEXES} indexes`
    else if (bytes > MAX_DESCRIPTION_BYTES) parsed = `exceeds the limit of ${MAX_DESCRIPTION_BYTES} bytes for all index files`
    else parsed = parse(content, fileName!)
    if (typeof parsed === 'string') problems.push(`the index file ${path} ${parsed}`)
    else indexes.push({ ...parsed, collection })
  }
  return { indexes, problems }
}

/** Returns the index, or what is wrong with the file. */
function parse(bytes: Uint8Array, fileName: string): ChaincodeIndex | string {
  let content: { index?: Record<string, unknown> | null; name?: unknown; ddoc?: unknown; type?: unknown } | null
  try {
    content = JSON.parse(decodeText(bytes))
  } catch (error) {
    return `is not JSON: ${(error as Error).message}`
  }
  const { index, name = fileName, ddoc, type = 'json' } = content ?? {}
  if (type !== 'json') return 'has a "type" other than "json"'
  if (typeof name !== 'string' || name === '') return 'has a "name" that is empty or not a string'
  if (ddoc !== undefined && typeof ddoc !== 'string') return 'has a "ddoc" that is not a string'
  if (!Array.isArray(index?.fields) || index.fields.length === 0)
    return 'lists no fields; expected for example {"index": {"fields": ["owner"]}}'
  const fields = index.fields.map(fieldName)
  const bad = fields.indexOf(undefined)
  if (bad !== -1) return `has an invalid field at position ${bad + 1}; expected for example "owner.name" or {"size": "desc"}`
  const filter = index.partial_filter_selector as ChaincodeIndex['partialFilter']
  if (filter !== undefined && (typeof filter !== 'object' || filter === null || Array.isArray(filter)))
    return 'has a "partial_filter_selector" that is not an object'
  return {
    name,
    designDocument: ddoc?.replace(/^_design\//, ''),
    fields: fields as string[],
    ...(filter && { partialFilter: filter }),
  }
}

/** An index serves both directions, so the direction is dropped. */
function fieldName(field: unknown): string | undefined {
  const entries = typeof field === 'string' ? [[field, 'asc'] as const] : Object.entries(field ?? {})
  const [name = '', direction] = entries[0] ?? []
  const isValid = entries.length === 1 && typeof direction === 'string' && /^(asc|desc)$/i.test(direction) && isFieldName(name)
  return isValid ? name : undefined
}

/** Whether a dotted field name has no empty part. */
export function isFieldName(name: string): boolean {
  return name.split(/(?<!\\)\./).every((part) => /[^\\]/.test(part))
}
