import type { Stub } from '../../invocation/stub.ts'
import { parseJson, textOf } from '../../values/json.ts'
import type { Fields } from '../../values/versions.ts'
import type { Records } from '../records.ts'

/** The name of a field that holds an ID, such as `id` or `tradeId`. */
const ID_FIELD = /(^|_)(id|Id|ID)$|[a-z\d](Id|ID)$/
/** A UUID, or other letters and digits that are long enough to be random. */
const RANDOM_ID = /^[\w+/=-]{16,}$/

/**
 * Refuses a key that the client seems to take for a secret, although its hash has no salt. Only tables with `visibleTo` can, because
 * programs that follow the guide of release 0.5 take the keys of a collection from transient data.
 */
export class SecretKeys {
  private readonly stub: Stub
  private readonly records: Records
  private hidden: ReadonlySet<string> | undefined

  constructor(stub: Stub, records: Records) {
    this.stub = stub
    this.records = records
  }

  check(record: Fields, parties: readonly string[]): void {
    const { records, stub } = this
    const { key } = records.definition
    const partOf = (field: string): string => String(record[field])
    const isHidden = (field: string): boolean => {
      this.hidden ??= onlyIn([...stub.getTransient().values()].map(textOf), stub.getStringArgs().slice(1))
      return this.hidden.has(normalized(partOf(field)))
    }
    const secret = key.find((field) => !ID_FIELD.test(field) && !parties.includes(partOf(field)) && isHidden(field))
    // One random part that no block shows is a salt for the whole key.
    if (secret === undefined || key.some((field) => RANDOM_ID.test(partOf(field)) && isHidden(field))) return
    throw new Error(
      `the key field ${secret} of the private table ${records.table} comes from transient data, but every organization can guess a key ` +
        'from its hash; use a UUID as the key or, if the field is no secret, pass it as an argument too, or name it like `id` or `tradeId`',
    )
  }
}

/** A schema may trim a value or change its case. */
const normalized = (value: unknown): string => String(value).trim().toLowerCase()

function onlyIn(texts: readonly string[], others: readonly string[]): Set<string> {
  const shown = new Set(valuesIn(others))
  return new Set(valuesIn(texts).filter((value) => !shown.has(value)))
}

/** Returns the single values at any depth of some texts, which need not be JSON. */
function valuesIn(texts: readonly string[]): string[] {
  const values = new Set(texts.map((text) => parseJson(text) ?? text))
  for (const value of values) if (typeof value === 'object') for (const each of Object.values(value ?? {})) values.add(each)
  return [...values].filter((value) => typeof value !== 'object').map(normalized)
}
