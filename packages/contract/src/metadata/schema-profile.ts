// JSON Schema does not show transformations, fallbacks and custom checks, and a library may write none at all. A profile shows them, so that
// a deployment can compare how two versions read the stored data. It comes from the internals of Zod and Valibot. No transaction depends on it.

import type { StandardSchemaV1 as Schema } from '@standard-schema/spec'
import type { TableDefinition } from '../tables/table.ts'
import type { Versioned } from '../values/versions.ts'
import { attempt, behaviorOf, describeParties, describeUpgrades, fingerprint, plain, settingsOf } from './fingerprint.ts'

/** A JSON Schema, whose `$ref` is the position of another node of the profile. */
interface Node {
  [keyword: string]: unknown
  /** The fingerprints of the steps that change or replace the value, in order. */
  steps?: string[] | undefined
  /** The fingerprints of the checks that no keyword expresses. */
  checks?: string[]
  /** Further schemas that the value passes through, or the keys of a record. */
  stages?: Node[] | undefined
  /** Whether one of the steps is a transformation, for which JSON Schema has no form. */
  transforms?: true
  /** Marks a schema of another library, whose parts are not known. */
  opaque?: true
}

// biome-ignore lint/suspicious/noExplicitAny: each kind of schema has members of its own.
type Internals = Record<string, any>

/** A recursive schema may create new schemas without end. */
const MAX_NODES = 5_000

/** The bounds of a text or a list, by the names of the checks in both libraries. */
const LENGTHS: Readonly<Record<string, readonly ('min' | 'max')[]>> = {
  min_length: ['min'],
  non_empty: ['min'],
  max_length: ['max'],
  length: ['min', 'max'],
  length_equals: ['min', 'max'],
}
/** The bounds of a number. Zod says whether its own are inclusive. */
const LIMITS: Readonly<Record<string, string>> = {
  min_value: 'minimum',
  max_value: 'maximum',
  gt_value: 'exclusiveMinimum',
  lt_value: 'exclusiveMaximum',
  greater_than: 'exclusiveMinimum',
  less_than: 'exclusiveMaximum',
}

/** Describes how a table or an event reads its stored values. The profile is absent if the schema has no end. */
export async function readingOf({ value, upgrades, visibleTo }: Versioned & Pick<TableDefinition, 'visibleTo'>): Promise<object> {
  return {
    profile: await attempt(() => new Profile().of(value)),
    upgrades: await describeUpgrades(upgrades),
    parties: visibleTo && (await describeParties(visibleTo)),
  }
}

class Profile {
  private readonly nodes: Node[] = [{}]
  private readonly positions = new Map<object, number>()

  /** Returns the nodes, of which the first is the whole value. */
  async of(schema: Schema): Promise<Node[]> {
    const root = await this.reference(schema)
    // An absent value is stored as null.
    this.nodes[0] = (await outputOf(schema, undefined)) === undefined ? root : { anyOf: [root, { type: 'null' }] }
    return this.nodes
  }

  private async reference(schema: Internals): Promise<Node> {
    if (!this.positions.has(schema)) {
      const position = this.nodes.push({}) - 1
      if (position > MAX_NODES) throw new RangeError('the schema is too large')
      this.positions.set(schema, position)
      this.nodes[position] = await this.describe(schema)
    }
    return { $ref: `${this.positions.get(schema)}` }
  }

  private async references(schemas: readonly Internals[]): Promise<Node[]> {
    const references: Node[] = []
    for (const schema of schemas) references.push(await this.reference(schema))
    return references
  }

  private describe(schema: Internals): Promise<Node> {
    if (schema._zod !== undefined) return this.describeZod(schema, schema._zod.def)
    if (schema['~standard'].vendor === 'valibot') return this.describeValibot(schema)
    if (schema._def?.typeName === 'ZodObject' && schema._def.catchall._def.typeName === 'ZodNever')
      return this.object(schema, schema.shape, schema._def.unknownKeys === 'passthrough' ? {} : undefined)
    return Promise.resolve({ steps: [fingerprint(schema)], opaque: true })
  }

