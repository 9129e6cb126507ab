// Finds the changes of a typed contract that would hide or lose the data of the deployed version. It reads only the two contracts' metadata.

import { isDeepStrictEqual } from 'node:util'
import { systemClock } from '@heddle/api/internal/environment/clock'
import { utf8Bytes } from '@heddle/api/ledger'
import { sha256Hex } from '@heddle/api/model'
import { changedOutputs, type Outputs } from './result-changes.ts'
import {
  type Described,
  defaultsIn,
  fieldNames,
  fieldTypes,
  type JsonSchema,
  type Misfit,
  misfits,
  type Resolve,
} from './schema-fit.ts'

/** A table or an event in the metadata that `@heddle/contract` writes. Release 0.4 gives events no version, and tables no samples. */
interface Stored {
  readonly name: string
  /** Empty if the library cannot write a JSON Schema. */
  readonly schema: JsonSchema
  /** The schema with its transformations and custom checks, as nodes that refer to each other by position. Release 0.5 has none. */
  readonly profile?: readonly JsonSchema[]
  readonly version?: number
  /** For each upgrade, a hash of its code, and of each word that it mentions. Release 0.5 has none. */
  readonly upgrades?: readonly { readonly code: string; readonly words: readonly string[] }[]
  readonly key?: readonly string[]
  readonly collection?: string
  readonly saltField?: string | false
  /** For a table with `visibleTo`, a hash of that function, and the fields that it reads. */
  readonly parties?: { readonly code: string; readonly fields: readonly string[] }
  readonly indexes?: Readonly<Record<string, { readonly fields: readonly string[] }>>
  /** What becomes of some strings in each field by which records are looked up or hashed. */
  readonly samples?: Readonly<Record<string, readonly (string | null)[]>>
  /** For the same fields, a hash of the steps that change their values. */
  readonly steps?: Readonly<Record<string, string>>
}

interface Contract extends Outputs {
  readonly tables: readonly Stored[]
  readonly events: readonly Stored[]
  readonly counters: readonly string[]
  readonly references: readonly string[]
}

type Side = Stored & Contract

/** Real contracts take milliseconds. Hostile metadata could take hours, with work that no simple count bounds. */
const TIME_LIMIT_MS = 3_000
const MAX_LINES = 20
const MAX_LINE_CHARS = 400
/** The collection that the metadata gives a table with `visibleTo`, which has no `matches`. */
const OF_THE_PARTIES = '_implicit_org_*'
const COPY = 'keep the table as it is, and copy its records into a new one'

/**
 * Compares the metadata of two typed contracts, and returns a line with a remedy for each thing that cannot be shown to fit the stored
 * data. Malformed or overly complex metadata shows nothing to fit.
 *
 * @param deployed the JSON of the metadata of the deployed version
 */
export function contractChanges(deployed: string, proposed: string): string[] {
  const losses: string[] = []
  const step = timeLimit()
  try {
    const [before, after] = [parse(deployed), parse(proposed)]
    for (const group of ['tables', 'events'] as const)
      for (const old of before[group]) {
        step()
        const subject = `${group.slice(0, -1)} ${old.name}`
        const next = after[group].find(({ name }) => name === old.name)
        const found = next ? compare({ ...old, ...before }, { ...next, ...after }, step) : ['it is removed; keep declaring it']
        losses.push(...[...new Set(found)].map((line) => `${subject}: ${line}`))
      }
    for (const name of before.counters)
      if (!after.counters.includes(name)) losses.push(`counter ${name}: it is removed; keep declaring it`)
  } catch {
    losses.push('the metadata of one version is malformed or too large to compare; compare the schemas yourself')
  }
  return printable(losses)
}

/** Names the results and errors that a caller with the types of the deployed version could misread. */
export function outputChanges(deployed: string, proposed: string): string[] {
  try {
    return printable(changedOutputs(parse(deployed), parse(proposed), timeLimit()))
  } catch {
    return ['a result that cannot be compared']
  }
}

/** Returns the chaincodes that a contract calls through a reference. Other code has no metadata, and names none. */
export function referencesIn(metadata = ''): readonly unknown[] {
  try {
    return [...parse(metadata).references]
  } catch {
    return []
  }
}

/** Returns a function for each step of a comparison, which throws once the time is over. */
function timeLimit(): () => void {
  const end = systemClock.monotonic() + TIME_LIMIT_MS
  return () => {
    if (systemClock.monotonic() > end) throw new RangeError('the schemas are too large')
  }
}

