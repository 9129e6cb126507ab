import { canonicalJson, parseJson } from './values/json.ts'

/** One way in which a value fails its schema. */
export interface Issue {
  /** The position of the field, such as `['lines', 0, 'kilos']`. A name that may be private is `*`. */
  readonly path: readonly (string | number)[]
  readonly message: string
}

/** The key of a record in an error. */
export interface KeyDescription {
  readonly table: string
  /** Its parts, as stored. Each is `*` once the call has transient data, has read a private table or has used the stub. */
  readonly key: readonly string[]
}

/** The data of an error about one function. */
interface AboutCall {
  /** `CHAINCODE.FUNCTION`, if it is not the function that the client has called, but one of a callee. */
  readonly call?: string
}

/** The errors that every contract has, with their data. */
export interface BuiltInErrors {
  UnknownFunction: AboutCall & { readonly functions: readonly string[] }
  InvalidArguments: AboutCall & { readonly issues: readonly Issue[] }
  /** Each path starts with the transient key. */
  InvalidTransient: AboutCall & { readonly issues: readonly Issue[] }
  /** The direct caller is not in the function's `callableBy`, or the peer cannot tell which chaincode that is. */
  NotCallable: AboutCall & { readonly callableBy: readonly string[]; readonly isCallerUnknown?: true }
  /** A part of a key is not a bigint, a non-negative integer or a non-empty string without U+0000 and U+10FFFF, or no index can hold a value. */
  InvalidKey: { readonly table: string; readonly field: string }
  /** The table's key is not the one with which its records were stored. */
  KeyChanged: { readonly table: string }
  /** A stored record does not match its schema, has a field that the schema lacks, or belongs under another key. */
  InvalidRecord: KeyDescription & { readonly issues: readonly Issue[] }
  /** The contract produced a result, record, event or error that does not match its schema. */
  InvalidOutput: { readonly of: string; readonly issues: readonly Issue[] }
  NotFound: KeyDescription
  AlreadyExists: KeyDescription
  /** Another record has the same values in a unique index. While the index is being filled, `otherKey` names that record. */
  NotUnique: KeyDescription & { readonly index: string; readonly otherKey?: readonly string[] }
  /** Older records have no entries in the index yet. */
  IndexNotReady: { readonly table: string; readonly index: string; readonly advice: string }
  /** A later version of the contract has written the record. */
  NewerRecord: KeyDescription & { readonly version: number }
  /** The start of a page comes from another query. */
  InvalidPageToken: { readonly table: string }
  /** The peer lacks the first blocks, because it has joined by a snapshot or has pruned them. */
  IncompleteHistory: { readonly table: string }
  /** A disclosure is malformed or differs from the ledger, or `matches` has got a record without its salt. */
  InvalidDisclosure: { readonly table: string; readonly problem: string }
  /** The parties of a record are none, not on the channel or other than before, or do not include the caller or the peer. */
  InvalidParties: { readonly table: string; readonly problem: string }
}

export const BUILT_IN_ERRORS: readonly string[] = [
  'UnknownFunction',
  'InvalidArguments',
  'InvalidTransient',
  'NotCallable',
  'InvalidKey',
  'KeyChanged',
  'InvalidRecord',
  'InvalidOutput',
  'NotFound',
  'AlreadyExists',
  'NotUnique',
  'IndexNotReady',
  'NewerRecord',
  'InvalidPageToken',
  'IncompleteHistory',
  'InvalidDisclosure',
  'InvalidParties',
] satisfies (keyof BuiltInErrors)[]

/** A declared or built-in error inside a contract. Create one with `ctx.errors.NAME(data)`. */
export class ContractError extends Error {
  override readonly name = 'ContractError'
  readonly reason: { readonly name: string; readonly data: unknown }

  constructor(name: string, data: unknown) {
    super(name)
    this.reason = { name, data }
  }
}

export function builtInError<N extends keyof BuiltInErrors>(name: N, data: BuiltInErrors[N]): ContractError {
  return Object.assign(new ContractError(name, data), { message: encodeReason(name, canonicalJson(data)) })
}

/** Fabric's gateway passes on only the message of a failed response, so the data has to be in it. */
export function encodeReason(name: string, json: string): string {
  return `[${name}] ${json}`
}

/** The inverse of `encodeReason`. Returns undefined for any other message. */
export function decodeReason(message: string): ContractError['reason'] | undefined {
  const [, name, json = ''] = /^\[(\w+)\] (.*)$/s.exec(message) ?? []
  const data = parseJson(json)
  return name === undefined || data === undefined ? undefined : { name, data }
}
