import type { StandardSchemaV1 as Schema } from '@standard-schema/spec'
import { builtInError, type Issue } from '../errors.ts'
import { mayHaveBigints, resolveInput } from './bigints.ts'
import { canonicalJson, countValues, NotJsonError, needsExactParsing, type Path, parseExactly } from './json.ts'
import { MAX_SCHEMA_OBJECTS } from './outline.ts'

/** Schemas by name. */
export type Schemas = Readonly<Record<string, Schema>>
/** The type that a schema accepts, or `undefined` without a schema. */
export type Input<S> = S extends Schema ? Schema.InferInput<S> : undefined
/** The type that a schema produces, or `undefined` without a schema. */
export type Output<S> = S extends Schema ? Schema.InferOutput<S> : undefined
/** The data of an event or error with the schema `S`. JSON has no `undefined`, so that arrives as `null`. */
export type Received<S> = undefined extends Output<S> ? Exclude<Output<S>, void> | null : Output<S>
/** The type of an optional member of a definition, or `unknown` if the definition omits it. */
export type Member<T, K extends string> = K extends keyof T ? T[K] : unknown

/** The same object type, which the compiler's messages show by its fields instead of by the names of the types that computed it. */
export type Plain<T> = T extends unknown ? { [K in keyof T]: T[K] } : never

export type Awaitable<T> = T | Promise<T>
type Refuse = (issues: readonly Issue[]) => Error

/** A refusal travels in gRPC trailers, which many clients limit to 8 KiB, and the gateway repeats it for each endorser. */
const MAX_ISSUES = 4
const MAX_MESSAGE_CHARS = 120
const MAX_PATH_SEGMENTS = 8
export const MAX_NAME_CHARS = 64
/** Libraries collect an issue for every value before they return, which takes a thousand times the memory of its text. */
const MAX_INPUT_VALUES = 50_000

/** A string that a schema would round if it coerces it to a number. */
const LONG_DIGITS = /"[-+ ]*[\d.]{16,}(?:[eE][-+]?\d+)? *"/

/** Continues synchronously if it can, so that an error is thrown at the contract's own line. */
export function andThen<T, R>(value: Awaitable<T>, next: (value: T) => Awaitable<R>): Awaitable<R> {
  return value instanceof Promise ? value.then(next) : next(value)
}

/**
 * Parses and validates JSON text from a client. An absent text is the value `undefined`.
 *
 * @param isSecret whether the issues must reveal nothing of the value
 */
export function decodeInput(schema: Schema, text: string | undefined, isSecret: boolean, refuse: Refuse): Awaitable<unknown> {
  if (text === undefined) return validate(schema, undefined, isSecret, () => refuse([{ path: [], message: 'is missing' }]))
  if (text.length > MAX_INPUT_VALUES && countValues(text) > MAX_INPUT_VALUES)
    throw refuse([{ path: [], message: `has more than ${MAX_INPUT_VALUES} values` }])
  const value = parseInput(schema, text, (path, message) =>
    refuse([{ path: isSecret ? publicPath(schema, shortPath(path)) : shortPath(path), message }]),
  )
  return validate(schema, value, isSecret, refuse)
}

/** Returns the value that a schema gets for a client's text. No number in it is rounded, and it has bigints where the schema expects them. */
export function parseInput(schema: Schema, text: string, refuse: (path: Path, message: string) => Error): unknown {
  const isExact = needsExactParsing(text)
  const value = parseExactly(text, isExact)
  if (value === undefined) throw refuse([], 'is not JSON; a string needs quotation marks')
  return isExact || mayHaveBigints(schema) || LONG_DIGITS.test(text) ? resolveInput(schema, value, refuse) : value
}

/**
 * Validates a value that the contract produced, and returns the JSON of the schema's output; an empty text for `undefined`. Any such value
 * may derive from private data.
 *
 * @throws ContractError InvalidOutput
 */
export function encode(schema: Schema, value: unknown, of: string): Awaitable<string> {
  const refuse: Refuse = (issues) => builtInError('InvalidOutput', { of, issues })
  return andThen(validate(schema, value, true, refuse), (output) => {
    try {
      return output === undefined ? '' : canonicalJson(output)
    } catch (error) {
      throw error instanceof NotJsonError ? refuse([{ path: publicPath(schema, error.path), message: error.message }]) : error
    }
  })
}

/** Whether a schema accepts received JSON, in which `null` also stands for no value. An asynchronous schema accepts nothing. */
export function accepts(schema: Schema, json: unknown): boolean {
  try {
    const result = validate(schema, json, true, () => new Error('refused'))
    if (result instanceof Promise) result.catch(() => {})
    return !(result instanceof Promise)
  } catch {
    return json === null && accepts(schema, undefined)
  }
}

/** Returns the schema's output. */
export function validate(schema: Schema, value: unknown, isSecret: boolean, refuse: Refuse): Awaitable<unknown> {
  const thrown = (error: unknown): Schema.FailureResult => ({ issues: [{ message: String(error) }] })
  let result: Awaitable<Schema.Result<unknown>>
  try {
    result = schema['~standard'].validate(value)
  } catch (error) {
    result = thrown(error)
  }
  return andThen(result instanceof Promise ? result.catch(thrown) : result, (outcome) => {
    if (!outcome.issues) return outcome.value
    const issues = outcome.issues.slice(0, MAX_ISSUES).map(({ message, path: segments = [] }) => {
      const path = shortPath(segments)
      // Libraries quote the value in their messages.
      if (isSecret) return { path: publicPath(schema, path), message: 'does not match its schema' }
      return { path, message: message.slice(0, MAX_MESSAGE_CHARS) }
    })
    throw refuse(issues)
  })
}

function shortPath(segments: NonNullable<Schema.Issue['path']>): Path {
  const keys = segments.slice(0, MAX_PATH_SEGMENTS).map((each) => (typeof each === 'object' ? each.key : each))
  return keys.map((key) => (typeof key === 'number' ? key : String(key).slice(0, MAX_NAME_CHARS)))
}

/** Hides the names that come from the value, such as the keys of a map. A name that occurs in the schema is part of the code. */
function publicPath(schema: Schema, path: Path): Path {
  const hidden = new Set(path.filter((key) => typeof key === 'string'))
  const objects = new Set<object>([schema])
  for (const object of objects) {
    if (hidden.size === 0 || objects.size > MAX_SCHEMA_OBJECTS) break
    for (const [name, member] of Object.entries(object)) {
      if (!Array.isArray(object)) hidden.delete(name)
      if (typeof member === 'object' && member !== null) objects.add(member)
    }
  }
  return path.map((key) => (hidden.has(key as string) ? '*' : key))
}
