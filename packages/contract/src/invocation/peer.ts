// What only the peer can vouch for. The contract asks by reading the history of a reserved key, because that request passes through every
// runtime and shim, and leaves no trace in the read set. Fabric's peers and those of release 0.5 find no such history.

import { parseJson, textOf } from '../values/json.ts'
import type { Stub } from './stub.ts'

const QUESTION_PREFIX = '\0\u{10ffff}heddle '

/** The answer of a peer that treats the transaction as one unit from now on. */
export interface Joined {
  /** The chaincode that has called this one directly. It is empty for one on another channel, and absent for the client. */
  readonly caller?: string
  /** Whether an earlier call of the transaction has written to this contract. The stub's reads then see those writes. */
  readonly hasEarlierWrites: boolean
  readonly hasWholeHistory: boolean
  /** Whether any chaincode of the transaction has read private data so far. */
  readonly hasReadPrivateData: boolean
  /** Whether the chaincode was deployed before private records had salts, so that other endorsers may still write them without. */
  readonly predatesSalts?: boolean
}

/**
 * Tells the peer that this invocation is a typed contract. The peer then shows it the writes of earlier calls, undoes its own if it
 * refuses, and records its event. Returns undefined for a peer that cannot do that.
 */
export function join(stub: Stub, isReadOnly: boolean): Promise<Joined | undefined> {
  return ask(stub, isReadOnly ? 'join read-only' : 'join')
}

/** Asks a peer that has answered `join` whether a key has a value. */
export async function exists(stub: Stub, key: string, collection = ''): Promise<boolean> {
  return (await ask(stub, `exists ${collection} ${key}`)) === true
}

/**
 * Tells the peer that a table has a copy of each record in the implicit collection of each party, and checks its callers itself. The peer
 * then lets the clients of other parties read its copy, and tells its gateway who the parties are. Returns the peer's MSP ID.
 */
export async function shareCopies(stub: Stub, table: string): Promise<string> {
  return (await ask<string>(stub, `share ${table}`)) ?? stub.getMspID()
}

/** Asks for a digest of the private values that untyped chaincode has read in this transaction. It is empty if there are none. */
export async function untypedReads(stub: Stub): Promise<string> {
  return (await ask<string>(stub, 'untyped reads')) ?? ''
}

/** Asks for the keys and values that this call's callees have written to the public state. */
export async function publicWrites(stub: Stub): Promise<string[]> {
  return (await ask<string[]>(stub, 'public writes')) ?? []
}

/** Asks a replay for the private value that the transaction has written, which has the salt. */
export function replayedValue(stub: Stub, key: string, collection: string): Promise<string | undefined> {
  return ask(stub, `replayed ${collection} ${key}`)
}

async function ask<T>(stub: Stub, question: string): Promise<T | undefined> {
  let answer: unknown
  try {
    // No committed write has the ID of the running transaction, so nobody can plant an answer on the ledger.
    for await (const { txId, value } of stub.getHistoryForKey(QUESTION_PREFIX + question))
      if (txId === stub.getTxID()) answer = parseJson(textOf(value))
  } catch (error) {
    if (!String(error).includes('history database is not enabled')) throw error
  }
  return answer as T | undefined
}
