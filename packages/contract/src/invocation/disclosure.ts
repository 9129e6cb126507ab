// A block shows the argument, result, events and public writes of a transaction to every organization. These guards keep private data out.

import type { StandardSchemaV1 as Schema } from '@standard-schema/spec'
import type { EncodedEvent } from '../events.ts'
import { isPrivate } from '../tables/private/private-record.ts'
import type { TableDefinition } from '../tables/table.ts'
import { parseJson, textOf } from '../values/json.ts'
import { parseInput } from '../values/schema.ts'
import { type Secret, Secrets } from './secrets.ts'

/** The message of a successful response that Heddle's gateway and client refuse to submit. */
export const EVALUATE_ONLY = 'evaluate only'

/** What a call has added to its transaction. */
interface Effects {
  readonly isCalled: boolean
  readonly hasWritten: boolean
  readonly callees: { readonly written: ReadonlySet<string> } | undefined
  readonly events: readonly EncodedEvent[]
  /** Returns the JSON of the public records, by key. */
  written(): ReadonlyMap<string, string>
}

/** What one call has done with private data, and where that may have gone. */
export class Disclosure {
  /** Whether the call has used a private table or a collection, if only through a hash. */
  hasTouched = false
  /** Whether it has read private values, or has a result from a callee that must not reach a block. */
  hasRead = false
  /** Whether a call through the stub may have written. */
  mayHaveWritten = false
  /** The public values and events that have gone through the stub. */
  readonly published: (string | Uint8Array)[] = []
  /** False where the call needs no search: if it declares that it publishes, or is refused for any private read. */
  tracksRecords = false
  /** The JSON of the call's argument. */
  argument = ''
  private secrets: Secrets | undefined
  /** The JSON of the secrets that the caller or a callee has reported. */
  private readonly adopted = new Set<string>()

  add(value: unknown, source: string): void {
    this.secrets ??= new Secrets()
    this.secrets.add(value, source)
  }

  /** Returns the secrets in the argument or result of a call between contracts, which the other side must go on guarding. */
  passedIn(place: unknown): Secret[] {
    return this.secrets === undefined ? [] : [...this.secretsIn(place)]
  }

  /** A single value that the argument has too is a guess or a coincidence. To refuse it would tell the caller a stored secret. */
  private secretsIn(place: unknown): IteratorObject<Secret, undefined> {
    let guesses: Set<string> | undefined
    return this.secrets!.within(place).filter(([json]) => {
      if (!this.hasRead || !json.startsWith('"') || this.adopted.has(json)) return true
      guesses ??= new Set(this.secrets!.within(this.argument).map(([each]) => each))
      return !guesses.has(json)
    })
  }

  adopt(secrets: readonly Secret[]): void {
    for (const [json, source] of this.tracksRecords ? secrets : []) {
      this.add(parseJson(json), source)
      this.adopted.add(json)
    }
  }

  /**
   * Returns whether a call that has succeeded may only be evaluated. A call cannot tell whether it is submitted, so one that is useful
   * as a query gets the mark instead of an error.
   *
   * @param args the argument as it was sent, and as its schema has returned it
   * @throws Error if the call has effects, and its block would contain a secret
   */
  check(effects: Effects, args: readonly unknown[], result: string): boolean {
    const { hasWritten, callees, events, isCalled } = effects
    const writes = hasWritten || this.mayHaveWritten || Boolean(callees?.written.size)
    const isQuery = !writes && this.hasRead && result !== ''
    if (this.secrets === undefined) return isQuery
    const refuseIn = (place: string, value: unknown): void => {
      const [, source] = this.secretsIn(value).next().value ?? []
      if (source === undefined) return
      const advice = 'keep it in transient data and private tables, or declare `publishes: true` on the function'
      throw new Error(`${place} contains ${source}, which the block would show to every organization; ${advice}`)
    }
    refuseIn(
      'an event',
      events.map(({ json }) => json),
    )
    refuseIn('a public value', [...effects.written().values()])
    refuseIn(
      'what the stub or a callee writes',
      this.published.map((each) => (typeof each === 'string' ? each : textOf(each))),
    )
    // The block has neither the argument nor the result of a callee.
    if (isCalled) return isQuery
    if (!writes) return isQuery || !this.secretsIn([args, result]).next().done
    refuseIn('the argument', args)
    refuseIn('the result', result)
    return false
  }
}

export function hasPrivateTable(tables: Readonly<Record<string, TableDefinition>> = {}): boolean {
  return Object.values(tables).some(isPrivate)
}

/**
 * Returns the name of a field, at any depth, that a schema neither reads nor passes on. The contract never sees such a field, but the
 * block records it. Standard Schema does not list a schema's fields, so this watches a validation.
 */
export async function ignoredField(schema: Schema, json: string): Promise<string | undefined> {
  const unread: Set<string | symbol>[] = []
  const watch = (value: unknown): unknown => {
    if (typeof value !== 'object' || value === null) return value
    for (const [name, member] of Object.entries(value)) Reflect.set(value, name, watch(member))
    const names = new Set<string | symbol>(Object.keys(value))
    unread.push(names)
    return new Proxy(value, {
      get(target, name) {
        names.delete(name)
        return Reflect.get(target, name)
      },
    })
  }
  try {
    const result = await schema['~standard'].validate(watch(parseInput(schema, json, (_, message) => new Error(message))))
    if (result.issues) return undefined
    readAll(result.value)
  } catch {
    // The argument is valid, so the schema cannot work with a proxy, as with `structuredClone`.
    return undefined
  }
  // An object is watched after those within it, so this finds the outermost field.
  const [name] = unread.findLast(({ size }) => size > 0) ?? []
  return name as string | undefined
}

function readAll(output: unknown): void {
  const values = new Set([output])
  for (const value of values) {
    if (typeof value !== 'object' || value === null || ArrayBuffer.isView(value)) continue
    for (const each of value instanceof Map || value instanceof Set ? value : Object.values(value)) values.add(each)
  }
}
