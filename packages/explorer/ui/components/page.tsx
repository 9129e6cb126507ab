// The layout of pages, and their loading, empty and error states.
import { Alert, Group, Paper, Skeleton, Stack, Table, Text, Title } from '@mantine/core'
import { useDocumentTitle } from '@mantine/hooks'
import type { ReactNode } from 'react'
import { ApiError, type Query } from '../api.ts'

interface Titled {
  readonly title: string
  /** Shown opposite the title. */
  readonly aside?: ReactNode
  readonly children: ReactNode
}

export function Page({ title, aside, children }: Titled) {
  useDocumentTitle(`${title} · Heddle explorer`)
  return (
    <Stack>
      <Group justify="space-between">
        <Title order={1} size="h2">
          {title}
        </Title>
        {aside}
      </Group>
      {children}
    </Stack>
  )
}

export function Section({ title, aside, children }: Titled) {
  return (
    <Paper component="section" aria-label={title} withBorder p="md" miw={0}>
      <Group justify="space-between" mb="sm">
        <Title order={2} size="h5">
          {title}
        </Title>
        {aside}
      </Group>
      {children}
    </Paper>
  )
}

/** Shows the data of a query. Data that was loaded before a later error stays on the page. */
export function Loaded<T>({ query, children }: { readonly query: Query<T>; readonly children: (data: T) => ReactNode }) {
  const { data, error } = query
  if (data !== undefined && !(error instanceof ApiError)) return children(data)
  if (error !== null) return <ErrorMessage error={error} />
  return (
    <Stack role="status" aria-label="Loading" gap="xs">
      <Skeleton h={24} w="40%" />
      <Skeleton h={96} />
    </Stack>
  )
}

export function ErrorMessage({ error }: { readonly error: Error }) {
  const isAnswer = error instanceof ApiError
  return (
    <Alert
      className="bad"
      color="red"
      title={isAnswer ? error.problem.title : 'Disconnected'}
      style={{ overflowWrap: 'anywhere' }}
    >
      {isAnswer ? `${error.message} (${error.problem.code})` : 'The server does not respond.'}
    </Alert>
  )
}

export function Empty({ children }: { readonly children: ReactNode }) {
  return (
    <Text c="dimmed" size="sm" ta="center" py="lg">
      {children}
    </Text>
  )
}

/** A list of labeled facts. Those without a value are left out. */
export function Facts({ facts }: { readonly facts: Readonly<Record<string, ReactNode>> }) {
  const given = Object.entries(facts).filter(([, value]) => value !== undefined && value !== '' && value !== false)
  return (
    <Table className="facts" withRowBorders={false} verticalSpacing={4} horizontalSpacing={0} layout="fixed">
      <Table.Tbody>
        {given.map(([label, value]) => (
          <Table.Tr key={label}>
            <Table.Th scope="row" w={{ base: 96, sm: 120 }} c="dimmed" fw={400} style={{ verticalAlign: 'top' }}>
              {label}
            </Table.Th>
            <Table.Td>{value}</Table.Td>
          </Table.Tr>
        ))}
      </Table.Tbody>
    </Table>
  )
}

interface RowsProps<T> {
  readonly rows: readonly T[]
  /** The cell of each column, by heading. */
  readonly columns: Readonly<Record<string, (row: T) => ReactNode>>
  readonly empty: ReactNode
}

export function Rows<T>({ rows, columns, empty }: RowsProps<T>) {
  if (rows.length === 0) return <Empty>{empty}</Empty>
  const cells = Object.entries(columns)
  return (
    <Table.ScrollContainer className="rows" minWidth={cells.length * 115} type="native" tabIndex={0}>
      <Table highlightOnHover>
        <Table.Thead>
          <Table.Tr>
            {cells.map(([heading]) => (
              <Table.Th key={heading}>{heading}</Table.Th>
            ))}
          </Table.Tr>
        </Table.Thead>
        <Table.Tbody>
          {rows.map((row, index) => (
            <Table.Tr key={index}>
              {cells.map(([heading, cell]) => (
                <Table.Td key={heading} data-label={heading}>
                  <div>{cell(row)}</div>
                </Table.Td>
              ))}
            </Table.Tr>
          ))}
        </Table.Tbody>
      </Table>
    </Table.ScrollContainer>
  )
}