  private async describeZod(schema: Internals, def: Internals): Promise<Node> {
    const node = await this.zodType(schema, def)
    if (def.coerce) add(node, 'steps', 'coerce')
    // A format such as `z.email()` is its own first check.
    for (const check of [...(def.check ? [def] : []), ...(def.checks ?? []).map((each: Internals) => each._zod.def)]) {
      const { type, checks, coerce, ...settings } = settingsOf(check)
      if (check.tx !== undefined) add(node, 'steps', await stepOf(check.tx))
      else if (check.format === 'safeint') node.type = 'integer'
      else if (!addBound(node, check.check, check.value ?? check.minimum ?? check.maximum ?? check.length, check.inclusive))
        add(node, 'checks', fingerprint(settings))
    }
    return node
  }

  private async zodType(schema: Internals, def: Internals): Promise<Node> {
    switch (def.type) {
      case 'object': {
        const isClosed = def.catchall === undefined || def.catchall._zod.def.type === 'never'
        return this.object(schema, def.shape, isClosed ? undefined : await this.reference(def.catchall))
      }
      case 'record': {
        // With an enumeration as its key, a record must have every one of them.
        const keys = def.partial ? undefined : def.keyType._zod.values
        return { ...(await this.record(def.keyType, def.valueType)), checks: keys && [fingerprint([...keys].sort())] }
      }
      case 'array':
        return { type: 'array', items: await this.reference(def.element) }
      case 'tuple':
        return this.tuple(def.items, def.rest)
      case 'enum':
      case 'literal':
        return constants([...schema._zod.values])
      case 'union':
        return { anyOf: await this.references(def.options) }
      case 'nullable':
        return { anyOf: [await this.reference(def.innerType), { type: 'null' }] }
      case 'catch':
        return { ...(await this.through(def.innerType)), steps: [await stepOf(def.catchValue)] }
      case 'transform':
        return { steps: [await stepOf(def.transform)], transforms: true }
      case 'pipe':
        return { ...(await this.through(def.in, def.out)), steps: def.transform && [await stepOf(def.transform)] }
      case 'intersection':
        return this.through(def.left, def.right)
      case 'lazy':
        return this.through(schema._zod.innerType)
      default:
        // The object around a field says whether it may be absent, and what it then reads as.
        if (/^(optional|nonoptional|default|prefault|readonly)$/.test(def.type)) return this.through(def.innerType)
        return leaf(def.type, def)
    }
  }

  private async describeValibot(schema: Internals): Promise<Node> {
    const flattened = (each: Internals): Internals[] => each.pipe?.flatMap(flattened) ?? [each]
    const [first, ...actions] = flattened(schema)
    const node = await this.valibotType(first!)
    for (const action of actions) {
      const { kind, type, requirement = 1 } = action
      if (kind === 'metadata' || /^(brand|flavor|readonly)$/.test(type)) continue
      if (kind === 'schema') add(node, 'stages', await this.reference(action))
      else if (kind === 'transformation') {
        const run = async (value: unknown) => (await action['~run']({ typed: true, value }, {})).value
        add(node, 'steps', fingerprint([action, await behaviorOf(run)]))
        if (type.endsWith('transform')) node.transforms = true
      } else if (type === 'integer' && node.type === 'number') node.type = 'integer'
      else if (!addBound(node, type, requirement)) add(node, 'checks', fingerprint(action))
    }
    if (schema.fallback !== undefined) add(node, 'steps', await stepOf(schema.fallback))
    return node
  }

  private async valibotType(schema: Internals): Promise<Node> {
    const { type, entries, rest, wrapped } = schema
    if (entries !== undefined)
      return this.object(schema, entries, type === 'loose_object' ? {} : rest && (await this.reference(rest)))
    switch (type) {
      case 'record':
        return this.record(schema.key, schema.value)
      case 'array':
        return { type: 'array', items: await this.reference(schema.item) }
      case 'tuple':
      case 'strict_tuple':
      case 'tuple_with_rest':
        return this.tuple(schema.items, rest)
      case 'literal':
      case 'picklist':
      case 'enum':
        return constants(schema.options ?? [schema.literal])
      case 'union':
      case 'variant':
        return { anyOf: await this.references(schema.options) }
      case 'nullable':
      case 'nullish': {
        const steps = schema.default === undefined ? undefined : [await stepOf(schema.default)]
        return { anyOf: [await this.reference(wrapped), { type: 'null' }], steps }
      }
      case 'non_nullable':
      case 'non_nullish':
        return { ...(await this.through(wrapped)), checks: ['not null'] }
      case 'intersect':
        return this.through(...(schema.options as [Internals]))
      case 'lazy': {
        // The function may choose a schema by the value.
        const inner = schema.getter.length === 0 ? await schema.getter() : undefined
        return inner === undefined ? { steps: [fingerprint(schema.getter)] } : this.through(inner)
      }
      default:
        return wrapped === undefined ? leaf(type, schema) : this.through(wrapped)
    }
  }

