// Standard Schema can only validate a whole value. This reads what a schema of Zod or Valibot expects at each position within a value.

import type { StandardSchemaV1 as Schema } from '@standard-schema/spec'

/** One level of a schema, in the same terms for both libraries. */
export interface Outline {
  /**
   * The library's name for it, such as `string`, `date` or `optional`. All containers are `object` or `array`, and all unions with a
   * discriminator `variant`. It is `any` if every value passes, and `opaque` if only code can tell, as for another library.
   */
  readonly type: string
  /** The schemas of an object's fields, or of a tuple's elements. */
  readonly fields?: Readonly<Record<string, Schema>> | undefined
  /** The schema of the other fields or elements. */
  readonly rest?: Schema | undefined
  /** The schemas that get the same value: the options of a union, the two sides of an intersection, or what a wrapper wraps. */
  readonly inner?: readonly Schema[] | undefined
  /** For a schema that converts a value, the schema of the result. `inner` is then that of the input. */
  readonly output?: Schema | undefined
  /** The constants of a literal or an enumeration. */
  readonly values?: readonly unknown[] | undefined
  readonly isCoerced?: boolean | undefined
}

type Parts = { readonly type: string } & Partial<
  Record<'innerType' | 'in' | 'out' | 'left' | 'right' | 'catchall' | 'element' | 'valueType', Schema> &
    Record<'wrapped' | 'item' | 'value' | 'rest', Schema> &
    Record<'options' | 'items', readonly Schema[]> &
    Record<'shape' | 'entries', Readonly<Record<string, Schema>>> &
    Record<'kind' | 'discriminator', string>
> & {
    readonly pipe?: readonly Parts[]
    readonly coerce?: boolean
    readonly values?: readonly unknown[]
    readonly literal?: unknown
    readonly class?: unknown
    getter?(input?: unknown): Schema
  }

interface ZodInternals {
  readonly def: Parts
  readonly bag: { readonly Class?: unknown }
  readonly innerType?: Schema
}

const OPAQUE: Outline = { type: 'opaque' }
/** The outline of a recursive schema that refers to a variable which has no value yet. */
export const UNRESOLVED: Outline = { type: 'opaque' }
const standIn = (type: string) => ({ kind: 'schema', type }) as unknown as Schema
const [ANY_SCHEMA, OPAQUE_SCHEMA] = [standIn('any'), standIn('custom')]

/** The steps of Valibot after which a value may have another type. */
const CONVERSION =
  /^(transform|raw_transform|to_(bigint|boolean|date|number|string)|parse_\w+|stringify_json|(find|map|reduce)_items?)$/
/** A recursive schema may create new objects without end. */
export const MAX_SCHEMA_OBJECTS = 5_000

/**
 * @param isEarly whether the contract is still being defined. A recursive schema may then refer to a variable that has no value yet, and
 * Zod must not remember that.
 */
export function outlineOf(schema: Schema, isEarly = false): Outline {
  try {
    const { _zod: zod } = schema as { _zod?: ZodInternals }
    if (zod !== undefined) return zodOutline(zod, isEarly)
    return (schema as unknown as Parts).kind === 'schema' ? valibotOutline(schema as unknown as Parts) : OPAQUE
  } catch {
    return UNRESOLVED
  }
}

function zodOutline(zod: ZodInternals, isEarly: boolean): Outline {
  const { def } = zod
  const { type } = def
  switch (type) {
    case 'object': {
      const unresolved = isEarly && (Object.getOwnPropertyDescriptor(def, 'shape')?.get as { raw?: object } | undefined)?.raw
      return { type, fields: unresolved ? { ...unresolved } : def.shape, rest: def.catchall }
    }
    case 'record':
      return { type: 'object', rest: def.valueType }
    case 'array':
    case 'tuple':
      return { type: 'array', fields: def.items as never, rest: def.element ?? def.rest ?? undefined }
    case 'union':
      return { type: def.discriminator === undefined ? type : 'variant', inner: def.options }
    case 'intersection':
      return { type, inner: [def.left!, def.right!] }
    case 'lazy':
      return { type, inner: [isEarly ? def.getter!() : zod.innerType!] }
    case 'pipe':
      return converting(def.in!, def.out!)
    case 'success':
      return converting(def.innerType!, OPAQUE_SCHEMA)
    case 'literal':
      return { type, values: def.values }
    case 'enum':
      return { type: 'literal', values: Object.values(def.entries!) }
    case 'custom':
      return instanceOutline(zod.bag.Class)
    case 'template_literal':
      return { type: 'string' }
    case 'transform':
      return OPAQUE
    default:
      return { type: type === 'unknown' ? 'any' : type, inner: def.innerType && [def.innerType], isCoerced: def.coerce }
  }
}

