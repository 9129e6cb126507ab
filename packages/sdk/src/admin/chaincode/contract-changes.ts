// Finds the changes of a typed contract that would hide or lose the data of the deployed version. It reads only the two contracts' metadata.

import { isDeepStrictEqual } from 'node:util'
import { systemClock } from '@heddle/api/internal/environment/clock'
import { fieldSchemas, fieldsWithDefault, type JsonSchema, type Misfit, misfits, type Resolve, typeOf } from './schema-fit.ts'

/** The result of a comparison. Each entry is one line. */
export interface ContractChanges {
  /** What would hide or lose data, each with its remedy. */
  readonly losses: readonly string[]
  /** What could not be compared. */
  readonly unknown: readonly string[]
  /** What is wrong only for records that are older than a default, which the schemas do not show. */
  readonly cautions: readonly string[]
}

/** A table or an event in the metadata that `@heddle/contract` writes. Release 0.4 gives events no version, and tables no samples. */
interface Stored {
  readonly name: string
  readonly schema: JsonSchema
  readonly version?: number
  readonly key: readonly string[]
  readonly collection?: string
  readonly indexes?: Readonly<Record<string, { readonly fields: readonly string[] }>>
  /** What becomes of some strings in each field by which records are looked up or hashed. */
  readonly samples?: Readonly<Record<string, readonly (string | null)[]>>
  /** For the same fields, a hash of the steps that change their values. */
  readonly steps?: Readonly<Record<string, string>>
}

interface Contract {
  readonly tables: readonly Stored[]
  readonly events: readonly Stored[]
  readonly counters: readonly string[]
  readonly resolve: Resolve
}

/** Real contracts take milliseconds. Hostile metadata could take hours, with work that no simple count bounds. */
const TIME_LIMIT_MS = 3_000
const MAX_LINES = 20
const MAX_LINE_CHARS = 400
const COPY = 'keep the table as it is, and copy its records into a new one'

/**
 * Compares the metadata of two typed contracts. Malformed or overly complex metadata counts as unknown.
 *
 * @param deployed the JSON of the metadata of the deployed version
 */
export function contractChanges(deployed: string, proposed: string): ContractChanges {
  const [losses, unknown, cautions]: [string[], string[], string[]] = [[], [], []]
  const end = systemClock.monotonic() + TIME_LIMIT_MS
  const step = (): void => {
    if (systemClock.monotonic() > end) throw new RangeError('the schemas are too large')
  }
  try {
    const [before, after] = [parse(deployed), parse(proposed)]
    for (const group of ['tables', 'events'] as const)
      for (const old of before[group]) {
        step()
        const subject = `${group.slice(0, -1)} ${old.name}`
        const next = after[group].find(({ name }) => name === old.name)
        const found: ReturnType<typeof compare> = next
          ? compare(group, { ...old, ...before }, { ...next, ...after }, step)
          : { losses: ['it is removed; keep declaring it'] }
        losses.push(...found.losses.map((line) => `${subject}: ${line}`))
        cautions.push(...(found.cautions ?? []).map((line) => `${subject}: ${line}`))
        unknown.push(...(found.unknown ?? []).map((field) => (field === '' ? subject : `field ${field} of ${subject}`)))
      }
    for (const name of before.counters)
      if (!after.counters.includes(name)) losses.push(`counter ${name}: it is removed; keep declaring it`)
  } catch {
    unknown.push('the metadata')
  }
  return { losses: printable(losses), unknown: printable(unknown), cautions: printable(cautions) }
}

type Side = Stored & Pick<Contract, 'resolve'>

function compare(
  group: 'tables' | 'events',
  old: Side,
  next: Side,
  step: () => void,
): Pick<ContractChanges, 'losses'> & Partial<ContractChanges> {
  const [from, to] = [old.version ?? 1, next.version ?? 1]
  if (to < from) return { losses: [`it has ${to - 1} upgrades instead of ${from - 1}; put the missing ones back`] }
  const moved = group === 'tables' ? movedRecords(old, next) : undefined
  if (moved !== undefined) return { losses: [`${moved}; ${COPY}`] }
  const defaulted = new Set(fieldsWithDefault(old.schema, old.resolve))
  const caution = (fields: readonly string[], effect: string) =>
    fields.length === 0 ? [] : [`values from before the default of ${fields.join(', ')} lack it, and ${effect}`]
  const hasOtherSteps = (field: string) =>
    old.steps?.[field] !== undefined && old.steps[field] !== (next.steps?.[field] ?? old.steps[field])
  // What an upgrade returns is checked when a value is read.
  if (to > from)
    return {
      losses: [],
      unknown: old.key?.filter(hasOtherSteps),
      cautions: caution([...defaulted], 'the new upgrade gets them without it'),
    }
  const isKnown = [old, next].every(({ schema }) => Object.keys(schema).length > 0)
  const found: Misfit[] = isKnown
    ? misfits(old.schema, next.schema, old.resolve, next.resolve, step)
    : [{ field: '', kind: 'unknown' }]
  const upgrade =
    group === 'tables'
      ? 'append to its upgrades'
      : 'declare it as { value, upgrades } with an object as its value, and append to the upgrades'
  const fieldsOf = (wanted: Misfit['kind']) => found.flatMap(({ kind, field }) => (kind === wanted ? field : []))
  const breaking = found.filter(({ kind }) => kind !== 'unknown' && kind !== 'default')
  return {
    losses: [
      ...breaking.map((each) => describeMisfit(each, upgrade)),
      ...rereadFields(old, next, found).map((change) => `${change}; ${upgrade}: (old) => old`),
    ],
    unknown: [...fieldsOf('unknown'), ...Object.keys(old.steps ?? {}).filter(hasOtherSteps)],
    cautions: caution(
      fieldsOf('default').filter((field) => defaulted.has(field)),
      'would now read differently',
    ),
  }
}

