// The functions that every contract has for the upkeep of its keys, indexes and counters. Any client may call them, because no choice of arguments
// changes what the contract reads. Their names have a colon, so they cannot collide with a declared function.

import {
  FILL_INDEXES,
  FOLD_ADDITIONS,
  LIST_ADDITIONS,
  MAX_BATCH_SIZE,
  RECORD_KEYS,
  type Step,
} from '../client/maintenance-client.ts'
import type { Model } from '../context.ts'
import { builtInError } from '../errors.ts'
import type { Transaction } from '../invocation/transaction.ts'
import { parseJson } from '../values/json.ts'
import { type Addition, fold, listAdditions } from './counter.ts'
import { KEY_PART } from './keys.ts'
import { isPrivate } from './private/private-record.ts'
import { recordKeys } from './recorded-keys.ts'
import { Records } from './records.ts'
import { TableIndexes } from './table-indexes.ts'

const refuse = (message: string) => builtInError('InvalidArguments', { issues: [{ path: [], message }] })

/** By name. Each takes the text of its argument, and returns a value for JSON. */
export const MAINTENANCE: Readonly<Record<string, (model: Model, transaction: Transaction, text?: string) => Promise<unknown>>> =
  {
    /** Works on the first table that needs it. Removing comes last, because the key policy of an old entry may hold it up. */
    async [FILL_INDEXES]({ tables = {} }, transaction, text): Promise<Step> {
      const size = sizeIn(text)
      const all = Object.entries(tables)
        .filter(([, definition]) => !isPrivate(definition))
        .map(([name, definition]) => new TableIndexes(transaction, new Records(transaction, name, definition)))
      for (const work of ['fill', 'removeDropped'] as const)
        for (const indexes of all) {
          const count = await indexes[work](size)
          if (count !== undefined) return { count, isDone: false }
        }
      return { count: 0, isDone: true }
    },

    [RECORD_KEYS]: (model, transaction) => recordKeys(model, transaction),

    [LIST_ADDITIONS]: (_, transaction, text) => listAdditions(transaction, sizeIn(text)),

    [FOLD_ADDITIONS](_, transaction, text = '') {
      // An addition takes about a hundred characters, and the limit comes before the parser.
      const additions = text.length > MAX_BATCH_SIZE * 1024 ? undefined : parseJson(text)
      if (!Array.isArray(additions) || additions.length > MAX_BATCH_SIZE || !additions.every(isAddition))
        throw refuse(`expected at most ${MAX_BATCH_SIZE} results of ${LIST_ADDITIONS}`)
      return fold(transaction, additions)
    },
  }

function sizeIn(text = String(MAX_BATCH_SIZE)): number {
  if (/^[1-9]\d*$/.test(text) && Number(text) <= MAX_BATCH_SIZE) return Number(text)
  throw refuse(`expected a batch size from 1 to ${MAX_BATCH_SIZE}`)
}

function isAddition(parts: unknown): parts is Addition {
  return Array.isArray(parts) && parts.length === 3 && parts.every((part) => typeof part === 'string' && KEY_PART.test(part))
}
