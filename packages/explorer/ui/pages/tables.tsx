import { Button, Group, NativeSelect, Paper, SimpleGrid, Stack } from '@mantine/core'
import { type ReactNode, useMemo, useState } from 'react'
import { useLocation, useSearchParams } from 'wouter'
import type { RowPage, RowQuery, RowView, TableView } from '../../src/tables.ts'
import { ApiError, parsed, useApi, useMetadata, usePaths, useSession, withQuery } from '../api.ts'
import { Data, To } from '../components/fields.tsx'
import { Empty, Loaded, Page, Rows } from '../components/page.tsx'
import { readField, SchemaField } from '../components/schema-field.tsx'
import { Note } from '../components/value.tsx'
import { type Field, SchemaReader } from '../schema.ts'
import { Step } from './blocks.tsx'
import { ChaincodeSelect, type Chosen, InChaincode, useCollections } from './state.tsx'

const MAX_COLUMNS = 30
const VERSION = '$version'

export function TablesPage() {
  const { identity } = useSession().data!
  return (
    <Page title="Tables">
      {identity === undefined ? (
        <Empty>
          Only a running contract can list its tables, and calling it needs an identity. World state shows the same rows.
        </Empty>
      ) : (
        <InChaincode page="tables" component={Tables} />
      )}
    </Page>
  )
}

/** Everything that selects the rows is in the address. */
function Tables({ chaincode, all }: Chosen) {
  const [, navigate] = useLocation()
  const [params] = useSearchParams()
  const path = `${usePaths().chaincode(chaincode)}/tables`
  const metadata = useMetadata(chaincode)
  const { tables = [], schemas } = metadata.data ?? {}
  const [tableName, indexName] = [params.get('table'), params.get('index')]
  const table = tableName === null ? tables[0] : tables.find(({ name }) => name === tableName)
  const index = table?.indexes.find(({ name }) => name === indexName)
  const collection = table?.collection && (params.get('collection') ?? table.collection)
  const collections = useCollections({ chaincode, all })
  const properties = useMemo(() => new SchemaReader(schemas).properties(table?.schema), [schemas, table])
  const fields = useMemo(() => {
    const reader = new SchemaReader(schemas)
    return (index?.fields ?? []).map((name) => filterField(reader.field(name, properties.get(name), true)))
  }, [schemas, properties, index])
  const show = (selection: Record<string, string>) => navigate(withQuery(path, { table: table?.name, ...selection }))
  return (
    <>
      <Paper withBorder p="md">
        <Stack>
          <SimpleGrid cols={{ base: 1, sm: 3 }}>
            <ChaincodeSelect page="tables" chaincode={chaincode} all={all} />
            {tables.length > 0 && (
              <NativeSelect
                label="Table"
                value={table?.name ?? tableName!}
                data={[...new Set([...tables.map(({ name }) => name), table?.name ?? tableName!])]}
                onChange={({ currentTarget }) => show({ table: currentTarget.value })}
              />
            )}
            {collection && (
              <NativeSelect
                label="Private collection"
                value={collection}
                data={[...new Set([table.collection!, ...collections, collection])]}
                onChange={({ currentTarget }) => show({ collection: currentTarget.value })}
              />
            )}
            {table?.indexes[0] && (
              <NativeSelect
                label="Index"
                value={index?.name ?? ''}
                data={[{ value: '', label: 'None: in key order' }, ...table.indexes.map(indexOption)]}
                onChange={({ currentTarget }) => show({ index: currentTarget.value })}
              />
            )}
          </SimpleGrid>
          {index && (
            <Filter key={`${chaincode} ${params}`} fields={fields} apply={(given) => show({ index: index.name, ...given })} />
          )}
        </Stack>
      </Paper>
      <Paper withBorder p="md">
        <Loaded query={metadata}>
          {({ missing }) =>
            missing !== undefined ? (
              <Empty>
                The chaincode did not describe its tables, either because it is not a typed contract or because it fails:{' '}
                <Data length={400}>{missing.replace(/\s+/g, ' ')}</Data>. World state shows its keys.
              </Empty>
            ) : tables.length === 0 ? (
              <Empty>This chaincode declares no tables. World state shows its keys.</Empty>
            ) : table === undefined ? (
              <Empty>
                This chaincode has no table <Data>{tableName!}</Data>.
              </Empty>
            ) : indexName && index === undefined ? (
              <Empty>
                This table has no index <Data>{indexName}</Data>.{' '}
                <To href={withQuery(path, { table: table.name })}>Show its rows in key order</To>.
              </Empty>
            ) : (
              <TableRows
                chaincode={chaincode}
                table={table}
                declared={[...properties.keys()]}
                query={{ table: { name: table.name, version: table.version }, collection, index, ...conditionOf(params, fields) }}
              />
            )
          }
        </Loaded>
      </Paper>
    </>
  )
}

