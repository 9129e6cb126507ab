// What a contract knows of those that it calls.

import type { StandardSchemaV1 as Schema } from '@standard-schema/spec'
import { accepts, type Input, type Member, type Output, type Schemas } from '../values/schema.ts'

/** The contracts that a contract calls, by the names that they have in `ctx.contracts`. Each is a contract or a `contractReference`. */
export type Uses = Readonly<Record<string, { readonly name: string; readonly types?: unknown }>>

/** The schemas of what a contract hands to its callers. */
export interface Outputs {
  readonly functions: Readonly<Record<string, { readonly returns?: Schema }>>
  readonly errors?: Schemas
  readonly uses?: Uses
}

/** For each result of `defineContract`. A reference has no entry. */
export const outputsOf = new WeakMap<object, Outputs>()

/** Whether an error may come from a contract or its callees. A reference may declare any error, and an unknown name is built in or newer. */
export function mayDeclare(contract: Outputs | undefined, { name, data }: { name: string; data: unknown }): boolean {
  const reachable = [contract]
  for (const each of reachable) reachable.push(...Object.values(each?.uses ?? {}).map((callee) => outputsOf.get(callee)))
  const schemas = reachable.flatMap((each) => (each?.errors && Object.hasOwn(each.errors, name) ? each.errors[name]! : []))
  return reachable.includes(undefined) || schemas.length === 0 || schemas.some((schema) => accepts(schema, data))
}

type TypesOf<C> = NonNullable<Member<C, 'types'>>

/** The functions of a contract `C` for another contract. A read-only function can call only read-only ones. */
export type Callee<C, IsReadOnly, F = Member<TypesOf<C>, 'functions'>> = {
  readonly [N in keyof F as F[N] extends { readOnly: true } ? N : IsReadOnly extends true ? never : N]: (
    ...call: undefined extends Input<Member<F[N], 'args'>>
      ? [args?: Input<Member<F[N], 'args'>>]
      : [args: Input<Member<F[N], 'args'>>]
  ) => Promise<Output<Member<F[N], 'returns'>>>
}

type NamesIn<Groups> = Groups extends unknown ? keyof Groups : never
type SchemaIn<Groups, N> = Groups extends unknown ? (N extends keyof Groups ? Groups[N] : never) : never

/** The schemas of a contract's own errors, and of those that it can pass on from the contracts `U`. */
export type WithCalleeErrors<Errors, U, Groups = Errors | { [K in keyof U]: Member<TypesOf<U[K]>, 'errors'> }[keyof U]> = [
  keyof U,
] extends [never]
  ? Errors
  : { [N in NamesIn<Groups>]: SchemaIn<Groups, N> }
