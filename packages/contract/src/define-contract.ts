import { outputsOf, type Uses, type WithCalleeErrors } from './calls/uses.ts'
import { type ContractReference, createClient } from './client/client.ts'
import type { Model } from './context.ts'
import { type ContractOptions, checkDefinition, type Definition, type Implementation, type Signature } from './definition.ts'
import { dispatch } from './invocation/dispatch.ts'
import type { Stub } from './invocation/stub.ts'
import type { FieldRules } from './tables/table.ts'
import type { Plain, Schemas } from './values/schema.ts'
import { checkStorable } from './values/storable.ts'
import { warmUp } from './values/warm-up.ts'

/** A contract. It is a chaincode for Heddle and for fabric-shim, and selects the typed client in `gateway.contract()`. */
export interface TypedContract<Name extends string, Types> extends ContractReference<Name, Types> {
  /** The entry point for Heddle's runtimes. */
  invoke(stub: Stub): Promise<{ status: number; message: string; payload: Uint8Array }>
  /** The entry point for fabric-shim, as in `Shim.start(contract)`. */
  Invoke(stub: Stub): Promise<{ status: number; message: string; payload: Uint8Array }>
  /** The same as `Invoke`. */
  Init(stub: Stub): Promise<{ status: number; message: string; payload: Uint8Array }>
}

/**
 * Defines a contract. Its schemas validate arguments, records, results, events and errors, give the contract and its clients their types,
 * and describe it in Fabric's contract metadata.
 *
 * ```ts
 * export default defineContract({
 *   name: 'marbles',
 *   tables: { marbles: { key: ['id'], value: Marble } },
 *   functions: { create: { args: Marble, run: (ctx, marble) => ctx.tables.marbles.insert(marble) } },
 * })
 * ```
 *
 * @throws TypeError if the definition has an unknown key, a bad name, something else in place of a schema, or a schema whose values JSON cannot hold
 */
export function defineContract<
  const Name extends string,
  const Functions,
  const Tables extends NonNullable<Model['tables']> = Record<never, never>,
  Events extends NonNullable<Model['events']> = Record<never, never>,
  Errors extends Schemas = Record<never, never>,
  const Counters extends readonly string[] = [],
  Callees extends Uses = Record<never, never>,
>(
  definition: Plain<ContractOptions> & {
    /** The name of the chaincode that `gateway.contract(definition)` calls. */
    readonly name: Name
    // The compiler infers through two mapped types before it checks `visibleTo` and `run`, which can therefore depend on the schemas beside them.
    readonly tables?: {
      [N in keyof Tables]: { [K in keyof Tables[N]]: Tables[N][K] } & NoInfer<FieldRules<Tables[N]>>
    }
    readonly counters?: Counters
    readonly events?: Events
    readonly errors?: Errors
    /** The contracts that this one calls through `ctx.contracts`. */
    readonly uses?: Callees
    readonly functions: {
      [N in keyof Functions]: { [K in keyof Functions[N]]: Functions[N][K] } & Signature &
        NoInfer<
          Implementation<{ tables: Tables; counters: Counters; events: Events; errors: Errors; uses: Callees }, Functions[N]>
        >
    }
  },
): TypedContract<
  Name,
  {
    functions: { [N in keyof Functions]: Omit<Functions[N], 'run'> }
    tables: Tables
    events: Events
    errors: WithCalleeErrors<Errors, Callees>
  }
> {
  const untyped = definition as unknown as Definition
  checkDefinition(untyped)
  checkStorable(untyped)
  const contract: TypedContract<Name, never> = {
    name: definition.name,
    createClient: (host) => createClient(host, untyped) as never,
    invoke: (stub) => dispatch(untyped, stub),
    Init: (stub) => contract.Invoke(stub),
    Invoke: (stub) =>
      contract
        .invoke(stub)
        .catch((thrown) => ({ status: 500, message: String(thrown?.message ?? thrown), payload: Buffer.alloc(0), thrown })),
  }
  // The sandbox calls this before it saves the state from which each call starts.
  Object.defineProperty(contract, Symbol.for('heddle.warmUp'), { value: () => warmUp(untyped) })
  outputsOf.set(contract, untyped)
  return contract as never
}
