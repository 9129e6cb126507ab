// Reads the JSON Schemas in a contract's metadata. A schema is hostile: any keyword may have any type, and references may form cycles.

/** The most fields of an object, and the most options in a list. */
export const MAX_FIELDS = 100
/** The most fields that appear at once, and their deepest nesting. What is beyond them is entered as JSON. */
const MAX_FORM_FIELDS = 500
const MAX_DEPTH = 8
/** Longer names and options are cut or refused. */
const MAX_LABEL_CHARS = 256

/** The inputs for a value. The parts that appear only after a click are built then, so a schema may be recursive. */
export type Shape =
  | { readonly kind: 'string' | 'number' | 'bigint' | 'JSON'; readonly isNullable?: boolean }
  | { readonly kind: 'constant'; readonly value: unknown }
  | { readonly kind: 'enum'; readonly values: readonly unknown[] }
  | { readonly kind: 'object'; readonly fields: readonly Field[] }
  | { readonly kind: 'array'; readonly item: () => Shape }
  | { readonly kind: 'choice'; readonly options: readonly { readonly label: string; readonly shape: () => Shape }[] }

/** A named value that is sent as JSON. */
export interface Field {
  readonly name: string
  readonly required: boolean
  readonly description?: string
  readonly shape: Shape
}

type Members = Record<string, unknown>

const membersOf = (value: unknown) => (typeof value === 'object' && value !== null ? value : {}) as Members
const listOf = (value: unknown): readonly unknown[] => (Array.isArray(value) && value.length <= MAX_FIELDS ? value : [])
const isOption = (value: unknown) => value === null || (typeof value !== 'object' && `${value}`.length <= MAX_LABEL_CHARS)
const isGroup = ({ properties, items, anyOf, oneOf }: Members) => (properties ?? items ?? anyOf ?? oneOf) !== undefined

/** Turns the schemas of one form into fields. */
export class SchemaReader {
  private readonly schemas: unknown
  private remaining = MAX_FORM_FIELDS

  /** @param schemas the metadata's `components.schemas` */
  constructor(schemas: unknown) {
    this.schemas = schemas
  }

  field(name: string, schema: unknown, required: boolean, depth = 0): Field {
    const { description } = this.resolve(schema)
    const shape = this.shape(schema, required, depth)
    return { name, required, shape, description: typeof description === 'string' ? description.slice(0, 1000) : undefined }
  }

  /** Returns the properties of an object. For a union of objects, it returns those of all, with the constants of each as an enum. */
  properties(schema: unknown): ReadonlyMap<string, unknown> {
    const own = this.resolve(schema)
    const all = new Map<string, unknown>()
    for (const variant of [own, ...listOf(own.anyOf ?? own.oneOf)])
      for (const [name, property] of Object.entries(membersOf(this.resolve(variant).properties)).slice(0, MAX_FIELDS)) {
        const { const: value } = membersOf(property)
        all.set(name, value === undefined ? property : { enum: [...listOf(membersOf(all.get(name)).enum), value] })
      }
    return all
  }

  private shape(schema: unknown, required: boolean, depth: number): Shape {
    if (depth > MAX_DEPTH || this.remaining <= 0) return { kind: 'JSON' }
    const own = this.resolve(schema)
    // A bigint may be sent as either of two types, and is one input.
    const types = listOf(own.format === 'bigint' ? [] : own.type).map((type) => ({ ...keywordsOf(own), type }))
    const listed = own.enum === undefined ? [...listOf(own.anyOf ?? own.oneOf), ...types] : []
    this.remaining -= listed.length / 10
    const variants = (listed.length > 0 ? listed : [own]).map((each) => this.resolve(each))
    const others = variants.filter(({ type }) => type !== 'null')
    const isNullable = others.length < variants.length
    if (others.length === 1 && required && !isNullable) return this.plainShape(others[0]!, depth)
    if (others.length === 1 && !isGroup(others[0]!)) {
      const shape = this.plainShape(others[0]!, depth)
      const values = shape.kind === 'constant' ? [shape.value] : shape.kind === 'enum' ? shape.values : undefined
      if (values !== undefined) return { kind: 'enum', values: isNullable ? [...values, null] : values }
      // An empty input can stand for null or for a value that is left out, but not for both.
      if (required || !isNullable) return { ...shape, isNullable } as Shape
    }
    const options = variants.map((variant, i) => ({
      label: this.labelOf(variant) ?? (others.length === 1 ? 'Enter a value' : `Option ${i + 1}`),
      shape: () => new SchemaReader(this.schemas).plainShape(variant, 0),
    }))
    return { kind: 'choice', options }
  }

