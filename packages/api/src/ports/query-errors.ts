import { errorFamily } from '../model/errors.ts'

/** Errors in a rich query. */
export class QueryError extends errorFamily('QueryError', {
  QUERY_MALFORMED: {
    duty: 'fix-input',
    meaning: 'The state database cannot parse a rich query. The message gives the details.',
  },
  QUERY_TOO_EXPENSIVE: {
    duty: 'fix-input',
    meaning: 'A rich query exceeds the limit that `data.name` names. Use fewer conditions, shorter lists or a simpler `$regex`.',
  },
  QUERY_BAD_BOOKMARK: { duty: 'fix-input', meaning: 'The bookmark of a rich query does not come from a page of the same query.' },
}) {}

export function malformed(message: string): QueryError {
  return new QueryError('QUERY_MALFORMED', message)
}

/** @param name the name of the limit in docs/reference/limits.md */
export function tooExpensive(reason: string, name: string, limit: number): QueryError {
  return new QueryError('QUERY_TOO_EXPENSIVE', `${reason}: the limit ${name} is ${limit}, a fixed setting`, { name, limit })
}
