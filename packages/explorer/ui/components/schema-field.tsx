// Form fields for values that are sent as JSON. The name of each input is its path, so the values live in the form alone.
import { Button, CloseButton, Fieldset, Group, NativeSelect, Stack, Text, Textarea, TextInput } from '@mantine/core'
import { type ChangeEvent, type ReactNode, useMemo, useState } from 'react'
import { parsed } from '../api.ts'
import type { Field, Shape } from '../schema.ts'

interface Props<Kind = Shape['kind']> {
  readonly path: string
  readonly field: Field & { readonly shape: { readonly kind: Kind } }
  /** The text that a single input starts with. */
  readonly defaultValue?: string
}

/** Returns the JSON text of a field, or undefined if it is left out. It joins texts without parsing them, which would round large numbers. */
export function readField(
  form: Pick<URLSearchParams | FormData, 'get' | 'getAll'>,
  path: string,
  field: Field,
): string | undefined {
  const { shape, required } = field
  const text = String(form.get(path) ?? '')
  const part = (id: unknown, shape: Shape) => readField(form, `${path}.${id}`, { name: '', required: true, shape })
  if (shape.kind === 'constant') return JSON.stringify(shape.value)
  if (shape.kind === 'array') return `[${form.getAll(path).map((id) => part(id, shape.item()))}]`
  if (shape.kind === 'object')
    return `{${readFields(form, path, shape.fields).map(([name, json]) => `${JSON.stringify(name)}:${json}`)}}`
  if (text === '' && !required) return undefined
  if (shape.kind === 'choice') return part(text, shape.options[Number(text)]!.shape())
  if (text === '' && shape.kind !== 'enum' && shape.isNullable) return 'null'
  return shape.kind === 'string' ? JSON.stringify(text) : text
}

/** Returns the name and JSON text of each field that is not left out. */
export function readFields(form: Parameters<typeof readField>[0], path: string, fields: readonly Field[]): [string, string][] {
  return fields.flatMap((field, index) => {
    const json = readField(form, `${path}.${index}`, field)
    return json === undefined ? [] : [[field.name, json]]
  })
}

export function SchemaField({ path, field, defaultValue }: Props) {
  const { shape, required, description } = field
  if (shape.kind === 'constant') return null
  if (shape.kind === 'choice') return <Choice path={path} field={{ ...field, shape }} />
  if (shape.kind === 'array') return <Items path={path} field={{ ...field, shape }} />
  if (shape.kind === 'object')
    return (
      shape.fields.some((each) => each.shape.kind !== 'constant') && (
        <Box field={field}>
          {shape.fields.map((each, index) => (
            <SchemaField key={`${index} ${each.name}`} path={`${path}.${index}`} field={each} />
          ))}
        </Box>
      )
    )
  const props = { name: path, label: labelOf(field), description, required, defaultValue, autoComplete: 'off' }
  if (shape.kind === 'enum') {
    const labels = new Map(shape.values.map((each) => [JSON.stringify(each), typeof each === 'string' && each]))
    return <NativeSelect {...props} data={['', ...[...labels].map(([value, label]) => ({ value, label: label || value }))]} />
  }
  const hint = { string: '', number: 'Number', bigint: 'Integer', JSON: 'JSON' }[shape.kind]
  const text = shape.isNullable
    ? { ...props, required: false, placeholder: `${hint || 'Text'}, or empty for null` }
    : { ...props, placeholder: hint }
  // The empty string is a value too.
  if (shape.kind === 'string') return <TextInput {...text} required={false} withAsterisk={text.required} />
  if (shape.kind === 'number') return <TextInput {...text} onChange={check('a number')} />
  if (shape.kind === 'bigint') return <TextInput {...text} onChange={check('an integer')} />
  return <Textarea {...text} onChange={check('JSON')} rows={2} />
}

const labelOf = ({ name }: Field) => name.slice(0, 256)

function Box({ field, children }: { readonly field: Field; readonly children: ReactNode }) {
  return (
    <Fieldset legend={labelOf(field)} p={{ base: 'xs', sm: 'sm' }} miw={0}>
      <div className="fields">
        {field.description && (
          <Text size="xs" c="dimmed">
            {field.description}
          </Text>
        )}
        {children}
      </div>
    </Fieldset>
  )
}

/** A union, or a group of fields that may be left out or null. */
function Choice({ path, field }: Props<'choice'>) {
  const { shape, required, description } = field
  const [chosen, choose] = useState('')
  const option = useMemo(() => (chosen === '' ? undefined : shape.options[Number(chosen)]?.shape()), [shape, chosen])
  return (
    <>
      <NativeSelect
        name={path}
        label={labelOf(field)}
        description={description}
        required={required}
        data={[
          { value: '', label: required ? '' : 'Leave out' },
          ...shape.options.map(({ label }, index) => ({ value: `${index}`, label })),
        ]}
        onChange={({ currentTarget }) => choose(currentTarget.value)}
      />
      {option && (
        <SchemaField key={chosen} path={`${path}.${chosen}`} field={{ name: field.name, required: true, shape: option }} />
      )}
    </>
  )
}

function Items({ path, field }: Props<'array'>) {
  const [ids, setIds] = useState<readonly number[]>([])
  const hasItems = ids.length > 0
  const item = useMemo(() => (hasItems ? field.shape.item() : undefined), [field.shape, hasItems])
  const label = labelOf(field)
  return (
    <Box field={field}>
      {ids.map((id, index) => (
        <Group key={id} gap={4} align="start" wrap="nowrap">
          <input type="hidden" name={path} value={id} />
          <Stack gap="xs" flex={1} miw={0}>
            <SchemaField path={`${path}.${id}`} field={{ name: `${label} ${index + 1}`, required: true, shape: item! }} />
          </Stack>
          <CloseButton mt={28} aria-label={`Remove ${label} ${index + 1}`} onClick={() => setIds(ids.toSpliced(index, 1))} />
        </Group>
      ))}
      <Button variant="default" size="xs" w="fit-content" onClick={() => setIds([...ids, (ids.at(-1) ?? 0) + 1])}>
        Add an item
      </Button>
    </Box>
  )
}

const IS_VALID = {
  'a number': (text: string) => typeof parsed(text) === 'number',
  'an integer': (text: string) => /^-?(0|[1-9]\d*)$/.test(text.trim()),
  JSON: (text: string) => parsed(text) !== undefined,
}

function check(expected: keyof typeof IS_VALID) {
  return ({ currentTarget: input }: ChangeEvent<HTMLInputElement | HTMLTextAreaElement>) =>
    input.setCustomValidity(input.value === '' || IS_VALID[expected](input.value) ? '' : `Enter ${expected}.`)
}
