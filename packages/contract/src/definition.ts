import type { StandardSchemaV1 as Schema } from '@standard-schema/spec'
import type { Context, Model, ReadContext } from './context.ts'
import { BUILT_IN_ERRORS } from './errors.ts'
import { isPrivate } from './tables/private/private-record.ts'
import type { IndexDefinition } from './tables/table.ts'
import type { Input, Member, Output, Schemas } from './values/schema.ts'
import type { Versioned } from './values/versions.ts'

/** What a client needs to know of a function. */
export interface Signature {
  readonly description?: string
  /** The schema of its one argument, usually an object. Without it, the function takes none. */
  readonly args?: Schema
  /** The schemas of the values that reach the endorsers but not the ledger, by key. */
  readonly transient?: Schemas
  /** The schema of its result. The result of a submitted transaction is on the ledger, so it must not be private. */
  readonly returns?: Schema
  /** Marks a query: it cannot write or emit events, and clients evaluate it. */
  readonly readOnly?: boolean
  /** Lets the function put private records and transient objects into a block, which every organization can read. */
  readonly publishes?: boolean
  /** The names under which the only contracts are deployed that may call it. No client can call it, and no other chaincode. */
  readonly callableBy?: readonly string[]
}

// biome-ignore lint/suspicious/noConfusingVoidType: a function without `returns` may return the result of a write.
type Result<Returns> = Returns extends Schema ? Input<Returns> | Promise<Input<Returns>> : void | Promise<void>

declare const unattainable: unique symbol
/**
 * No value has this type. The compiler types a `run` without parameters before it knows `returns`, and would widen the literals in its
 * result if it expected none.
 */
type KeepLiterals = ('' | 0 | true | [KeepLiterals] | KeepLiterals[] | { [key: string]: KeepLiterals }) & { [unattainable]: true }

/** The code of a function with the signature `S`, in a contract with the model `M`. */
export interface Implementation<M, S> {
  readonly run: (
    ctx: (Member<S, 'readOnly'> extends true ? ReadContext<M> : Context<M>) & {
      readonly transient: { readonly [K in keyof Member<S, 'transient'>]: Output<Member<S, 'transient'>[K]> }
    },
    args: Output<Member<S, 'args'>>,
  ) => unknown extends S ? KeepLiterals | Promise<KeepLiterals> | Result<undefined> : Result<Member<S, 'returns'>>
}

/** The parts of a definition that do not affect its types. */
export interface ContractOptions {
  /** The version in the metadata. Default: `latest`, as in Fabric's contract API for Go. */
  readonly version?: string
  readonly description?: string
  /** Converts a schema to JSON Schema for the metadata, if its library does not implement Standard JSON Schema. */
  // biome-ignore lint/suspicious/noExplicitAny: each library's converter takes its own type of schema.
  readonly toJsonSchema?: (schema: any) => object
}

/** A definition as the library sees it. */
export interface Definition extends Model, ContractOptions {
  readonly name: string
  readonly functions: Readonly<Record<string, Signature & { run(ctx: object, args: unknown): unknown }>>
}

const isChaincodeName = (name: unknown): boolean => typeof name === 'string' && /^[A-Za-z0-9]+([-_][A-Za-z0-9]+)*$/.test(name)

/**
 * Checks a definition, which may come from untyped JavaScript. With a misspelled `collection`, private records would be public.
 *
 * @throws TypeError
 */
