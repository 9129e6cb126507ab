// After a table's key has changed, a lookup misses the old records, and nothing that it reads shows that. Heddle refuses such a deployment,
// but Fabric's tools do not. So maintenance records the key fields on the ledger, and a contract with other fields refuses to run.

import type { Model } from '../context.ts'
import { builtInError, ContractError } from '../errors.ts'
import { collect, type Stub } from '../invocation/stub.ts'
import type { Transaction } from '../invocation/transaction.ts'
import { canonicalJson, parseJson, textOf } from '../values/json.ts'
import { MISPLACED, splitKey } from './keys.ts'
import { isPrivate } from './private/private-record.ts'
import { Records } from './records.ts'

/** Its value has the names of the key fields, by table. */
const RECORDED_KEYS = 'heddle/keys'
/** Enough that not all of them fit another key by chance. */
const CHECKED_RECORDS = 20

type RecordedKeys = Map<string, readonly string[]>

/**
 * Compares the keys of the tables that a call has used with the recorded ones. A table in which it has found a record needs no check, since
 * that record was checked against its key.
 *
 * It reads the recorded keys from their history, which unlike the state leaves no trace in the read set. A call that passes therefore has
 * the same endorsement as without the check, whether or not other endorsers make it. A peer without that history cannot make it.
 *
 * @throws ContractError KeyChanged
 */
export async function checkRecordedKeys({ tables = {} }: Model, { stub, hasFoundRecord }: Transaction): Promise<void> {
  let recorded: RecordedKeys | undefined
  for (const [table, hasFound] of hasFoundRecord) {
    if (hasFound) continue
    recorded ??= parseKeys(await newestValue(stub).catch(() => ''))
    if (differs(recorded.get(table), tables[table]!.key)) throw builtInError('KeyChanged', { table })
  }
}

/**
 * Records the key fields of all tables. Any client may ask for that, so the first records of a public table must fit them, and those of a
 * private table, which not every endorser can read, never change.
 *
 * @returns whether the record was out of date
 * @throws ContractError KeyChanged
 */
export async function recordKeys({ tables = {} }: Model, transaction: Transaction): Promise<boolean> {
  const recorded = parseKeys(await transaction.load(RECORDED_KEYS))
  const outdated = Object.entries(tables).filter(([table, { key }]) => !recorded.has(table) || differs(recorded.get(table), key))
  for (const [table, definition] of outdated) {
    const isPublic = !isPrivate(definition)
    const isChange = recorded.has(table)
    if (isPublic ? await hasMisfit(transaction, new Records(transaction, table, definition), isChange) : isChange)
      throw builtInError('KeyChanged', { table })
    recorded.set(table, definition.key)
  }
  if (outdated.length > 0) await transaction.store(RECORDED_KEYS, canonicalJson(Object.fromEntries(recorded)))
  return outdated.length > 0
}

/** @param isChange whether a record counts that is invalid in another way, and so does not show its key. The contract can replace one. */
async function hasMisfit(transaction: Transaction, records: Records, isChange: boolean): Promise<boolean> {
  for (const [key, json] of await collect(transaction.stub.getStateByPartialCompositeKey(records.table, []), CHECKED_RECORDS))
    try {
      await records.decode(key, json, false)
    } catch (error) {
      if (!(error instanceof ContractError)) throw error
      const { issues } = error.reason.data as { issues?: readonly unknown[] }
      if (isChange || issues?.[0] === MISPLACED || splitKey(key).length !== records.definition.key.length) return true
    }
  return false
}

async function newestValue(stub: Stub): Promise<string> {
  for await (const { value } of stub.getHistoryForKey(RECORDED_KEYS)) return textOf(value)
  return ''
}

function parseKeys(json: string): RecordedKeys {
  // Most calls find no record, and the parser's exception for an empty text would cost more than the rest of the call.
  return new Map(json === '' ? [] : Object.entries(Object(parseJson(json))))
}

function differs(recorded: readonly string[] | undefined, key: readonly string[]): boolean {
  return recorded !== undefined && JSON.stringify(recorded) !== JSON.stringify(key)
}