/** Returns what cannot be shown to fit. */
function compare(old: Side, next: Side, step: () => void): string[] {
  const [from, to] = [old.version ?? 1, next.version ?? 1]
  if (to < from) return [`it has ${to - 1} upgrades instead of ${from - 1}; put the missing ones back`]
  const edited = (old.upgrades ?? []).findIndex(({ code }, i) => code !== (next.upgrades?.[i]?.code ?? code))
  if (edited >= 0) return [`the code of its upgrade ${edited + 1} has changed; put it back, and append another upgrade`]
  const [before, after] = descriptionsOf(old, next)
  const found = before && after ? misfits(before, after, step) : []
  // Profiles are not misled by the formatting of a step's code.
  if (!before?.isProfile) found.push(...otherSteps(old, next))
  const moved = movedRecords(old, next, found)
  if (moved !== undefined) return [`${moved}; ${COPY}`]
  const words = new Set(next.upgrades?.slice(from - 1).flatMap((each) => each.words))
  const otherParties = changedParties(old, next, words)
  if (otherParties !== undefined) return [otherParties]
  // What an upgrade returns is checked when a value is read.
  if (to > from) {
    if (before === undefined || next.upgrades === undefined) return []
    return [...forgottenDefaults(defaultsIn(before, step), found, words), ...strandedMatches(old, before, found, words)]
  }
  const upgrade = old.key
    ? 'append to its upgrades'
    : 'declare it as { value, upgrades } with an object as its value, and append to the upgrades'
  const losses = found.flatMap((each) => {
    const role = roleOf(old, each.field)
    return each.kind === 'added' && role === undefined ? [] : describeMisfit(each, role, upgrade)
  })
  if ((before && after) || losses.length > 0) return losses
  // Release 0.5 wrote an empty schema for one with a transformation, so a change does not show.
  const remedy = `if the schema is the same as before, accept the loss once; otherwise ${upgrade} a function that converts old values`
  return [`one version of its schema is not described; ${remedy}`]
}

/** Returns the descriptions that say the most about both versions. */
function descriptionsOf(old: Side, next: Side): [Described | undefined, Described | undefined] {
  const [schemas, profiles] = [jsonSchemaOf, profileOf].map((describe) => [describe(old), describe(next)] as const)
  // The profile of a schema from another library only tells whether it is the same.
  const isOpaque = schemas![0] && schemas![1] && [old, next].some(({ profile }) => profile?.some(({ opaque }) => opaque))
  return profiles![0] && profiles![1] && !isOpaque ? [...profiles!] : [schemas![0], schemas![1] ?? profiles![1]]
}

function jsonSchemaOf({ schema, resolve }: Side): Described | undefined {
  return Object.keys(schema).length === 0 ? undefined : { schema, resolve }
}

function profileOf({ profile }: Side): Described | undefined {
  return profile && { schema: profile[0]!, resolve: (position) => profile[Number(position)], isProfile: true }
}

function otherSteps(old: Side, next: Side): Misfit[] {
  return Object.entries(old.steps ?? {})
    .filter(([field, hash]) => (next.steps?.[field] ?? hash) !== hash || isNormalizedOtherwise(old, next, field))
    .map(([field]) => ({ field, kind: 'changed' }))
}

/** Says why a lookup would no longer find the stored records, which no upgrade can change. */
function movedRecords(old: Side, next: Side, found: readonly Misfit[]): string | undefined {
  if (!isDeepStrictEqual(old.key, next.key)) return `its key changes from (${old.key!.join(', ')}) to (${next.key!.join(', ')})`
  const placeOf = ({ collection }: Side) => (collection === undefined ? 'the public state' : `collection ${collection}`)
  if (old.collection !== next.collection) return `it moves from ${placeOf(old)} to ${placeOf(next)}`
  for (const field of old.key ?? []) {
    const [was = [], is = []] = descriptionsOf(old, next).map((each) => each && fieldTypes(each, field))
    // A bigint has the key of the equal number.
    const storedAs = (type: string) => (type === 'integer' || type === 'bigint' ? 'number' : type)
    const lost = was.find((type) => is.length > 0 && type !== 'null' && !is.map(storedAs).includes(storedAs(type)))
    if (lost !== undefined) return `its key field ${field} changes from ${lost} to ${is[0]}`
    if (isNormalizedOtherwise(old, next, field) || found.some((each) => each.field === field && each.kind === 'changed'))
      return `the schema changes its key field ${field} in another way than before`
  }
  return undefined
}

/**
 * An upgrade gets a value as it was stored, so a value from before a default lacks that field. If the upgrade uses the field, or the
 * default changes, the upgrade must therefore name the field and its default.
 */
function forgottenDefaults(
  defaults: readonly (readonly [string, unknown])[],
  found: readonly Misfit[],
  words: ReadonlySet<string>,
): string[] {
  const mentions = (value: unknown): boolean => isMentioned(value, words)
  const changes = new Map(
    found.flatMap(({ defaults }) => (defaults?.was === undefined ? [] : [[defaults.name, defaults.is] as const])),
  )
  return defaults.flatMap(([name, value]) => {
    // To name the new default is a choice too.
    const isFilled = mentions(value) || (changes.get(name) !== undefined && mentions(changes.get(name)))
    if (mentions(name) ? isFilled : !changes.has(name)) return []
    return `values from before the default of field ${name} lack it, and the new upgrade gets them so; let it fill in ${JSON.stringify(value)}`
  })
}