export function checkDefinition(definition: Definition): void {
  const { name, tables, counters = [], events, errors, uses, functions } = definition
  checkKeys('the definition', definition, 'name version description toJsonSchema tables counters events errors uses functions')
  check(isChaincodeName(name), 'name must be a chaincode name, such as my-contract')
  check(typeof functions === 'object', 'functions is missing')
  for (const [path, schema] of members('errors', errors)) checkSchema(path, schema)
  for (const [path, event] of members('events', events)) {
    if ('value' in Object(event) && !('~standard' in event)) checkVersioned(path, event, 'value upgrades')
    else checkSchema(path, event as Schema)
  }
  for (const each of BUILT_IN_ERRORS) check(errors?.[each] === undefined, `errors.${each} is built in; choose another name`)
  for (const [path, table] of members('tables', tables)) {
    checkVersioned(path, table, 'key value collection visibleTo saltField indexes upgrades')
    check(Array.isArray(table.key), `${path}.key must be a list of field names`)
    check(!('collection' in table) || Boolean(table.collection), `${path}.collection must be the name of a collection`)
    if ('visibleTo' in table) {
      check(
        typeof table.visibleTo === 'function',
        `${path}.visibleTo must be a function, such as (trade) => [trade.buyer, trade.seller]`,
      )
      check(!('collection' in table), `${path} has visibleTo, which chooses its collections; remove its collection`)
    }
    if ('saltField' in table) {
      const { saltField } = table
      check('collection' in table, `${path} has saltField, which needs a collection`)
      check(
        saltField === false || (typeof saltField === 'string' && saltField !== ''),
        `${path}.saltField must be a field name or false`,
      )
    }
    check(
      !(isPrivate(table) && table.indexes),
      `${path} is private and cannot have indexes, because anyone could test guesses against the hashes of their keys`,
    )
    for (const [indexPath, index] of members(`${path}.indexes`, table.indexes)) checkIndex(indexPath, index)
  }
  for (const [path, callee] of members('uses', uses))
    check(
      isChaincodeName(callee?.name) && 'createClient' in callee,
      `${path} must be a contract, or contractReference('NAME') with the name under which one is deployed`,
    )
  check(Array.isArray(counters), 'counters must be a list of names')
  members('counters', Object.fromEntries(counters.map((each) => [each, each])))
  for (const [path, each] of members('functions', functions)) {
    checkKeys(path, each, 'description args transient returns readOnly publishes callableBy run')
    check(
      !('callableBy' in each) ||
        (Array.isArray(each.callableBy) && each.callableBy.length > 0 && each.callableBy.every(isChaincodeName)),
      `${path}.callableBy must list the names of one or more chaincodes, such as ['trades']`,
    )
    check(typeof each.run === 'function', `${path}.run must be a function`)
    for (const key of ['args', 'returns'] as const) if (key in each) checkSchema(`${path}.${key}`, each[key])
    check(
      !('~standard' in Object(each.transient)),
      `${path}.transient is one schema; give each key its own, such as { price: z.number() }`,
    )
    for (const [key, schema] of Object.entries(each.transient ?? {})) checkSchema(`${path}.transient.${key}`, schema)
  }
}

function checkVersioned(path: string, kind: Versioned, known: string): void {
  const { value, upgrades = [] } = kind
  checkKeys(path, kind, known)
  checkSchema(`${path}.value`, value)
  const areFunctions = Array.isArray(upgrades) && upgrades.every((each) => typeof each === 'function')
  check(areFunctions, `${path}.upgrades must be a list of functions`)
}

function checkIndex(path: string, index: IndexDefinition): void {
  const { fields, order = {}, unique = false } = index
  checkKeys(path, index, 'fields order unique')
  const isList = Array.isArray(fields) && fields.length > 0 && new Set(fields).size === fields.length
  check(isList && fields.every((field) => typeof field === 'string'), `${path}.fields must be a list of different field names`)
  for (const [field, direction] of Object.entries(order))
    check(
      fields.includes(field) && (direction === 'asc' || direction === 'desc'),
      `${path}.order.${field} must be 'asc' or 'desc', for one of the index's fields`,
    )
  check(typeof unique === 'boolean', `${path}.unique must be true or false`)
}

function members<T>(path: string, group: Readonly<Record<string, T>> = {}): [string, T][] {
  return Object.entries(group).map(([name, member]) => {
    // `await` and `JSON.stringify` call these two methods of a client by themselves.
    check(
      /^(?!(then|toJSON)$)[A-Za-z]\w*$/.test(name),
      `${path}.${name} needs a name of letters, digits and underscores, other than then and toJSON`,
    )
    return [`${path}.${name}`, member]
  })
}

function checkKeys(path: string, value: object, known: string): void {
  for (const key of Object.keys(value))
    check(known.split(' ').includes(key), `${path} has the unknown key ${key}; valid keys: ${known.replaceAll(' ', ', ')}`)
}

function checkSchema(path: string, schema: Schema | undefined): void {
  check(schema?.['~standard']?.version === 1, `${path} must be a Standard Schema, such as z.object({ ... })`)
}

function check(condition: boolean, message: string): void {
  if (!condition) throw new TypeError(`defineContract: ${message}`)
}
