// What a contract knows of those that it calls.

import type { StandardSchemaV1 as Schema } from '@standard-schema/spec'
import type { Input, Member, Output } from '../values/schema.ts'

/** The contracts that a contract calls, by the names that they have in `ctx.contracts`. Each is a contract or a `contractReference`. */
export type Uses = Readonly<Record<string, { readonly name: string; readonly types?: unknown }>>

/** The schemas of a contract's results, by function. */
export type Results = Readonly<Record<string, { readonly returns?: Schema }>>

/** For each result of `defineContract`. A reference has no entry. */
export const resultsOf = new WeakMap<object, Results>()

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