/** The copies of a record stay with its first parties, so a record for which `visibleTo` names others can no longer be written or verified. */
function changedParties({ parties: was }: Side, { parties: is }: Side, words: ReadonlySet<string>): string | undefined {
  if (was === undefined) return undefined
  const converted = was.fields.find((field) => isMentioned(field, words))
  if (was.code === is?.code && converted === undefined) return undefined
  const change =
    was.code === is?.code ? `its upgrade may convert field ${converted}, which visibleTo reads` : 'its visibleTo has changed'
  return `${change}, and stored records cannot get other parties; accept the loss once if they keep theirs, or else ${COPY}`
}

/** Outside its collection, `matches` confirms an older record only if the upgrades have done no more than add fields. */
function strandedMatches(old: Side, before: Described, found: readonly Misfit[], words: ReadonlySet<string>): string[] {
  const { collection, saltField = 'salt' } = old
  const fields = fieldNames(before)
  if (collection === undefined || collection === OF_THE_PARTIES || saltField === false || !fields.includes(saltField)) return []
  const converted = found.find(({ kind }) => kind === 'removed')?.field ?? fields.find((field) => isMentioned(field, words))
  if (converted === undefined) return []
  return [
    `its upgrade may convert field ${converted}, so matches() could not confirm older records outside the collection; ` +
      'only add fields, or accept the loss once the contract checks such records with disclose() and verify()',
  ]
}

/** @param words the hashes of the words in some upgrades */
function isMentioned(value: unknown, words: ReadonlySet<string>): boolean {
  return (JSON.stringify(value).match(/[\p{L}\p{N}_$]+/gu) ?? []).every((word) =>
    words.has(sha256Hex(utf8Bytes(word)).slice(0, 8)),
  )
}

/** Says whether a field's value is also kept elsewhere: in an index, or in the hash of a private record. */
function roleOf({ indexes = {}, collection }: Side, field: string): 'private' | 'indexed' | undefined {
  if (collection !== undefined) return 'private'
  // An index that the new version drops counts too, because its entries are used again if it returns before the next write.
  return Object.values(indexes).some(({ fields }) => fields.includes(field)) ? 'indexed' : undefined
}

function isNormalizedOtherwise(old: Side, next: Side, field: string): boolean {
  const [was, is] = [old.samples?.[field], next.samples?.[field]]
  return was !== undefined && is !== undefined && was.some((sample, i) => sample !== null && (is[i] ?? sample) !== sample)
}

function describeMisfit({ field, kind, detail, defaults }: Misfit, role: string | undefined, upgrade: string): string {
  const isPlain = /^[A-Za-z_]\w*$/.test(field)
  const example = (code: string, action: string) => `${upgrade}${isPlain ? `: ${code}` : ` a function that ${action}`}`
  const moved = example(`({ ${field}, ...rest }) => ({ ...rest, NEW_NAME: ${field} })`, 'moves it')
  if (kind === 'removed') return `field ${field} is removed; to keep its values, ${moved}; to discard them, leave it out there`
  const subject = field === '' ? 'the whole value' : `${role ? `the ${role} ` : ''}field ${field}`
  if (kind === 'default' || kind === 'added') {
    const problem = `${subject} has another default, so values that lack it would read differently`
    if (defaults?.was === undefined) return `${problem}; ${upgrade}: (old) => old`
    const was = defaults.isBigint ? `${defaults.was}n` : JSON.stringify(defaults.was)
    // The metadata has a bigint within a default as digits, which would be the wrong code.
    if (typeof defaults.was === 'object' && /"-?\d+"/.test(was))
      return `${problem}; ${upgrade} a function that fills in the old default`
    return `${problem}; ${example(`(old) => ({ ${field}: ${was}, ...old })`, `fills in ${was}`)}`
  }
  const checked = `${upgrade} a function that converts old values, or (old) => old if they may stay as they are`
  if (kind === 'changed') return `the schema changes ${subject} in another way than before; ${checked}`
  if (kind === 'unknown') return `${subject} has a new or changed check, which old values may fail; ${checked}`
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
  const {
    'x-tables': tables,
    'x-events': events,
    'x-counters': counters = [],
    'x-errors': errors = [],
    transactions = [],
  } = contract!
  return {
    tables: tables!,
    events: events!,
    counters,
    errors,
    transactions,
    references: contract!['x-references'] ?? [],
    resolve,
  }
}

/** The names come from code that another organization may have written, and end up on a terminal. */
function printable(lines: readonly string[]): string[] {
  const shown = lines.slice(0, MAX_LINES).map((line) => line.slice(0, MAX_LINE_CHARS).replace(/\p{C}/gu, ' '))
  return lines.length > MAX_LINES ? [...shown, `and ${lines.length - MAX_LINES} more`] : shown
}
