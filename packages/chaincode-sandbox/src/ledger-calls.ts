import type { LedgerAccess } from '@heddle/api/chaincode-runtime'
import type { LedgerOperation } from '@heddle/chaincode-node'
import { PRICE } from './limits.ts'

type Check = (value: unknown) => boolean

const text: Check = (value) => typeof value === 'string'
const bytes: Check = (value) => value instanceof Uint8Array
const listOf =
  (check: Check): Check =>
  (value) =>
    Array.isArray(value) && value.every(check)
const optional =
  (check: Check): Check =>
  (value) =>
    value === undefined || check(value)
const collection = optional(text)
const page = optional((value) => {
  const { size, bookmark } = (value ?? {}) as Record<string, unknown>
  return typeof size === 'number' && text(bookmark)
})

/** One check for each parameter, optional ones included. */
type Checks<Parameters extends readonly unknown[]> = { readonly [I in keyof Parameters]-?: Check }

/** The price and the parameters of every ledger method. The compiler rejects this table when LedgerAccess changes. */
const METHODS: { readonly [M in keyof LedgerAccess]-?: readonly [price: number, ...Checks<Parameters<LedgerAccess[M]>>] } = {
  getState: [PRICE.ledgerCall, text, collection],
  getStates: [PRICE.ledgerCall, listOf(text), collection],
  putState: [PRICE.ledgerCall, text, bytes, collection],
  deleteState: [PRICE.ledgerCall, text, collection],
  getStateMetadata: [PRICE.ledgerCall, text, collection],
  putStateMetadata: [PRICE.ledgerCall, text, text, bytes, collection],
  getStateByRange: [PRICE.ledgerQuery, text, text, page, collection],
  getQueryResult: [PRICE.ledgerQuery, text, page, collection],
  getHistoryForKey: [PRICE.ledgerQuery, text],
  queryNext: [PRICE.ledgerQuery, text],
  queryClose: [PRICE.ledgerCall, text],
  getPrivateDataHash: [PRICE.ledgerCall, text, text],
  purgePrivateData: [PRICE.ledgerCall, text, text],
  invokeChaincode: [PRICE.ledgerQuery, text, listOf(bytes), text],
  setEvent: [PRICE.ledgerCall, text, bytes],
}

/** Whether a value from the chaincode is a well-typed call. The ledger relies on the types of its arguments. */
export function isOperation(value: unknown): value is LedgerOperation {
  if (!Array.isArray(value)) return false
  const [number, method, ...args] = value as unknown[]
  if (typeof number !== 'number' || typeof method !== 'string' || !Object.hasOwn(METHODS, method)) return false
  const [, ...checks] = METHODS[method as keyof LedgerAccess]
  return args.length <= checks.length && checks.every((check, i) => check(args[i]))
}

/** Returns the fuel for a call. A read of several keys costs as much as reading each one. */
export function priceOf([, method, first]: LedgerOperation): number {
  return METHODS[method][0] * (Array.isArray(first) ? Math.max(1, first.length) : 1)
}
