// A contract that calls another through a reference has only its types, and so cannot check what it gets. If a result changed under it, a
// comparison with a renamed field would silently be false. The callee's deployment therefore checks what the caller cannot.

import { type JsonSchema, misfits, type Resolve } from './schema-fit.ts'

/** What a contract hands to its callers, in its metadata. */
export interface Outputs {
  readonly transactions: readonly { readonly name: string; readonly returns?: JsonSchema }[]
  readonly errors: readonly { readonly name: string; readonly schema: JsonSchema }[]
  readonly resolve: Resolve
}

/** Names each result and error that a caller with the old types could misread. A function that is removed fails by itself. */
export function changedOutputs(before: Outputs, after: Outputs, step: () => void): string[] {
  const schemasOf = ({ transactions, errors }: Outputs) =>
    new Map([
      ...transactions.map(({ name, returns }) => [`the result of ${name}`, returns] as const),
      ...errors.map(({ name, schema }) => [`the error ${name}`, schema] as const),
    ])
  const next = schemasOf(after)
  return [...schemasOf(before)].flatMap(([subject, schema]) => {
    if (schema === undefined || !next.has(subject)) return []
    const [was, is] = [
      { schema, resolve: before.resolve },
      { schema: next.get(subject) ?? {}, resolve: after.resolve },
    ]
    const [found] = [
      ...misfits(was, is, step).filter(({ kind }) => kind === 'removed'),
      ...misfits(is, was, step).filter(({ kind }) => ['required', 'narrower', 'changed'].includes(kind)),
    ]
    return found === undefined ? [] : found.field === '' ? subject : `field ${found.field} in ${subject}`
  })
}
