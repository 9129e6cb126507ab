import { suggestion } from './nearest.ts'

/** The subset of JSON Schema used to describe a network. */
export interface Schema {
  readonly type?: 'object' | 'array' | 'string' | 'integer' | 'number' | 'boolean'
  readonly description?: string
  readonly default?: unknown
  readonly enum?: readonly unknown[]
  readonly properties?: Readonly<Record<string, Schema>>
  readonly additionalProperties?: Schema | false
  /** Applies to every key of a map. */
  readonly propertyNames?: Schema
  readonly required?: readonly string[]
  readonly items?: Schema
  readonly minItems?: number
  readonly uniqueItems?: boolean
  readonly minimum?: number
  readonly maximum?: number
  readonly minLength?: number
  readonly maxLength?: number
  readonly pattern?: string
  /** What to write instead of a value that does not match the pattern. Omitted from the editor schema. */
  readonly patternAdvice?: string
  /** The first alternative whose `type` matches the value applies. */
  readonly anyOf?: readonly Schema[]
  /** A value that only code can supply, such as a function or a plugin object. Omitted from the editor schema. */
  readonly code?: true
}

/** A problem in a configuration. */
export interface Problem {
  /** Keys and indices from the root. */
  readonly path: readonly (string | number)[]
  readonly message: string
}

/** Formats a path as `channels.main.batch` or `organizations[1].name`. */
export function pathText(path: readonly (string | number)[]): string {
  let text = ''
  for (const part of path) text += typeof part === 'number' ? `[${part}]` : text === '' ? part : `.${part}`
  return text
}

/** Returns every violation of a schema, in order. */
export function checkShape(schema: Schema, value: unknown): Problem[] {
  const problems: Problem[] = []
  visit(schema, value, [], problems)
  return problems
}

function visit(schema: Schema, value: unknown, path: (string | number)[], problems: Problem[]): void {
  const report = (message: string, at = path) => problems.push({ path: [...at], message })
  if (schema.code === true) {
    if (value === null || !['object', 'function'].includes(typeof value))
      report(`must be an object or a function, not ${describeValue(value)}`)
    return
  }
  if (schema.anyOf !== undefined) {
    const match = schema.anyOf.find((option) => fits(option, value))
    // For a string outside the enum, list all alternatives: `storage: ./data` probably means the folder form.
    if (match !== undefined && (match.enum?.includes(value) ?? true)) visit(match, value, path, problems)
    else
      report(
        `must be ${schema.anyOf
          .filter(({ code }) => code !== true)
          .map(describe)
          .join(' or ')}, not ${describeValue(value)}`,
      )
    return
  }
  if (schema.type !== undefined && !hasType(schema.type, value)) {
    // For example `version: 1.0`, which YAML parses as the number 1.
    const isUnquoted = schema.type === 'string' && (typeof value === 'number' || typeof value === 'boolean')
    report(`must be ${describe(schema)}, not ${describeValue(value)}${isUnquoted ? ': put it in quotes' : ''}`)
    return
  }
  if (schema.enum !== undefined && !schema.enum.includes(value)) {
    report(
      typeof value === 'boolean'
        ? `can only be ${describe(schema)}`
        : `is '${String(value)}'${suggestion(String(value), schema.enum.map(String))}`,
    )
    return
  }
  if (typeof value === 'string') checkString(schema, value, report)
  else if (typeof value === 'number') {
    if (schema.minimum !== undefined && value < schema.minimum) report(`must be at least ${schema.minimum}, not ${value}`)
    if (schema.maximum !== undefined && value > schema.maximum) report(`must be at most ${schema.maximum}, not ${value}`)
  } else if (Array.isArray(value)) {
    if (schema.minItems !== undefined && value.length < schema.minItems)
      report(`needs at least ${schema.minItems} element${schema.minItems === 1 ? '' : 's'}`)
    if (schema.uniqueItems === true && new Set(value).size < value.length) report('contains the same element twice')
    if (schema.items !== undefined)
      for (const [index, item] of value.entries()) visit(schema.items, item, [...path, index], problems)
  } else if (typeof value === 'object' && value !== null) checkObject(schema, value as Record<string, unknown>, path, problems)
}

