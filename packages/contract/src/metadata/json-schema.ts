// JSON Schema has no bigint, and the converters of Zod and Valibot give up on a whole schema that has one.

import type { StandardSchemaV1 as Schema, StandardJSONSchemaV1 } from '@standard-schema/spec'
import type { ContractOptions } from '../definition.ts'
import { canonicalJson } from '../values/json.ts'
import { allWithin, isBigint, type Outline, outlineOf } from '../values/outline.ts'

export type Side = 'input' | 'output'

/** A check of Zod (`check`, `value`, `inclusive`), or an action of Valibot (the rest). */
interface Check {
  readonly check?: string
  readonly value?: unknown
  readonly inclusive?: boolean
  readonly kind?: string
  readonly type?: string
  readonly requirement?: unknown
}

interface Internals {
  readonly _zod?: {
    readonly parent?: Schema
    readonly def: { readonly format?: string; readonly checks?: readonly { readonly _zod: { def: Check } }[] }
  }
}

const STAND_IN = '\0bigint '
const FORMATS: Readonly<Record<string, readonly [bigint, bigint]>> = {
  int64: [-(2n ** 63n), 2n ** 63n - 1n],
  uint64: [0n, 2n ** 64n - 1n],
}

/**
 * Returns the text of a schema's JSON Schema. While the converter runs, each bigint in the schema poses as a constant, which every converter
 * can express, whatever options the contract gives it.
 *
 * @throws Error if the converter cannot express the schema
 */
export function jsonSchemaOf(schema: Schema, side: Side, toJsonSchema: ContractOptions['toJsonSchema']): string {
  const all = allWithin(schema)
  // Zod also converts the schema from which a check or a description has derived another.
  for (const [each, outline] of all) {
    const parent = (each as Internals)._zod?.parent
    if (parent !== undefined && isBigint(outline)) all.set(parent, outlineOf(parent))
  }
  const bigints = [...all].flatMap(([each, outline]) => describeBigint(each, outline, side).map((json) => ({ each, json })))
  const restorers = bigints.map(({ each }, i) => poseAs(each, STAND_IN + i))
  try {
    const { jsonSchema } = schema['~standard'] as Partial<StandardJSONSchemaV1.Props>
    const converted = toJsonSchema?.(schema) ?? jsonSchema?.[side]({ target: 'draft-07', libraryOptions: { unrepresentable } })
    return JSON.stringify({ ...converted, $schema: undefined }, (_, value) => {
      if (typeof value === 'bigint') return String(value)
      if (typeof value?.const !== 'string' || !value.const.startsWith(STAND_IN)) return value
      return { ...value, const: undefined, ...bigints[Number(value.const.slice(STAND_IN.length))]?.json }
    })
  } finally {
    for (const restore of restorers) restore()
  }
}

/** Zod asks this about what it cannot express, such as a default with a bigint. */
function unrepresentable({ zodSchema }: { zodSchema: { _zod: { def: { type: string; defaultValue?: unknown } } } }): unknown {
  const { def } = zodSchema._zod
  if (def.type === 'default') return { default: JSON.parse(canonicalJson(def.defaultValue)) }
  return def.type === 'prefault' || def.type === 'catch' ? 'any' : 'throw'
}

/** Returns the JSON Schema of a bigint, or nothing for any other schema. The bounds are text, because a parser would round them. */
function describeBigint(schema: Schema, outline: Outline, side: Side): object[] {
  const { _zod: zod, type } = schema as Internals & Check
  const pipe = pipeOf(schema)
  // A pipe of Valibot has the type of its first step.
  const becomesBigint = side === 'output' && pipe.findLast(({ kind }) => kind === 'transformation')?.type === 'to_bigint'
  if (!isBigint(outline) && !becomesBigint && !(type === 'bigint' && (side === 'input' || outline.output === undefined)))
    return []
  if (outline.values !== undefined) return [{ format: 'bigint', enum: outline.values }]
  let [minimum, maximum]: readonly (bigint | undefined)[] = FORMATS[zod?.def.format ?? ''] ?? []
  const checks = zod === undefined ? pipe : (zod.def.checks ?? []).map((each) => each._zod.def)
  for (const { type, check = type, requirement, value = requirement, inclusive = /^m/.test(type ?? '') } of checks) {
    if (typeof value !== 'bigint') continue
    const [from, to] = inclusive ? [value, value] : [value + 1n, value - 1n]
    if (/^(greater_than|min_value|gt_value)$/.test(check!) && !(minimum! > from)) minimum = from
    if (/^(less_than|max_value|lt_value)$/.test(check!) && !(maximum! < to)) maximum = to
  }
  const types = side === 'input' ? ['string', 'integer'] : 'string'
  return [{ type: types, format: 'bigint', pattern: '^-?[0-9]+$', 'x-minimum': minimum, 'x-maximum': maximum }]
}

/** Makes converters see a constant in place of a schema, and returns the function that undoes it. */
function poseAs(schema: Schema, constant: string): () => void {
  const { _zod: zod } = schema as Internals
  const steps = [
    { kind: 'schema', type: 'literal', literal: constant },
    ...pipeOf(schema).filter(({ kind }) => kind === 'metadata'),
  ]
  const [target, key, value] = zod
    ? [zod, 'processJSONSchema', (_: unknown, json: object) => Object.assign(json, { const: constant })]
    : [schema, 'pipe', steps]
  const before = Object.getOwnPropertyDescriptor(target, key)
  Reflect.set(target, key, value)
  return () => void (before ? Reflect.defineProperty(target, key, before) : Reflect.deleteProperty(target, key))
}

/** Returns the steps of Valibot's pipe, and of the pipes within it. In Zod, `pipe` is a method. */
function pipeOf(schema: object): readonly Check[] {
  const { pipe } = schema as { pipe?: unknown }
  return Array.isArray(pipe) ? pipe.flatMap((step) => ('pipe' in step ? pipeOf(step) : step)) : []
}
