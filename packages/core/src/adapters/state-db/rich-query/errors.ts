import { errorFamily } from '../../../model/errors.ts'

/** Errors in a rich query. */
export class QueryError extends errorFamily('QueryError', {
  QUERY_MALFORMED: {
    duty: 'fix-chaincode',
    meaning: 'The state database cannot parse a rich query. The message gives the details.',
  },
  QUERY_BAD_BOOKMARK: { duty: 'fix-input', meaning: 'The bookmark of a rich query does not come from a page of the same query.' },
}) {}

export function malformed(message: string): QueryError {
  return new QueryError('QUERY_MALFORMED', message)
}
