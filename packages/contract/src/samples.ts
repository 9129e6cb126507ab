// JSON Schema does not show that a field is trimmed or lowercased. A deployment sees such a change in what becomes of some sample values.

import { fieldOutput, fieldsOf, lookupFields } from './keys.ts'
import type { TableDefinition } from './table.ts'

const SAMPLES = ['Ab', ' Ab ', '0xAb', 'Ab@example.com', 'e\u0301', 'Abcdefab-0000-4000-8000-000000000000']

/** A schema or a step of Zod (`_zod`) or Valibot (the rest). No transaction depends on these internals. */
interface Step {
  readonly _zod?: {
    readonly def: Partial<Record<'innerType' | 'in' | 'out', Step> & Record<'tx' | 'transform', (value: unknown) => unknown>> & {
      readonly checks?: readonly Step[]
    }
  }
  readonly kind?: string
  readonly wrapped?: Step
  readonly pipe?: readonly Step[]
  '~run'?(dataset: object, config: object): { readonly value: unknown }
}

/** Returns what becomes of each sample, by field: for those by which records are looked up, and for all whose hash may be compared. */
export function samplesOf(table: TableDefinition): object {
  const branches = fieldsOf(table.value)
  const fields = table.collection === undefined ? lookupFields(table) : [...table.key, ...branches.flatMap(Object.keys)]
  const storedFor = (field: string, sample: string): string | null => {
    const schema = branches.find((each) => Object.hasOwn(each, field))?.[field]
    try {
      const stored = fieldOutput(table, field, sample) ?? (schema && rewritten(schema as Step, sample))
      return typeof stored === 'string' ? stored : null
    } catch {
      return null
    }
  }
  return Object.fromEntries(fields.map((field) => [field, SAMPLES.map((sample) => storedFor(field, sample))]))
}

/** Applies only the steps that change a value, since a field with a length or a pattern may refuse every sample. */
function rewritten(step: Step, value: unknown): unknown {
  if (step.kind === 'transformation') return step['~run']!({ typed: true, value }, {}).value
  const { innerType, in: first, out, checks = [], tx, transform } = step._zod?.def ?? {}
  const inner = step._zod === undefined ? (step.pipe ?? [step.wrapped]) : [innerType, first, out, ...checks]
  return (tx ?? transform)?.(value) ?? inner.reduce((each, next) => (next === undefined ? each : rewritten(next, each)), value)
}
