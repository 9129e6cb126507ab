// Form fields for the JSON Schemas in a contract's metadata. A schema is hostile, so any keyword may have any type.
import { NativeSelect, Textarea, TextInput } from '@mantine/core'
import type { ChangeEvent } from 'react'
import { parsed } from '../api.ts'

/** The most fields in a group, and the most options in a list. */
export const MAX_FIELDS = 100

/** A named value that is sent as JSON. */
export interface Field {
  readonly name: string
  readonly required: boolean
  readonly schema: unknown
}

const membersOf = (value: unknown) => (typeof value === 'object' && value !== null ? value : {}) as Record<string, unknown>

/** Returns the properties of an object, or undefined if the schema lists none or too many. */
export function propertiesOf(schema: unknown): readonly Field[] | undefined {
  const { type, properties, required } = membersOf(schema)
  const entries = Object.entries(membersOf(properties))
  if (type !== 'object' || entries.length === 0 || entries.length > MAX_FIELDS) return undefined
  return entries.map(([name, schema]) => ({ name, schema, required: Array.isArray(required) && required.includes(name) }))
}

/** Returns the name and JSON text of each field of a group, without the optional ones that are empty. */
export function readFields(form: FormData, group: string, fields: readonly Field[]): [string, string][] {
  const texts = form.getAll(group) as string[]
  return fields.flatMap(({ name, required, schema }, index) => {
    const text = texts[index]!
    return text === '' && !required ? [] : [[name, inputOf(schema) === 'string' ? JSON.stringify(text) : text]]
  })
}

/** Returns the kind of input for a schema, or the values to choose from. */
function inputOf(schema: unknown): 'string' | 'number' | 'JSON' | readonly unknown[] {
  const { type, enum: values } = membersOf(schema)
  if (Array.isArray(values) && values.length <= MAX_FIELDS) return values
  if (type === 'boolean') return [true, false]
  return type === 'string' ? type : type === 'number' || type === 'integer' ? 'number' : 'JSON'
}

export function SchemaField({ group, field: { name, required, schema } }: { readonly group: string; readonly field: Field }) {
  const { description } = membersOf(schema)
  const input = inputOf(schema)
  const props = { name: group, label: name, description: typeof description === 'string' && description, required }
  // The empty string is a value too.
  if (input === 'string') return <TextInput {...props} required={false} withAsterisk={required} autoComplete="off" />
  if (input === 'number') return <TextInput {...props} placeholder="Number" onChange={check('a number')} autoComplete="off" />
  if (input === 'JSON') return <Textarea {...props} placeholder="JSON" onChange={check('JSON')} rows={2} />
  const labels = new Map(input.map((each) => [JSON.stringify(each), typeof each === 'string' && each]))
  return <NativeSelect {...props} data={['', ...[...labels].map(([value, label]) => ({ value, label: label || value }))]} />
}

function check(expected: 'a number' | 'JSON') {
  return ({ currentTarget: input }: ChangeEvent<HTMLInputElement | HTMLTextAreaElement>) => {
    const value = parsed(input.value)
    const isValid = input.value === '' || (expected === 'JSON' ? value !== undefined : typeof value === 'number')
    input.setCustomValidity(isValid ? '' : `Enter ${expected}.`)
  }
}
