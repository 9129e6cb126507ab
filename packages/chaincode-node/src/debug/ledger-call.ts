import { isUtf8 } from 'node:buffer'
import type { LedgerAccess } from '@heddle/api/chaincode-runtime'
import { messageOf } from '@heddle/api/internal/model/errors'
import type { TracedCall } from '@heddle/api/internal/model/trace'
import { type CallSite, lineOf } from './call-site.ts'

export type Method = keyof LedgerAccess

/** A call of the ledger, as the recorder saw it. */
export interface LedgerCall {
  readonly method: Method
  readonly args: readonly unknown[]
  readonly site: CallSite
  /** The private collection that it uses, directly or through a cursor. */
  readonly collection: string | undefined
  /** Whether the invocation may have had private values before, which a public write could then contain. */
  readonly followsPrivate?: boolean
  outcome?: PromiseSettledResult<unknown>
}

/** The position of the collection among each method's arguments; -1 if it has none. */
export const COLLECTION_ARGUMENT: Readonly<Record<Method, number>> = {
  getState: 1,
  getStates: 1,
  putState: 2,
  deleteState: 1,
  getStateMetadata: 1,
  putStateMetadata: 3,
  getStateByRange: 3,
  getQueryResult: 2,
  getHistoryForKey: -1,
  queryNext: -1,
  queryClose: -1,
  getPrivateDataHash: 0,
  purgePrivateData: 0,
  invokeChaincode: -1,
  setEvent: -1,
}

const MAX_VALUE_CHARS = 200
const MAX_LIST_ITEMS = 3

/** Returns a ledger that passes each call to one function. */
export function ledgerOf(handle: (method: Method, args: unknown[]) => unknown): LedgerAccess {
  const methods = Object.keys(COLLECTION_ARGUMENT) as Method[]
  return Object.fromEntries(methods.map((method) => [method, (...args: unknown[]) => handle(method, args)])) as never
}

/** Returns the key whose value a call writes or deletes. */
export function writtenKey({ method, args }: Pick<LedgerCall, 'method' | 'args'>): string | undefined {
  if (method === 'purgePrivateData') return args[1] as string
  return method === 'putState' || method === 'deleteState' ? (args[0] as string) : undefined
}

export function describeCall({ method, args, site, collection, followsPrivate, outcome }: LedgerCall): TracedCall {
  // Private values can pass between chaincodes, so only the name of the function is shown.
  const isInvoke = method === 'invokeChaincode'
  // These answers to a typed contract may have private values.
  const isAnswer = method === 'getHistoryForKey' && /^.\u{10ffff}heddle (replayed|public writes)/su.test(String(args[0]))
  const isPrivate = isInvoke || isAnswer || (collection !== undefined && method !== 'getPrivateDataHash')
  const named = isInvoke
    ? args.with(
        1,
        (args[1] as Uint8Array[]).map((arg, i) => (i === 0 ? textOf(arg) : arg)),
      )
    : args
  const shown = named
    .filter((arg, i) => arg !== undefined && i !== COLLECTION_ARGUMENT[method])
    .map((arg) => show(arg, isPrivate || followsPrivate))
  let result: string | undefined
  if (outcome?.status === 'rejected') result = `failed: ${show(messageOf(outcome.reason))}`
  else if (outcome !== undefined && (outcome.value !== undefined || method.startsWith('get')))
    result = show(outcome.value, isPrivate)
  return {
    call: `${method}(${shown.join(', ')})${collection === undefined ? '' : ` in ${show(collection)}`}`,
    result,
    at: lineOf(site),
  }
}

/** Formats a key, a value, or a result of the ledger, in a bounded length. */
export function show(value: unknown, isPrivate = false): string {
  if (value === undefined) return 'nothing'
  if (typeof value === 'string') {
    const text = value.length > MAX_VALUE_CHARS ? `${value.slice(0, MAX_VALUE_CHARS)}…` : value
    return JSON.stringify(text).replaceAll('\\u0000', '·').replace('\u{10ffff}', '…')
  }
  if (value instanceof Uint8Array) {
    if (isPrivate) return `<${value.length} private bytes>`
    const text = textOf(value)
    return text.length > MAX_VALUE_CHARS ? `${text.slice(0, MAX_VALUE_CHARS)}… (${value.length} bytes)` : text || '""'
  }
  if (typeof value !== 'object' || value === null) return String(value)
  if ('results' in value) return show(value.results, isPrivate)
  if (Array.isArray(value)) {
    const more = value.length > MAX_LIST_ITEMS ? [`${value.length - MAX_LIST_ITEMS} more`] : []
    return `[${[...value.slice(0, MAX_LIST_ITEMS).map((each) => show(each, isPrivate)), ...more].join(', ')}]`
  }
  const fields = value instanceof Map ? [...value] : Object.entries(value)
  return `{ ${fields.map(([name, each]) => `${name}: ${show(each, isPrivate)}`).join(', ')} }`
}

/** Returns bytes as text if they are printable, or else as hex. */
export function textOf(bytes: Uint8Array): string {
  const buffer = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)
  const text = buffer.toString()
  return isUtf8(buffer) && !/[^\P{Cc}\t\n]/u.test(text) ? text : `0x${buffer.toString('hex')}`
}
