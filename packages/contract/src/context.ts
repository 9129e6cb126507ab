import type { Caller } from './caller.ts'
import { type Counter, LedgerCounter, type ReadCounter } from './counter.ts'
import { ContractError } from './errors.ts'
import { type Events, type PayloadSchema, versionedEvent } from './events.ts'
import { LedgerTable } from './ledger-table.ts'
import type { Input, Member, Schemas } from './schema.ts'
import { dateOf, type Stub } from './stub.ts'
import type { TableDefinition, TableOf } from './table.ts'
import type { Transaction } from './transaction.ts'
import { encodeVersioned } from './versions.ts'

/** What the functions of a contract share. */
export interface Model {
  readonly tables?: Readonly<Record<string, TableDefinition>>
  /** The names of the counters. */
  readonly counters?: readonly string[]
  readonly events?: Events
  readonly errors?: Schemas
}

/** What a read-only function receives. `M` is the type of an object with the contract's `tables`, `counters`, `events` and `errors`. */
export interface ReadContext<M> {
  readonly tables: { readonly [N in keyof Member<M, 'tables'>]: TableOf<Member<M, 'tables'>[N], true> }
  readonly counters: {
    readonly [N in Member<M, 'counters'> extends readonly (infer Name extends string)[] ? Name : never]: ReadCounter
  }
  /** Creates a declared error, whose data the client receives. The call then fails with it, even if the function does not throw it. */
  readonly errors: { readonly [N in keyof Member<M, 'errors'>]: (data: Input<Member<M, 'errors'>[N]>) => ContractError }
  /** Lets the call succeed although it has created an error, or caught one from a read. A failed write cannot be dismissed. */
  dismiss(error: unknown): void
  readonly caller: Caller
  readonly transactionId: string
  /** The time that the client gave to the proposal. It is the same on every endorser, but only as exact as the peers require. */
  readonly time: Date
  /** The raw stub. Its reads do not see the transaction's writes, and tables do not see its writes. */
  readonly stub: Stub
}

/** What a function receives. */
export interface Context<M> extends Omit<ReadContext<M>, 'tables' | 'counters'> {
  readonly counters: { readonly [N in keyof ReadContext<M>['counters']]: Counter }
  readonly tables: { readonly [N in keyof Member<M, 'tables'>]: TableOf<Member<M, 'tables'>[N], false> }
  /** Adds an event. Clients receive all events of a valid transaction, in order. */
  readonly emit: { readonly [N in keyof Member<M, 'events'>]: (payload: Input<PayloadSchema<Member<M, 'events'>[N]>>) => void }
}

const TRANSACTION = Symbol('transaction')

const getter = (read: (transaction: Transaction) => unknown): PropertyDescriptor => ({
  enumerable: true,
  get(this: { [TRANSACTION]: Transaction }) {
    return read(this[TRANSACTION])
  },
})

/** All contexts share these. V8 allocates the getters of a literal in the old generation, where they would keep each call's objects alive. */
const GETTERS = {
  stub: getter((transaction) => transaction.takeStub()),
  caller: getter((transaction) => transaction.caller),
  time: getter(({ stub }) => dateOf(stub.getTxTimestamp())),
}

export function createContext(
  { tables, counters = [], events, errors }: Model,
  transaction: Transaction,
  transient: object,
): object {
  // A contract without indexes reads no catalog, so its endorsements equal those of release 0.4 during a rolling upgrade.
  const hasCatalog = Object.values(tables ?? {}).some(({ indexes, upgrades }) => indexes !== undefined || upgrades !== undefined)
  const context = {
    [TRANSACTION]: transaction,
    transient,
    transactionId: transaction.stub.getTxID(),
    tables: mapValues(tables, (table, name) => transaction.guard(new LedgerTable(transaction, name, table, hasCatalog))),
    errors: mapValues(errors, (_, name) => (data: unknown) => transaction.refuse(new ContractError(name, data))),
    dismiss: (error: unknown) => void transaction.refusals.delete(error),
    counters: Object.fromEntries(counters.map((name) => [name, transaction.guard(new LedgerCounter(transaction, name))])),
    emit: mapValues(events, (event, name) => (payload: unknown) => {
      void transaction.write(
        () => encodeVersioned(versionedEvent(event), payload, `event ${name}`),
        ({ json }) => transaction.events.push({ name, json }),
      )
    }),
  }
  return Object.defineProperties(context, GETTERS)
}

function mapValues<T>(members: Readonly<Record<string, T>> | undefined, map: (member: T, name: string) => unknown): object {
  const mapped: Record<string, unknown> = {}
  for (const name in members) mapped[name] = map(members[name]!, name)
  return mapped
}