  /** The shape of a value that is neither optional nor nullable. */
  private plainShape(schema: Members, depth: number): Shape {
    const { type = schema.properties && 'object', const: value = type === 'null' ? null : undefined, required, items } = schema
    if (value !== undefined && isOption(value)) return { kind: 'constant', value }
    const values = type === 'boolean' ? [true, false] : listOf(schema.enum)
    this.remaining -= values.length / 10
    if (values.length > 0 && values.every(isOption)) return { kind: 'enum', values }
    if ((schema.anyOf ?? schema.oneOf) !== undefined) return this.shape(schema, true, depth + 1)
    if (schema.format === 'bigint') return { kind: 'bigint' }
    if (type === 'string') return { kind: 'string' }
    if (type === 'number' || type === 'integer') return { kind: 'number' }
    if (type === 'array' && items && !Array.isArray(items))
      return { kind: 'array', item: () => new SchemaReader(this.schemas).shape(items, true, 0) }
    const entries = type === 'object' ? Object.entries(membersOf(schema.properties)) : []
    this.remaining -= Math.min(entries.length, MAX_FIELDS)
    if (entries.length === 0 || entries.length > MAX_FIELDS) return { kind: 'JSON' }
    const isRequired = (name: string) => listOf(required).includes(name)
    return { kind: 'object', fields: entries.map(([name, each]) => this.field(name, each, isRequired(name), depth + 1)) }
  }

  /** Names a variant of a union by its constant, the constant that tells it from other objects, or its type. */
  private labelOf(variant: Members): string | undefined {
    const { const: value, type, properties } = variant
    if (value !== undefined && isOption(value)) return `${value}`
    if (variant.format === 'bigint') return 'integer'
    if (type !== 'object') return typeof type === 'string' && type !== 'array' ? type.slice(0, MAX_LABEL_CHARS) : undefined
    const all = Object.values(membersOf(properties))
    this.remaining -= all.length / 10
    const tag = all.map((each) => membersOf(each).const).find((each) => each !== undefined && isOption(each))
    return tag === undefined ? undefined : `${tag}`
  }

  /** Follows `$ref`, and the `allOf` in which draft 7 wraps a reference that has a description. */
  private resolve(schema: unknown): Members {
    let own = membersOf(schema)
    const { description } = own
    for (let hops = 0; hops < MAX_DEPTH; hops++) {
      const { $ref, allOf } = own
      if (listOf(allOf).length === 1) own = membersOf(listOf(allOf)[0])
      else if (typeof $ref !== 'string') return { ...keywordsOf(own), description: description ?? own.description }
      else {
        // Fabric's API for Go refers to a schema by its bare name.
        const path = $ref.slice(0, 1000).replace('#/components/schemas/', '').split('/')
        own = path.reduce((at, part) => membersOf(at[part.replaceAll('~1', '/').replaceAll('~0', '~')]), membersOf(this.schemas))
      }
    }
    return {}
  }
}

/** Copies only the keywords that are used, because a schema may have any number of others. */
function keywordsOf({ type, format, properties, required, items, anyOf, oneOf, enum: values, const: value }: Members): Members {
  return { type, format, properties, required, items, anyOf, oneOf, enum: values, const: value }
}
