import { malformed } from '@heddle/api/internal/ports/query-errors'
import type { ChaincodeIndex } from '@heddle/api/internal/ports/state-db'
import { compareUtf8 } from '@heddle/api/ledger'
import { formatField, parseField } from './field-path.ts'
import { canonicalJson, isDeeper, isObject, type Json, type JsonObject } from './json.ts'
import { MAX_DOCUMENT_DEPTH } from './limits.ts'
import { isNamedBy, preferredIndex, readQuery, sorting } from './query-options.ts'

/** What a selector asks of a field. Each level implies the lower ones. */
const EXISTS = 1
const BOUNDED = 2
const CONSTANT = 3
type Demands = ReadonlyMap<string, number>

/**
 * Rewrites a query with `use_index` so that any store returns what CouchDB would: only the values in the index, in its order.
 * The result depends on the definitions alone, not on what a store has built. Other queries, malformed ones too, are unchanged.
 *
 * The index is chosen as in CouchDB 3.3 (mango_idx_view:is_usable, mango_cursor_view:choose_best_index).
 *
 * @param indexes all indexes of the chaincode
 * @param collection the private collection that is queried. Default: the public state
 * @throws QueryError QUERY_MALFORMED
 */
export function applyNamedIndex(text: string, indexes: readonly ChaincodeIndex[], collection?: string): string {
  const request = indexes.length === 0 ? undefined : namingRequest(text)
  if (request === undefined) return text
  const { query, selector, hint, descending } = request
  const sort = request.sort.map(formatField)
  const candidates = indexes
    .filter((index) => index.collection === collection)
    .map((index) => ({ ...index, fields: index.fields.map((field) => formatField(parseField(field))) }))
  const demands = demandsOf(selector, new Set(candidates.flatMap(({ fields }) => fields)))
  const usable = candidates.filter(({ fields }) => isUsable(fields, sort, demands))
  const named = usable.filter((index) => isNamedBy(hint, index))
  const bounded = ({ fields }: ChaincodeIndex) => [...fields, ''].findIndex((field) => (demands.get(field) ?? 0) < BOUNDED)
  const [best] = (named.length > 0 ? named : usable.filter(({ partialFilter }) => isEmpty(partialFilter))).sort(
    (a, b) =>
      bounded(b) - bounded(a) ||
      a.fields.length - b.fields.length ||
      compareUtf8(a.designDocument ?? a.name, b.designDocument ?? b.name) ||
      compareUtf8(a.name, b.name),
  )
  if (best === undefined) return text
  const filter = best.partialFilter as JsonObject
  if (isDeeper(filter, MAX_DOCUMENT_DEPTH)) throw malformed(`the filter of index ${best.name} is nested too deep`)
  // A constant does not affect the order, and a query without a sort is cheaper.
  const order = best.fields.filter((field) => demands.get(field) !== CONSTANT || sort.includes(field))
  return canonicalJson({
    ...query,
    selector: isEmpty(filter) ? selector : { $and: isEmpty(selector) ? [filter] : [selector, filter] },
    sort: order.map((field) => ({ [field]: descending ? 'desc' : 'asc' })),
    use_index: [best.designDocument ?? best.name, best.name],
  })
}

function namingRequest(text: string) {
  try {
    const query = readQuery(text)
    const hint = preferredIndex(query)
    return hint.length > 0 && isObject(query.selector) ? { query, selector: query.selector, hint, ...sorting(query) } : undefined
  } catch {
    // The state database reports the error, unless the query is in its own language.
    return undefined
  }
}

const isEmpty = (selector: object = {}): boolean => Object.keys(selector).length === 0

/** Every result must have all fields of the index, and only constants may precede the sort fields. */
function isUsable(fields: readonly string[], sort: readonly string[], demands: Demands): boolean {
  const start = fields.findIndex((field) => field === sort[0] || demands.get(field) !== CONSTANT)
  return (
    sort.every((field, i) => field === fields[start + i]) &&
    fields.every((field) => demands.has(field) || sort.includes(field) || field === '_id')
  )
}

/** Returns what a selector asks of the indexed fields, with negations pushed down to the conditions. */
function demandsOf(selector: JsonObject, indexed: ReadonlySet<string>): Demands {
  const longest = indexed.values().reduce((max, { length }) => Math.max(max, length), 0)

  function visit(part: Json, field: string, negated: boolean): Demands {
    // The cost must not grow with the length of a client's field names.
    if (field.length > longest) return new Map()
    const entries = Object.entries(isObject(part) && !isEmpty(part) ? part : { $eq: part })
    const parts = entries.map(([name, argument]): Demands => {
      if (!name.startsWith('$')) return visit(argument, field === '' ? name : `${field}.${name}`, negated)
      if (name === '$not') return visit(argument, field, !negated)
      if (/^\$(and|n?or)$/.test(name) && Array.isArray(argument)) {
        const inner = argument.map((each: Json) => visit(each, field, negated !== (name === '$nor')))
        return (name === '$or') === negated ? ofAll(inner) : ofAny(inner)
      }
      if (!indexed.has(field) || (name === '$exists' && argument === negated)) return new Map()
      return new Map([[field, name === (negated ? '$ne' : '$eq') ? CONSTANT : /^\$[gl]te?$/.test(name) ? BOUNDED : EXISTS]])
    })
    return negated && parts.length > 1 ? ofAny(parts) : ofAll(parts)
  }

  return visit(selector, '', false)
}

/** The highest level of each field is set last. */
function ofAll(parts: readonly Demands[]): Demands {
  return parts.length === 1 ? parts[0]! : new Map(parts.flatMap((part) => [...part]).sort((a, b) => a[1] - b[1]))
}

function ofAny(parts: readonly Demands[]): Demands {
  const common = parts[0]?.keys().filter((field) => parts.every((part) => part.has(field)))
  return new Map(common?.map((field) => [field, EXISTS]))
}