function checkString(schema: Schema, value: string, report: (message: string) => void): void {
  if (schema.minLength !== undefined && value.length < schema.minLength) report('must not be empty')
  if (schema.maxLength !== undefined && value.length > schema.maxLength)
    report(`must have at most ${schema.maxLength} characters`)
  if (schema.pattern !== undefined && !new RegExp(schema.pattern).test(value))
    report(
      `is '${value}', which ${schema.patternAdvice ? `is not allowed; ${schema.patternAdvice}` : `does not match ${schema.pattern}`}`,
    )
}

function checkObject(schema: Schema, value: Record<string, unknown>, path: (string | number)[], problems: Problem[]): void {
  const properties = schema.properties ?? {}
  // Otherwise each member of the contract would be reported as an unknown key.
  if (properties.chaincode?.code === true && typeof value.invoke === 'function') {
    problems.push({ path, message: 'is a contract, where its settings are expected; write { chaincode: yourContract }' })
    return
  }
  for (const name of schema.required ?? [])
    if (value[name] === undefined) problems.push({ path: [...path], message: `lacks '${name}'` })
  for (const [name, item] of Object.entries(value)) {
    const known = Object.hasOwn(properties, name) ? properties[name] : undefined
    if (known === undefined && schema.additionalProperties === false) {
      problems.push({ path: [...path, name], message: `is unknown${suggestion(name, Object.keys(properties))}` })
      continue
    }
    if (schema.propertyNames !== undefined) visit(schema.propertyNames, name, [...path, name], problems)
    const inner = known ?? (schema.additionalProperties === false ? undefined : schema.additionalProperties)
    // An undefined option counts as absent. An empty YAML entry is null, which counts as {} where an object is allowed.
    if (inner !== undefined && item !== undefined)
      visit(inner, item === null && acceptsObject(inner) ? {} : item, [...path, name], problems)
  }
}

function acceptsObject(schema: Schema): boolean {
  return schema.type === 'object' || (schema.anyOf?.some(acceptsObject) ?? false)
}

/** Returns the plugin in a value that is a plugin (it has `create`) or a module whose default export is one. */
export function pluginObject(value: unknown): object | undefined {
  const exported = (value as { readonly default?: unknown } | null | undefined)?.default
  return [value, exported].find((each): each is object => 'create' in Object(each))
}

/** Whether a value has the type of this alternative. */
function fits(schema: Schema, value: unknown): boolean {
  if (schema.code === true) return typeof value === 'function' || pluginObject(value) !== undefined
  if (schema.anyOf !== undefined) return schema.anyOf.some((option) => fits(option, value))
  return schema.type !== undefined && hasType(schema.type, value) && pluginObject(value) === undefined
}

function hasType(type: NonNullable<Schema['type']>, value: unknown): boolean {
  if (type === 'array') return Array.isArray(value)
  if (type === 'object') return typeof value === 'object' && value !== null && !Array.isArray(value)
  if (type === 'integer') return Number.isSafeInteger(value)
  if (type === 'number') return typeof value === 'number' && Number.isFinite(value)
  return typeof value === type
}

function describe(schema: Schema): string {
  if (schema.enum !== undefined)
    return schema.enum.map((each) => (typeof each === 'string' ? `'${each}'` : String(each))).join(' or ')
  if (schema.type === 'object')
    return schema.properties === undefined ? 'a map' : `an object with ${Object.keys(schema.properties).join(', ')}`
  if (schema.type === 'array') return 'a list'
  if (schema.type === 'integer') return 'an integer'
  if (schema.type === 'boolean') return 'true or false'
  return schema.type === undefined ? 'something else' : `a ${schema.type}`
}

function describeValue(value: unknown): string {
  if (value === null) return 'nothing'
  if (Array.isArray(value)) return 'a list'
  if (typeof value === 'number') return `${value}`
  return typeof value === 'object'
    ? 'an object'
    : typeof value === 'string'
      ? `the string '${value.slice(0, 40)}'`
      : `a ${typeof value}`
}