function valibotOutline(parts: Parts): Outline {
  const { type, pipe, entries, items, options, wrapped } = parts
  if (pipe !== undefined) {
    const last = pipe.slice(1).findLast((step) => step.kind === 'schema' || CONVERSION.test(step.type))
    const first = pipe[0] as unknown as Schema
    if (last === undefined) return { type: 'checked', inner: [first] }
    const named = /^to_(\w+)$/.exec(last.type)?.[1]
    return converting(first, last.kind === 'schema' ? (last as unknown as Schema) : named ? standIn(named) : OPAQUE_SCHEMA)
  }
  const rest = type.startsWith('loose_') ? ANY_SCHEMA : (parts.rest ?? parts.item ?? parts.value)
  if (entries !== undefined || type === 'record') return { type: 'object', fields: entries, rest }
  if (items !== undefined || type === 'array') return { type: 'array', fields: items as never, rest }
  if (type === 'picklist' || type === 'enum' || type === 'literal') return { type: 'literal', values: options ?? [parts.literal] }
  if (type === 'lazy') {
    const inner = parts.getter!()
    if (!(inner instanceof Promise)) return { type, inner: [inner] }
    inner.catch(() => {})
    return OPAQUE
  }
  if (type === 'instance' || type === 'custom') return instanceOutline(parts.class)
  return { type: type === 'unknown' ? 'any' : type, inner: wrapped ? [wrapped] : options }
}

/** If the first step takes everything, it is the code of the later ones that decides. */
function converting(input: Schema, output: Schema): Outline {
  return { type: 'pipe', inner: [outlineOf(input, true).type === 'any' ? OPAQUE_SCHEMA : input], output }
}

function instanceOutline(type: unknown): Outline {
  return type === undefined || type === Object || type === Array ? OPAQUE : { type: 'instance' }
}

/** Returns a schema and all that are within it, at any depth, or the first {@link MAX_SCHEMA_OBJECTS} of them. */
export function allWithin(schema: Schema, isEarly = false): Map<Schema, Outline> {
  const all = new Map([[schema, outlineOf(schema, isEarly)]])
  for (const { fields = {}, rest, inner = [], output } of all.values())
    for (const each of [...Object.values(fields), ...inner, ...(rest ? [rest] : []), ...(output ? [output] : [])])
      if (!all.has(each) && all.size < MAX_SCHEMA_OBJECTS) all.set(each, outlineOf(each, isEarly))
  return all
}

/** Returns the schemas that decide on a value, without the unions and wrappers around them. */
export function alternativesOf(schemas: readonly Schema[], isEarly = false): [Schema, Outline][] {
  const alternatives: [Schema, Outline][] = []
  const seen = new Set(schemas)
  for (const schema of seen) {
    const outline = outlineOf(schema, isEarly)
    if (outline.inner === undefined) alternatives.push([schema, outline])
    else if (seen.size < MAX_SCHEMA_OBJECTS) for (const each of outline.inner) seen.add(each)
  }
  return alternatives
}

export function isBigint({ type, values }: Outline): boolean {
  return type === 'bigint' || values?.some((each) => typeof each === 'bigint') === true
}

/** Returns the outcome of a validation, or undefined if the schema is asynchronous or throws. */
export function outcomeOf(schema: Schema | undefined, value: unknown): Schema.Result<unknown> | undefined {
  try {
    const result = schema?.['~standard'].validate(value)
    return result instanceof Promise ? void result.catch(() => {}) : result
  } catch {
    return undefined
  }
}
