// JSON Schema does not show that a field is trimmed or lowercased. A deployment sees such a change in what becomes of some sample values,
// and in the steps that change values. Release 0.5 wrote no profile, so both must stay as that release computes them.

import { fieldOutput, fieldsOf, lookupFields } from '../tables/keys.ts'
import { isPrivate } from '../tables/private/private-record.ts'
import type { TableDefinition } from '../tables/table.ts'
import { sha256 } from '../values/sha256.ts'

const SAMPLES = ['Ab', ' Ab ', '0xAb', 'Ab@example.com', 'e\u0301', 'Abcdefab-0000-4000-8000-000000000000']

/** A schema or a step of Zod (`_zod`) or Valibot (the rest). No transaction depends on these internals. */
interface Step extends Parts {
  readonly _zod?: { readonly def: Parts }
  readonly kind?: string
  '~run'?(dataset: object, config: object): { readonly value: unknown }
}

type Parts = { readonly type?: string } & Partial<
  Record<'innerType' | 'in' | 'out' | 'wrapped' | 'element' | 'item' | 'valueType' | 'value', Step> &
    Record<'checks' | 'pipe' | 'options', readonly Step[]> &
    Record<'shape' | 'entries', Readonly<Record<string, Step>>> &
    Record<'tx' | 'transform' | 'operation', (value: unknown) => unknown> &
    Record<'default' | 'fallback', unknown>
>

/** Describes how values change in the fields by which records are looked up, and in all whose hash may be compared. */
export function normalizationOf(table: TableDefinition): { samples: object; steps: object } {
  const branches = fieldsOf(table.value)
  const fields = isPrivate(table) ? [...table.key, ...branches.flatMap(Object.keys)] : lookupFields(table)
  const schemasOf = (field: string) => branches.flatMap((each) => (Object.hasOwn(each, field) ? (each[field] as Step) : []))
  const storedFor = (field: string, sample: string): string | null => {
    try {
      const stored = fieldOutput(table, field, sample) ?? rewritten(schemasOf(field)[0]!, sample)
      return typeof stored === 'string' ? stored : null
    } catch {
      return null
    }
  }
  const byField = (describe: (field: string) => unknown) => Object.fromEntries(fields.map((field) => [field, describe(field)]))
  return {
    samples: byField((field) => SAMPLES.map((sample) => storedFor(field, sample))),
    steps: byField((field) => sha256([...new Set(schemasOf(field).flatMap((each) => changesIn(each, new Set())))].join())),
  }
}

/** Applies only the steps that change a value, since a field with a length or a pattern may refuse every sample. */
function rewritten(step: Step, value: unknown): unknown {
  if (step.kind === 'transformation') return step['~run']!({ typed: true, value }, {}).value
  const { tx, transform } = step._zod?.def ?? {}
  return (tx ?? transform)?.(value) ?? stepsOf(step).reduce((each, next) => rewritten(next, each), value)
}

/** Lists the steps at any depth that change a value or supply one, each with its own code if it has any. */
function changesIn(step: Step, seen: Set<Step>): string[] {
  if (seen.has(step)) return []
  seen.add(step)
  const parts = step._zod?.def ?? step
  const { type = '', tx, transform, operation, element, item, valueType, value, options = [], shape, entries } = parts
  const isChange =
    step.kind === 'transformation' ||
    /^(prefault|catch)$/.test(type) ||
    (tx ?? transform ?? parts.default ?? parts.fallback) !== undefined
  const members = [element, item, valueType, value, ...options, ...Object.values(shape ?? entries ?? {})]
  // Enumerations and literals keep plain values under the same names.
  const inner = [...stepsOf(step), ...members].filter((each): each is Step => typeof each === 'object' && each !== null)
  const own = isChange && !/^(brand|readonly)$/.test(type) ? [`${type} ${tx ?? transform ?? operation}`] : []
  return [...own, ...inner.flatMap((each) => changesIn(each, seen))]
}

/** Returns the steps that the same value passes through, in order. */
function stepsOf(step: Step): Step[] {
  const { pipe, wrapped, innerType, in: first, out, checks = [] } = step._zod?.def ?? step
  // In other libraries, `pipe` is a method.
  return (Array.isArray(pipe) ? pipe : [wrapped, innerType, first, out, ...checks]).filter((each) => each !== undefined)
}
