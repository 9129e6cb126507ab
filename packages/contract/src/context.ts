import { Calls } from './calls/calls.ts'
import { type Callee, outputsOf, type Uses, type WithCalleeErrors } from './calls/uses.ts'
import { type BuiltInErrors, ContractError } from './errors.ts'
import { type Events, type PayloadSchema, versionedEvent } from './events.ts'
import type { Caller } from './invocation/caller.ts'
import { setDeadline } from './invocation/deadline.ts'
import { checkedStub } from './invocation/raw-stub.ts'
import { dateOf, type Stub } from './invocation/stub.ts'
import type { Transaction } from './invocation/transaction.ts'
import { type Counter, LedgerCounter, type ReadCounter } from './tables/counter.ts'
import { LedgerTable } from './tables/ledger-table.ts'
import { PartyTable } from './tables/private/party-table.ts'
import { PrivateTable } from './tables/private/private-table.ts'
import type { TableDefinition, TableOf } from './tables/table.ts'
import type { Input, Member, Received, Schemas } from './values/schema.ts'
import { encodeVersioned } from './values/versions.ts'

/** What the functions of a contract share. */
export interface Model {
  readonly tables?: Readonly<Record<string, TableDefinition>>
  /** The names of the counters. */
  readonly counters?: readonly string[]
  readonly events?: Events
  readonly errors?: Schemas
  readonly uses?: Uses
}

/** The data of each error that a function can meet: built in, declared, or passed on by a contract that it calls. */
type ErrorsOf<M, Declared = WithCalleeErrors<Member<M, 'errors'>, Member<M, 'uses'>>> = BuiltInErrors & {
  [N in keyof Declared]: Received<Declared[N]>
}

/** What a read-only function receives. `M` is the type of an object with the contract's `tables`, `counters`, `events`, `errors` and `uses`. */
export interface ReadContext<M> {
  readonly tables: { readonly [N in keyof Member<M, 'tables'>]: TableOf<Member<M, 'tables'>[N], true> }
  readonly counters: {
    readonly [N in Member<M, 'counters'> extends readonly (infer Name extends string)[] ? Name : never]: ReadCounter
  }
  /** Creates a declared error, whose data the client receives. The call then fails with it, even if the function does not throw it. */
  readonly errors: { readonly [N in keyof Member<M, 'errors'>]: (data: Input<Member<M, 'errors'>[N]>) => ContractError }
  /** Calls the contracts in `uses`, within the same transaction. A call that is refused leaves no write and no event. */
  readonly contracts: { readonly [N in keyof Member<M, 'uses'>]: Callee<Member<M, 'uses'>[N], true> }
  /** Tests whether a caught error has this name, and gives `error.reason.data` its type. */
  isError<N extends keyof ErrorsOf<M>>(
    error: unknown,
    name: N,
  ): error is Error & { readonly reason: { readonly name: N; readonly data: ErrorsOf<M>[N] } }
  /** Lets the call succeed although it has created an error, or caught one from a read or a callee. A failed write cannot be dismissed. */
  dismiss(error: unknown): void
  /** Makes orderers refuse the transaction after this time, however long the client has held it. The earliest deadline counts. */
  setDeadline(time: Date): void
  readonly caller: Caller
  readonly transactionId: string
  /** The time that the client gave to the proposal. It is the same on every endorser, but only as exact as the peers require. */
  readonly time: Date
  /** Fabric's API. Its reads do not see the writes of the same call, which fails if it mixes the stub and a table on a key that it writes. */
  readonly stub: Stub
}

/** What a function receives. */
export interface Context<M> extends Omit<ReadContext<M>, 'tables' | 'counters' | 'contracts'> {
  readonly contracts: { readonly [N in keyof Member<M, 'uses'>]: Callee<Member<M, 'uses'>[N], false> }
  readonly counters: { readonly [N in keyof ReadContext<M>['counters']]: Counter }
  readonly tables: { readonly [N in keyof Member<M, 'tables'>]: TableOf<Member<M, 'tables'>[N], false> }
  /** Adds an event. Clients receive all events of a valid transaction, in order. */
  readonly emit: { readonly [N in keyof Member<M, 'events'>]: (payload: Input<PayloadSchema<Member<M, 'events'>[N]>>) => void }
}

const [TRANSACTION, MODEL] = [Symbol('transaction'), Symbol('model')]

const getter = (read: (transaction: Transaction, model: Model) => unknown): PropertyDescriptor => ({
  enumerable: true,
  get(this: Record<symbol, never>) {
    return read(this[TRANSACTION]!, this[MODEL]!)
  },
})

/** All contexts share these. V8 allocates the getters of a literal in the old generation, where they would keep each call's objects alive. */
const GETTERS = {
  stub: getter((transaction, model) => transaction.takeStub(() => checkedStub(transaction, model.tables))),
  caller: getter((transaction) => transaction.caller),
  time: getter(({ stub }) => dateOf(stub.getTxTimestamp())),
}

const isError = (error: unknown, name: string): boolean => error instanceof ContractError && error.reason.name === name

export function createContext(model: Model, transaction: Transaction, transient: object): object {
  const { tables, counters = [], events, errors, uses } = model
  // A contract without indexes reads no catalog, so its endorsements equal those of a package built with release 0.4, which other peers may still run.
  const hasCatalog = Object.values(tables ?? {}).some(({ indexes, upgrades }) => indexes !== undefined || upgrades !== undefined)
  const context = {
    [TRANSACTION]: transaction,
    [MODEL]: model,
    transient,
    transactionId: transaction.stub.getTxID(),
    tables: mapValues(tables, (table, name) => transaction.guard(openTable(transaction, name, table, hasCatalog))),
    errors: mapValues(errors, (_, name) => (data: unknown) => transaction.refuse(new ContractError(name, data))),
    contracts: mapValues(uses, (callee) => transaction.guard(calleeOf(transaction, callee))),
    isError,
    setDeadline: (time: Date) => setDeadline(transaction, time),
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

function openTable(transaction: Transaction, name: string, table: TableDefinition, hasCatalog: boolean): LedgerTable {
  if (table.visibleTo !== undefined) return new PartyTable(transaction, name, table)
  if (table.collection !== undefined) return new PrivateTable(transaction, name, table)
  return new LedgerTable(transaction, name, table, hasCatalog)
}

/** Returns an object with a method of every name, because a reference does not know the functions. */
function calleeOf(transaction: Transaction, callee: Uses[string]): object {
  const isFunction = (name: string | symbol): name is string => typeof name === 'string' && name !== 'then' && name !== 'toJSON'
  const method = (name: string) => (args: unknown) => new Calls(transaction).typed(callee.name, name, args, outputsOf.get(callee))
  return new Proxy({}, { get: (_, name) => (isFunction(name) ? method(name) : undefined) })
}

function mapValues<T>(members: Readonly<Record<string, T>> | undefined, map: (member: T, name: string) => unknown): object {
  const mapped: Record<string, unknown> = {}
  for (const name in members) mapped[name] = map(members[name]!, name)
  return mapped
}
