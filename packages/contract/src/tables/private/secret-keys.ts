import type { Stub } from '../../invocation/stub.ts'
import { parseJson, textOf } from '../../values/json.ts'
import type { Fields } from '../../values/versions.ts'
import type { Records } from '../records.ts'

/** The name of a field that holds an ID, such as `id` or `tradeId`. */
const ID_FIELD = /(^|_)(id|ID)$|[a-z\d](Id|ID)$/
/** A UUID, or other letters and digits that are long enough to be random. */
const RANDOM_ID = /^(?=.*\d)[\w+/=-]{21,}$/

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
    for (const field of records.definition.key) {
      const value = String(record[field])
      if (ID_FIELD.test(field) || RANDOM_ID.test(value) || parties.includes(value)) continue
      this.hidden ??= onlyIn([...stub.getTransient().values()].map(textOf), stub.getStringArgs().slice(1))
      if (this.hidden.has(normalized(value)))
        throw new Error(
          `the key field ${field} of the private table ${records.table} comes from transient data, but every organization can guess a ` +
            'key from its hash; use an ID as the key, or pass the field as an argument too if it is no secret',
        )
    }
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