function indexOption({ name, fields, order }: TableView['indexes'][number]) {
  return { value: name, label: `${name}: ${fields.map((each) => (order?.[each] === 'desc' ? `${each} ↓` : each)).join(', ')}` }
}

/** A filter is a single input, which may stay empty. */
function filterField({ name, shape }: Field): Field {
  if (shape.kind === 'enum') return { name, required: false, shape }
  return {
    name,
    required: false,
    shape: { kind: shape.kind === 'string' || shape.kind === 'number' || shape.kind === 'bigint' ? shape.kind : 'JSON' },
  }
}

/** Returns the number of leading fields that have a value. An index serves only those, and a range of the next. */
function countEqual(values: URLSearchParams | FormData, fields: readonly Field[]): number {
  const count = fields.findIndex((_, i) => !values.get(`is${i}`))
  return count < 0 ? fields.length : count
}

function conditionOf(params: URLSearchParams, fields: readonly Field[]): Pick<RowQuery, 'equal' | 'bounds' | 'from'> {
  const count = countEqual(params, fields)
  const read = (name: string, field: Field | undefined) => {
    const json = field && readField(params, name, field)
    const value = parsed(json)
    if (typeof value === 'number') return field!.shape.kind === 'bigint' ? { bigint: json!.trim() } : { number: json!.trim() }
    // An address may have anything in place of a value.
    return (value === undefined || (typeof value === 'object' && value !== null) ? json : value) as RowQuery['equal'][number]
  }
  return {
    equal: fields.slice(0, count).map((field, i) => read(`is${i}`, field)),
    bounds: { gte: read('min', fields[count]), lte: read('max', fields[count]) },
    from: params.get('from') ?? undefined,
  }
}

function Filter({
  fields,
  apply,
}: {
  readonly fields: readonly Field[]
  readonly apply: (given: Record<string, string>) => void
}) {
  const [params] = useSearchParams()
  const [count, setCount] = useState(countEqual(params, fields))
  const next = fields[count]
  const input = (path: string, field: Field, relation: string) => (
    <SchemaField
      key={`${path} ${field.name}`}
      path={path}
      field={{ ...field, name: `${field.name} ${relation}` }}
      defaultValue={(path.startsWith('is') || count === countEqual(params, fields) ? params.get(path) : null) ?? undefined}
    />
  )
  return (
    <form
      action={(form) => apply(Object.fromEntries(form) as Record<string, string>)}
      onChange={({ currentTarget }) => setCount(countEqual(new FormData(currentTarget), fields))}
    >
      <Group align="end" className="filter">
        {fields.slice(0, count + 1).map((field, i) => input(`is${i}`, field, 'is'))}
        {next && next.shape.kind !== 'enum' && [input('min', next, 'at least'), input('max', next, 'at most')]}
        <Button type="submit">Filter</Button>
      </Group>
    </form>
  )
}