  private async through(first: Internals, ...later: Internals[]): Promise<Node> {
    const anyOf = [await this.reference(first)]
    return later.length === 0 ? { anyOf } : { anyOf, stages: await this.references(later) }
  }

  private async record(key: Internals, value: Internals): Promise<Node> {
    return { type: 'object', additionalProperties: await this.reference(value), stages: [await this.reference(key)] }
  }

  private async tuple(items: readonly Internals[], rest: Internals | null | undefined): Promise<Node> {
    return { type: 'array', items: await this.references(items), stages: rest ? [await this.reference(rest)] : undefined }
  }

  /** Libraries have many ways to let a field be absent or to fill it in, so this asks the schemas instead of reading them. */
  private async object(schema: Internals, fields: Internals, additionalProperties: Node | undefined): Promise<Node> {
    const issues: readonly Schema.Issue[] | undefined = await attempt(
      async () => (await schema['~standard'].validate({})).issues ?? [],
    )
    const missed = issues?.map(({ path: [first] = [] }) => (typeof first === 'object' ? first.key : first))
    const [properties, required]: [[string, Node][], string[]] = [[], []]
    for (const [name, field] of Object.entries(fields)) {
      const absent = await outputOf(field, undefined)
      const isRequired = missed === undefined ? absent === undefined : missed.includes(name)
      if (isRequired) required.push(name)
      // Valibot's `exactOptional` has a default although it refuses undefined.
      const declared = field.type === 'exact_optional' ? field.default : absent?.value
      const fallback = isRequired ? undefined : plain(typeof declared === 'function' ? await declared() : declared)
      properties.push([name, { ...(await this.reference(field)), default: fallback }])
    }
    return { type: 'object', properties: Object.fromEntries(properties), required, additionalProperties }
  }
}

function add<Key extends 'steps' | 'checks' | 'stages'>(node: Node, key: Key, item: NonNullable<Node[Key]>[number]): void {
  node[key] = [...(node[key] ?? []), item] as Node[Key]
}

/** Adds a check as a keyword if there is one, so that a wider bound is known to fit. */
function addBound(node: Node, check: string, bound: unknown, isInclusive = false): boolean {
  const unit = node.type === 'string' ? 'Length' : node.type === 'array' ? 'Items' : undefined
  const limit = isInclusive ? LIMITS[check]?.replace('exclusiveM', 'm') : LIMITS[check]
  const isNumeric = /^(number|integer|bigint)$/.test(`${node.type}`)
  const keywords = unit ? LENGTHS[check]?.map((end) => end + unit) : isNumeric && limit ? [limit] : undefined
  const number = Number(bound)
  if (keywords === undefined || !(Math.abs(number) <= Number.MAX_SAFE_INTEGER)) return false
  const tighter = (keyword: string) => (/min/i.test(keyword) ? Math.max : Math.min)
  for (const keyword of keywords) node[keyword] = tighter(keyword)(number, Number(node[keyword] ?? number))
  return true
}

function constants(values: readonly unknown[]): Node {
  const stored = values.filter((each) => each !== undefined)
  return { anyOf: stored.map((each) => (typeof each === 'bigint' ? { type: 'bigint', checks: [`${each}`] } : { const: each })) }
}

function leaf(type: string, settings: Internals): Node {
  if (/^(string|number|boolean|bigint|null)$/.test(type)) return { type }
  if (/^(undefined|void)$/.test(type)) return { type: 'null' }
  if (type === 'never') return { anyOf: [] }
  return /^(any|unknown)$/.test(type) ? {} : { checks: [fingerprint(settingsOf(settings))] }
}

/** Returns the fingerprint of a function that changes a value, or of a value that replaces it. */
async function stepOf(step: unknown): Promise<string> {
  return fingerprint([step, typeof step === 'function' ? await behaviorOf(step as (value: unknown) => unknown) : null])
}

/** Returns undefined if the schema refuses the value. */
async function outputOf(schema: Internals, value: unknown): Promise<{ readonly value: unknown } | undefined> {
  const result = await attempt(() => schema['~standard'].validate(value))
  return result?.issues ? undefined : result
}
