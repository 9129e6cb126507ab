import { QueryError } from '@heddle/api/state-db'
import { type FieldCondition, narrowed } from './conditions.ts'
import { type FieldPath, formatField, parseField } from './field-path.ts'
import { isObject, type Json } from './json.ts'
import { MAX_STORE_CONDITION_CHARS } from './limits.ts'
import type { JsonQuery } from './parse-query.ts'
import { StepMeter } from './step-meter.ts'
import { LAST } from './text-key.ts'

/** The most combinations of two lists, such as the values of two `$in`. With more, only the shorter list narrows the search. */
const MAX_COMBINATIONS = 1024
/** The prices of planning one condition, and of encoding one character of a bound that is not ASCII. */
const CONDITION_STEPS = 200
const ENCODING_STEPS = 1000

/** Conditions with at most one for each field. */
type Alternative = readonly FieldCondition[]
const ANYTHING: readonly Alternative[] = [[]]

/**
 * Splits a query into alternatives over the indexed fields, of which each result satisfies at least one. They hold for the entries
 * of an `OrderedIndex`, in which all arrays are equal, and so are all texts that continue with `LAST`.
 */
export function alternativesOf({ selector, conditions }: JsonQuery, indexed: ReadonlySet<string>): readonly Alternative[] {
  // The query's own meter would make it fail on a peer that has an index, and succeed on one that has not.
  const meter = new StepMeter()

  function both(first: Alternative, second: Alternative): Alternative {
    const merged = new Map(first.map((condition) => [condition.field, condition]))
    meter.spend((first.length + second.length) * CONDITION_STEPS)
    for (const added of second) {
      let condition = merged.get(added.field) ?? { field: added.field, path: added.path }
      if (added.lower !== undefined) condition = narrowed(condition, added.excludesLower ? '$gt' : '$gte', added.lower, meter)
      if (added.upper !== undefined) condition = narrowed(condition, added.excludesUpper ? '$lt' : '$lte', added.upper, meter)
      merged.set(added.field, condition)
    }
    return [...merged.values()]
  }

  function all(first: readonly Alternative[], second: readonly Alternative[]): readonly Alternative[] {
    if (first === ANYTHING || second === ANYTHING) return first === ANYTHING ? second : first
    const shorter = first.length <= second.length ? first : second
    if (shorter.length > 1 && first.length * second.length > MAX_COMBINATIONS) return shorter
    return first.flatMap((a) => second.map((b) => both(a, b)))
  }

  function ofOperator(path: FieldPath, operator: string, argument: Json): readonly Alternative[] {
    const field = formatField(path)
    if (!indexed.has(field) || (operator === '$exists' && argument === false)) return ANYTHING
    const bounded = (name: string, bound: Json) => narrowed({ field, path }, name, bound, meter)
    // An array is in the list if any of its elements is.
    if (operator === '$in') return [...(argument as readonly Json[]), []].map((value) => [bounded('$eq', value)])
    const start =
      operator === '$beginsWith' ? (argument as string) : operator === '$regex' ? literalStart(argument as string) : ''
    const prefix = stablePrefix(start)
    return [[prefix === '' ? bounded(operator, argument) : { field, path, lower: prefix, upper: prefix + LAST }]]
  }

  function visit(part: Json, path: FieldPath): readonly Alternative[] {
    const entries = isObject(part) ? Object.entries(part) : []
    if (entries.length === 0) return ofOperator(path, '$eq', part)
    const parts = entries.flatMap(([name, argument]) => {
      if (!name.startsWith('$')) return [visit(argument, [...path, ...parseField(name)])]
      if (name === '$nor' || name === '$not') return []
      if (name !== '$and' && name !== '$or') return [ofOperator(path, name, argument)]
      const inner = (argument as readonly Json[]).map((each) => visit(each, path))
      if (name === '$and') return inner
      return inner.length === 0 || inner.includes(ANYTHING) ? [] : [inner.flat()]
    })
    return parts.reduce(all, ANYTHING)
  }

  try {
    const alternatives = all(visit(selector, []), [conditions.filter(({ field }) => indexed.has(field))])
    for (const { lower, upper } of alternatives.flat()) meter.spend(encodingSteps(lower) + encodingSteps(upper))
    return alternatives
  } catch (error) {
    if (error instanceof QueryError) return [conditions]
    throw error
  }
}

function encodingSteps(bound: Json | undefined): number {
  if (typeof bound !== 'string') return 0
  return bound.length * (/^\p{ASCII}*\uffff?$/u.test(bound) ? 1 : ENCODING_STEPS)
}

/** ASCII, and the letters of scripts that have no contractions apart from и with a breve, which sorts as й. */
const FINAL = /[ -~]|(?![иИ])(?=\p{L})[\p{sc=Latn}\p{sc=Grek}\p{sc=Cyrl}\p{sc=Hani}\p{sc=Hang}\p{sc=Hira}\p{sc=Kana}]/u

/**
 * Shortens a prefix until all texts that start with it sort between it and its continuation with `LAST`. What follows must neither form a
 * contraction with its last character, nor sort before an accent in that character.
 */
export function stablePrefix(text: string): string {
  const characters = [...text.slice(0, MAX_STORE_CONDITION_CHARS)]
  const baseOf = (character: string): string =>
    /\p{M}/u.test(character.normalize('NFD')) ? character.normalize('NFD')[0]! : character
  const last = characters.findLastIndex((each) => FINAL.test(baseOf(each)))
  return last === -1 ? '' : characters.slice(0, last).join('') + baseOf(characters[last]!)
}

/** Returns a text with which all matches of a regular expression start, which may be empty. */
function literalStart(source: string): string {
  if (source.includes('|')) return ''
  const [, literal = '', rest = ''] = /^\^((?:[^\\^$.?*+()[\]{}]|\\[!-/:-@[-^{-~])*)(.*)/s.exec(source) ?? []
  const characters = [...literal.replace(/\\(.)/g, '$1')]
  // Whatever else follows may repeat the last character zero times.
  return (/^(?:$|[$.[]|\\[dsw])/.test(rest) ? characters : characters.slice(0, -1)).join('')
}