interface TableRowsProps {
  readonly chaincode: string
  readonly table: TableView
  /** The fields in the table's schema. */
  readonly declared: readonly string[]
  readonly query: RowQuery
}

function TableRows({ chaincode, table, declared, query }: TableRowsProps) {
  const paths = usePaths()
  const [params] = useSearchParams()
  const { mspId } = useSession().data!
  const { collection, from } = query
  const path = `${paths.chaincode(chaincode)}/tables`
  const page = useApi<RowPage>(`${path}/rows`, { body: query })
  if (collection !== undefined && page.error instanceof ApiError && page.error.problem.status === 403)
    return (
      <Empty>
        This table is private, and {mspId} is not a member of the collection <Data>{collection}</Data>.
      </Empty>
    )
  // The state can be read only forward, so the browser's history keeps the starts of the earlier pages.
  const earlier: readonly string[] = history.state ?? []
  const pageAt = (start: string | undefined) => withQuery(path, { ...Object.fromEntries(params), from: start })
  return (
    <Loaded query={page}>
      {({ rows, next, isIndexIncomplete }) => {
        if (isIndexIncomplete)
          return (
            <Empty>
              This index is not filled yet, so it would miss rows. Call fillIndexes() of a client, or choose no index.
            </Empty>
          )
        const stored = rows.flatMap(({ fields = [] }) => fields.map(([name]) => name))
        const names = [...new Set([...table.key, ...declared, ...stored])].filter(
          (name) => name !== VERSION && name !== '$bigints',
        )
        const hasOtherVersions = rows.some((row) => row.fields && versionOf(row) !== `${table.version}`)
        const cell = (name: string, i: number) => (row: RowView) => {
          const text = textOf(row, name) ?? (i < table.key.length ? row.key.split('\0')[i + 2] : undefined)
          const data = text !== undefined && <Data length={40}>{text || '""'}</Data>
          if (i > 0) return data
          return (
            <>
              <To href={paths.key({ chaincode, collection, key: row.key })}>{data || 'Open'}</To>
              {row.fields === undefined && <Note> (too large, or not a record)</Note>}
            </>
          )
        }
        const columns: [string, (row: RowView) => ReactNode][] = names
          .slice(0, MAX_COLUMNS)
          .map((name, i) => [name.slice(0, 256), cell(name, i)])
        if (hasOtherVersions) columns.splice(1, 0, [VERSION, (row) => row.fields && <Version of={row} current={table.version} />])
        return (
          <Stack gap="sm" className="records">
            {hasOtherVersions && (
              <Note>
                The table is at version {table.version}. Rows of other versions are shown as they are stored. The contract
                upgrades an older row when it reads it, and indexes have the upgraded values.
              </Note>
            )}
            <Rows
              rows={rows}
              columns={Object.fromEntries(columns)}
              empty={query.index ? 'No rows match.' : 'There are no rows.'}
            />
            <Group gap="xs">
              <Step label="First page" href={from && pageAt(undefined)} />
              <Step label="Previous" href={earlier.length > 0 && pageAt(earlier.at(-1))} state={earlier.slice(0, -1)} />
              <Step label="Next" href={next && pageAt(next)} state={[...earlier, from ?? '']} />
              {names.length > MAX_COLUMNS && <Note>Open a row to see its other fields.</Note>}
            </Group>
          </Stack>
        )
      }}
    </Loaded>
  )
}

const textOf = ({ fields }: RowView, name: string) => fields?.find(([each]) => each === name)?.[1]
const versionOf = (row: RowView) => textOf(row, VERSION) ?? '1'

function Version({ of: row, current }: { readonly of: RowView; readonly current: number }) {
  const version = versionOf(row)
  if (version === `${current}`) return <Data>{version}</Data>
  return (
    <span className="status bad">
      {Number(version) < current ? `${Number(version)}, not upgraded` : 'unknown to the contract'}
    </span>
  )
}
