import { malformed } from '@heddle/api/internal/ports/query-errors'
import { partitionPoint } from '../../partition-point.ts'
import { type FieldPath, fieldAt, isPresent, MISSING, parseField } from './field-path.ts'
import { canonicalJson, isObject, type Json } from './json.ts'
import { MAX_SELECTOR_DEPTH } from './limits.ts'
import { compileRegex } from './regex.ts'
import { StepMeter } from './step-meter.ts'

export type Predicate = (value: Json) => boolean

/** The price of compiling one operator or field, and one character of the path that leads to it. */
const COMPILE_STEPS = 120
const PATH_CHAR_STEPS = 16
/** The price of testing a value against one operator. */
const TEST_STEPS = 4
/** The price of listing one name of an object. */
const LIST_NAME_STEPS = 20
/** The price of adding one element of an array to a set. */
const SET_ELEMENT_STEPS = 40

const OPPOSITE: Readonly<Record<string, string>> = {
  $lt: '$gte',
  $gte: '$lt',
  $lte: '$gt',
  $gt: '$lte',
  $eq: '$ne',
  $ne: '$eq',
  $in: '$nin',
  $nin: '$in',
}

/**
 * Compiles a CouchDB (Mango) selector into a predicate on documents.
 *
 * The semantics are those of CouchDB's matcher, which are not plain Boolean logic. Any condition on a missing field is
 * false, except `$exists: false`. Negation is pushed down to the conditions, so `{$not: {size: {$gt: 5}}}` means
 * `{size: {$lte: 5}}` and is also false without a size. Inside `$elemMatch`, `$allMatch` and `$keyMapMatch`, negation
 * is plain logic and is true for missing fields.
 *
 * @param meter is charged for compiling, and by the predicate for each test
 * @throws QueryError QUERY_MALFORMED, QUERY_TOO_EXPENSIVE
 */
export function compileSelector(selector: Json, meter = new StepMeter()): Predicate {
  if (!isObject(selector)) throw malformed('the selector must be an object')
  const names = Object.keys(selector)
  if (names.length === 0) return () => true
  if (names.length === 1 && names[0]!.startsWith('$') && !(names[0]! in COMBINATIONS))
    throw malformed(`${names[0]!.slice(0, 100)} needs a field name before it`)
  return compile(selector, { path: [], pathChars: 0, negated: false, isInner: false, depth: 0, meter })
}

interface Context {
  /** The path from the tested value to the field that the selector applies to. */
  readonly path: FieldPath
  readonly pathChars: number
  /** Whether the selector is inside an odd number of negations. */
  readonly negated: boolean
  /** Whether the tested value is an array element or an object key. */
  readonly isInner: boolean
  readonly depth: number
  readonly meter: StepMeter
}

type Compile = (argument: Json, context: Context) => Predicate

function compile(selector: Json, context: Context): Predicate {
  if (context.depth > MAX_SELECTOR_DEPTH) throw malformed(`the selector is nested more than ${MAX_SELECTOR_DEPTH} deep`)
  const { meter, pathChars } = context
  meter.spend(COMPILE_STEPS + pathChars * PATH_CHAR_STEPS)
  const test = compilePart(selector, context)
  return (value) => {
    meter.spend(TEST_STEPS + pathChars)
    return test(value)
  }
}

function compilePart(selector: Json, context: Context): Predicate {
  const nested = { ...context, depth: context.depth + 1 }
  const names = isObject(selector) ? Object.keys(selector) : []
  const [name] = names
  if (!isObject(selector) || name === undefined) return condition('$eq', selector, nested)
  // Several keys in one object are combined with `$and`.
  if (names.length > 1)
    return COMBINATIONS.$and!(
      names.map((each) => ({ [each]: selector[each]! })),
      nested,
    )
  const argument = selector[name]!
  if (name.startsWith('$')) return COMBINATIONS[name]?.(argument, nested) ?? condition(name, argument, nested)
  context.meter.spend(name.length * PATH_CHAR_STEPS)
  return compile(argument, {
    ...nested,
    path: [...context.path, ...parseField(name)],
    pathChars: context.pathChars + name.length,
  })
}

const all = (tests: readonly Predicate[]): Predicate => {
  const [only] = tests
  return tests.length === 1 ? only! : (value) => tests.every((test) => test(value))
}
/** As in CouchDB, an empty list matches everything. */
const any = (tests: readonly Predicate[]): Predicate =>
  tests.length === 0 ? () => true : (value) => tests.some((test) => test(value))

function parts(name: string, argument: Json, context: Context): readonly Predicate[] {
  if (!Array.isArray(argument)) throw badArgument(name, 'an array of selectors', argument)
  return argument.map((each: Json) => compile(each, context))
}

const opposite = (context: Context): Context => ({ ...context, negated: !context.negated })
const not =
  (test: Predicate): Predicate =>
  (value) =>
    !test(value)

const COMBINATIONS: Readonly<Record<string, Compile>> = {
  $and: (argument, context) => (context.negated ? any : all)(parts('$and', argument, context)),
  $or: (argument, context) => (context.negated ? all : any)(parts('$or', argument, context)),
  $nor(argument, context) {
    if (context.isInner) return all(parts('$nor', argument, context).map(not))
    return (context.negated ? any : all)(parts('$nor', argument, opposite(context)))
  },
  $not(argument, context) {
    if (!isObject(argument)) throw badArgument('$not', 'a selector', argument)
    return context.isInner ? not(compile(argument, context)) : compile(argument, opposite(context))
  },
}