/** Says why a lookup would no longer find the stored records, which no upgrade can change. */
function movedRecords(old: Side, next: Side): string | undefined {
  if (!isDeepStrictEqual(old.key, next.key)) return `its key changes from (${old.key.join(', ')}) to (${next.key.join(', ')})`
  const placeOf = ({ collection }: Side) => (collection === undefined ? 'the public state' : `collection ${collection}`)
  if (old.collection !== next.collection) return `it moves from ${placeOf(old)} to ${placeOf(next)}`
  for (const field of old.key) {
    const [was, is] = [old, next].map(({ schema, resolve }) => fieldSchemas(schema, field, resolve).map(typeOf))
    const isText = (types: (string | undefined)[]) => (types[0] === undefined ? undefined : types[0] === 'string')
    if (isText(was!) === !isText(is!) && isText(is!) !== undefined)
      return `its key field ${field} changes from ${was![0]} to ${is![0]}`
    if (isNormalizedOtherwise(old, next, field)) return `the schema changes its key field ${field} in another way than before`
  }
  return undefined
}

/** Lists the fields that old records would show with another value than the one in an index, or in the hash of a private record. */
function rereadFields(old: Side, next: Side, found: readonly Misfit[]): string[] {
  // An index that the new version drops counts too, because its entries are used again if it returns before the next write.
  const indexed = new Set(Object.values(old.indexes ?? {}).flatMap(({ fields }) => fields))
  const isPrivate = next.collection !== undefined
  const matters = (field: string): boolean => isPrivate || indexed.has(field)
  const subject = (field: string) => `the ${isPrivate ? 'private' : 'indexed'} field ${field}`
  return [
    ...Object.keys(old.samples ?? {})
      .filter((field) => matters(field) && isNormalizedOtherwise(old, next, field))
      .map((field) => `the schema changes ${subject(field)} in another way than before`),
    ...found.flatMap(({ kind, field }) => (kind === 'default' && matters(field) ? `${subject(field)} has another default` : [])),
  ]
}

function isNormalizedOtherwise(old: Side, next: Side, field: string): boolean {
  const [was, is] = [old.samples?.[field], next.samples?.[field]]
  return was !== undefined && is !== undefined && was.some((sample, i) => sample !== null && (is[i] ?? sample) !== sample)
}

function describeMisfit({ field, kind, detail }: Misfit, upgrade: string): string {
  const isPlain = /^[A-Za-z_]\w*$/.test(field)
  const example = (code: string, action: string) => `${upgrade}${isPlain ? `: ${code}` : ` a function that ${action}`}`
  const moved = example(`({ ${field}, ...rest }) => ({ ...rest, NEW_NAME: ${field} })`, 'moves it')
  if (kind === 'removed') return `field ${field} is removed; to keep its values, ${moved}; to discard them, leave it out there`
  const converted = example(`(old) => ({ ...old, ${field}: ... })`, 'gives it a valid value')
  if (kind === 'required') return `field ${field} is required, but old values may lack it; make it optional, or ${converted}`
  return `${field === '' ? 'its type' : `field ${field}`} is narrower (${detail}); ${converted}`
}

function parse(json: string): Contract {
  const document = JSON.parse(json)
  const [contract] = Object.values<Record<string, never>>(document.contracts)
  const resolve: Resolve = (reference) =>
    reference
      .split('/')
      .slice(1)
      .reduce((parent, name) => parent?.[name.replaceAll('~1', '/').replaceAll('~0', '~')], document)
  return { tables: contract!['x-tables']!, events: contract!['x-events']!, counters: contract!['x-counters'] ?? [], resolve }
}

/** The names come from code that another organization may have written, and end up on a terminal. */
function printable(lines: readonly string[]): string[] {
  const shown = lines.slice(0, MAX_LINES).map((line) => line.slice(0, MAX_LINE_CHARS).replace(/\p{C}/gu, ' '))
  return lines.length > MAX_LINES ? [...shown, `and ${lines.length - MAX_LINES} more`] : shown
}
