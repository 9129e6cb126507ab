import type { IndexDefinition } from '@heddle/api/state-db'
import type { ChaincodeIndex } from '@heddle/sdk/types'
import type { Json, JsonObject } from '@heddle/storage'
import fc from 'fast-check'

/** A rich query and the size of its pages. */
export interface RandomQuery {
  readonly query: { readonly selector: Json; readonly sort?: Json; readonly use_index?: Json }
  readonly size: number
}

const DOCUMENTS = 120
export const RANDOM_INDEXES: readonly IndexDefinition[] = [['a'], ['b'], ['a', 'b'], ['kind', 'a'], ['o.x']].map((fields) => ({
  name: `by-${fields.join('-')}`,
  fields,
}))

/** The indexes of the chaincode. A store gets only {@link RANDOM_INDEXES}, as if it were still building the others. */
export const DECLARED_INDEXES: readonly ChaincodeIndex[] = [
  ...RANDOM_INDEXES,
  { name: 'cars', fields: ['a'], partialFilter: { kind: { $ne: 'boat' } } },
  {
    name: 'one',
    designDocument: 'shared',
    fields: ['b'],
    partialFilter: { $or: [{ a: { $gt: 2 } }, { a: { $exists: false } }] },
  },
  { name: 'two', designDocument: 'shared', fields: ['kind', 'b'], partialFilter: {} },
]

/** Few values, so that conditions match and sorts have ties. The strings differ in case, accents and script. */
const scalar = fc.oneof(
  { weight: 3, arbitrary: fc.constantFrom<Json>(-2, 0, 1, 2, 3, 2.5, 1e21) },
  { weight: 4, arbitrary: fc.constantFrom('', 'a', 'A', 'á', 'ab', 'a b', 'b', 'B', 'ß', 'ss', 'Z', '10', '9', '_', 'я', '中') },
  { weight: 1, arbitrary: fc.constantFrom(null, true, false) },
)
const list = fc.array(scalar, { maxLength: 3 })
const value: fc.Arbitrary<Json> = fc.oneof({ weight: 8, arbitrary: scalar }, list, fc.record({ x: scalar }))
const kind = fc.constantFrom('car', 'Car', 'boat')
const field = fc.constantFrom('a', 'a', 'b', 'o.x', 'a.x', 'tags', 'tags.0')

/** Returns JSON objects by key. Any field may be missing. */
export function randomDocuments(seed: number): ReadonlyMap<string, Json> {
  const document = fc.record({ a: value, b: value, kind, o: fc.record({ x: scalar }), tags: list }, { requiredKeys: [] })
  const contents = fc.sample(document, { seed, numRuns: DOCUMENTS, unbiased: true })
  return new Map(contents.map((content, i) => [`${['k', 'K', 'é'][i % 3]}${i}`, content as JsonObject]))
}

const named = (name: fc.Arbitrary<string> | string, argument: fc.Arbitrary<Json>): fc.Arbitrary<JsonObject> =>
  fc.tuple(typeof name === 'string' ? fc.constant(name) : name, argument).map(([key, each]) => ({ [key]: each }))
const merged = (...parts: fc.Arbitrary<JsonObject>[]): fc.Arbitrary<JsonObject> =>
  fc.tuple(...parts).map((objects) => Object.assign({}, ...objects))

const comparison = named(fc.constantFrom('$eq', '$ne', '$gt', '$gte', '$lt', '$lte'), value)
const between = merged(named(fc.constantFrom('$gt', '$gte'), scalar), named(fc.constantFrom('$lt', '$lte'), scalar))
const condition = fc.oneof(
  { weight: 4, arbitrary: comparison },
  { weight: 2, arbitrary: scalar },
  between,
  named(fc.constantFrom('$in', '$nin', '$all'), list),
  named('$exists', fc.boolean()),
  named('$type', fc.constantFrom('null', 'boolean', 'number', 'string', 'array', 'object')),
  named(fc.constantFrom('$elemMatch', '$allMatch', '$not'), comparison),
  fc.constantFrom<Json>({ $size: 2 }, { $mod: [2, 1] }, { $regex: '^a' }, { $regex: '(?i)b$' }),
)

const { selector } = fc.letrec<{ selector: JsonObject }>((tie) => ({
  selector: fc.oneof(
    { maxDepth: 2 },
    { weight: 3, arbitrary: named(field, condition) },
    { weight: 2, arbitrary: merged(named(field, condition), named(field, condition)) },
    {
      weight: 2,
      arbitrary: named(fc.constantFrom('$and', '$or', '$nor'), fc.array(tie('selector'), { minLength: 1, maxLength: 3 })),
    },
    named('$not', tie('selector')),
  ),
}))

/** CouchDB sorts only along an index, so these queries require the fields of one. */
const sorted = fc
  .tuple(fc.constantFrom(...RANDOM_INDEXES), fc.constantFrom('asc', 'desc'), fc.option(selector))
  .chain(([{ fields }, direction, further]) => {
    const bounds = fields.map((name) =>
      named(name, name === 'kind' ? kind : fc.oneof(comparison, between, fc.constant({ $gte: null }))),
    )
    return merged(...bounds).map((required) => ({
      selector: further === null ? required : { $and: [required, further] },
      sort: fields.map((name) => ({ [name]: direction })),
    }))
  })

/** Queries that name an index, which may fit, be unusable or be unknown. */
const hinted = fc.constantFrom(...DECLARED_INDEXES).chain(({ name, designDocument = name, fields }) => {
  const required = merged(...fields.map((each) => named(each, each === 'kind' ? kind : condition)))
  const combined = named(fc.constantFrom('$and', '$or', '$nor'), fc.tuple(required, fc.oneof(required, selector)))
  const sorts = [fields.slice(0, 1), fields.slice(-1).map((each) => ({ [each]: 'desc' }))]
  return fc.record({
    selector: fc.oneof(required, required, combined, named('$not', fc.oneof(required, combined)), selector),
    sort: fc.constantFrom<Json>([], [], [], ...sorts),
    use_index: fc.constantFrom<Json>(
      designDocument,
      [`_design/${designDocument}`, name],
      `${designDocument}/${name}`,
      'unknown',
      'cars',
    ),
  })
})

export function randomQueries(seed: number, count: number): readonly RandomQuery[] {
  const query = fc.oneof(fc.record({ selector }), fc.record({ selector: merged(named('kind', kind), selector) }), sorted, {
    weight: 3,
    arbitrary: hinted,
  })
  return fc.sample(fc.record({ query, size: fc.constantFrom(7, 20, 200) }), { seed, numRuns: count, unbiased: true })
}
