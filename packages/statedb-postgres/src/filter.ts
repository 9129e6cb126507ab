import type { FieldCondition } from '@heddle/storage'

/** Two strings of printable ASCII are equal in CouchDB's collation only if they are identical. */
const PLAIN_TEXT = '^[ -~]*$'
const isPlain = (text: unknown): text is string => typeof text === 'string' && new RegExp(PLAIN_TEXT).test(text)

/** Adds a value to the parameters of a statement, and returns its placeholder. */
export type Bind = (value: unknown) => string

/**
 * Translates the conditions of a query into SQL on the column `document`. Every result of the query passes, and so do
 * rows that SQL cannot judge by CouchDB's rules; the host removes those.
 */
export function documentFilter(conditions: readonly FieldCondition[], bind: Bind): string {
  const tests = conditions.flatMap(({ path, lower, upper }) => {
    // The column has no `_id`, and `text` cannot hold every name.
    if (path[0] === '_id' || !path.every(isPlain) || path.some((name) => /^[+-]\d+$/.test(name))) return []
    const names = `${bind(path)}::text[]`
    const [json, text] = [`(document #> ${names})`, `(document #>> ${names})`]
    const tests = [`${json} IS NOT NULL`]
    if (lower === upper && isPlain(lower)) tests.push(`(${text} = ${bind(lower)} OR ${text} !~ '${PLAIN_TEXT}')`)
    if (lower === upper && typeof lower === 'boolean') tests.push(`${json} = to_jsonb(${bind(lower)}::bool)`)
    for (const [bound, operator] of [
      [lower, '>='],
      [upper, '<='],
    ] as const) {
      if (Number.isFinite(bound))
        tests.push(`(jsonb_typeof(${json}) <> 'number' OR ${json} ${operator} ${bind(String(bound))}::jsonb)`)
    }
    return tests
  })
  return tests.length === 0 ? 'true' : `(document IS NULL OR ${tests.join(' AND ')})`
}