/** Compiles a condition on the field at the end of the path. */
function condition(name: string, argument: Json, context: Context): Predicate {
  const { path, negated } = context
  if (name === '$exists') {
    if (typeof argument !== 'boolean') throw badArgument(name, 'true or false', argument)
    return argument !== negated ? (value) => isPresent(fieldAt(value, path)) : (value) => fieldAt(value, path) === MISSING
  }
  const counterpart = negated ? OPPOSITE[name] : undefined
  const make = CONDITIONS[counterpart ?? name]
  if (make === undefined) throw malformed(`unknown or unsupported operator ${name.slice(0, 100)}`)
  const test = make(argument, context)
  const holds = negated && counterpart === undefined ? not(test) : test
  if (path.length === 0) return holds
  return (value) => {
    const found = fieldAt(value, path)
    return isPresent(found) && holds(found)
  }
}

const ordered =
  (holds: (order: number) => boolean): Compile =>
  (argument, { meter }) =>
  (value) =>
    holds(meter.compare(value, argument))

/** Compiles the selector for an array's elements or an object's keys. */
function inner(name: string, argument: Json, context: Context): Predicate {
  if (!isObject(argument)) throw badArgument(name, 'a selector', argument)
  return compile(argument, { ...context, path: [], pathChars: 0, negated: false, isInner: true })
}

const CONDITIONS: Readonly<Record<string, Compile>> = {
  $lt: ordered((order) => order < 0),
  $lte: ordered((order) => order <= 0),
  $eq: ordered((order) => order === 0),
  $ne: ordered((order) => order !== 0),
  $gte: ordered((order) => order >= 0),
  $gt: ordered((order) => order > 0),
  $in: (argument, { meter }) => isIn('$in', argument, meter),
  $nin(argument, { meter }) {
    return not(isIn('$nin', argument, meter))
  },
  $all(argument, { meter }) {
    if (!Array.isArray(argument)) throw badArgument('$all', 'an array', argument)
    meter.spend(argument.length * SET_ELEMENT_STEPS)
    meter.spendOn(argument)
    const expected = [...new Set(argument.map(canonicalJson))]
    return (value) => {
      if (!Array.isArray(value) || expected.length === 0) return false
      meter.spend(value.length * SET_ELEMENT_STEPS)
      meter.spendOn(value)
      const present = new Set(value.map(canonicalJson))
      return expected.every((each) => present.has(each)) || (argument.length === 1 && expected[0] === canonicalJson(value))
    }
  },
  $elemMatch(argument, context) {
    const test = inner('$elemMatch', argument, context)
    return (value) => Array.isArray(value) && value.some(test)
  },
  $allMatch(argument, context) {
    const test = inner('$allMatch', argument, context)
    return (value) => Array.isArray(value) && value.length > 0 && value.every(test)
  },
  $keyMapMatch(argument, context) {
    const test = inner('$keyMapMatch', argument, context)
    return (value) => {
      const names = isObject(value) ? Object.keys(value) : []
      context.meter.spend(names.length * LIST_NAME_STEPS)
      return names.some(test)
    }
  },
  $type(argument) {
    if (typeof argument !== 'string') throw badArgument('$type', 'the name of a type', argument)
    return (value) => typeOf(value) === argument
  },
  $size(argument) {
    if (!Number.isInteger(argument) || (argument as number) < 0) throw badArgument('$size', 'a length', argument)
    return (value) => Array.isArray(value) && value.length === argument
  },
  $mod(argument) {
    const [divisor, remainder] = Array.isArray(argument) && argument.length === 2 ? (argument as readonly Json[]) : []
    if (!Number.isInteger(divisor) || !Number.isInteger(remainder) || divisor === 0)
      throw badArgument('$mod', 'a divisor and a remainder', argument)
    // Adding zero turns −0 into 0.
    return (value) => Number.isInteger(value) && ((value as number) % (divisor as number)) + 0 === remainder
  },
  $beginsWith(argument, { meter }) {
    if (typeof argument !== 'string') throw badArgument('$beginsWith', 'a string', argument)
    return (value) => {
      meter.spend(argument.length)
      return typeof value === 'string' && value.startsWith(argument)
    }
  },
  $regex(argument, { meter }) {
    if (typeof argument !== 'string') throw badArgument('$regex', 'a regular expression', argument)
    const test = compileRegex(argument, meter)
    return (value) => typeof value === 'string' && test(value)
  },
}

/**
 * An array is in the list if any of its elements is. Both can be long and come from different clients, hence the binary
 * search.
 */
function isIn(name: string, argument: Json, meter: StepMeter): Predicate {
  if (!Array.isArray(argument)) throw badArgument(name, 'an array', argument)
  const list: readonly Json[] = [...argument].sort(meter.compare)
  const contains = (value: Json): boolean => {
    meter.spend(TEST_STEPS)
    const at = partitionPoint(list, (each) => meter.compare(each, value) < 0)
    return at < list.length && meter.compare(list[at]!, value) === 0
  }
  return (value) => (Array.isArray(value) ? value.some(contains) : contains(value))
}

function typeOf(value: Json): string {
  if (value === null) return 'null'
  return Array.isArray(value) ? 'array' : typeof value
}

function badArgument(name: string, expected: string, argument: Json): Error {
  return malformed(`${name} takes ${expected}, not ${JSON.stringify(argument).slice(0, 100)}`)
}
