import { Alert, Anchor, Loader, Paper, Skeleton, Stack, Text, Timeline, Title } from '@mantine/core'
import { useDocumentTitle } from '@mantine/hooks'
import type { UseQueryResult } from '@tanstack/react-query'
import { type ReactNode, useEffect, useRef } from 'react'
import { PHASES, type PhaseResult } from '../src/web/protocol.ts'
import { ApiError, type Attempt } from './api.ts'

export function Heading({ children }: { readonly children: string }) {
  useDocumentTitle(`${children} · Letters of credit`)
  return (
    <Title order={1} size="h2">
      {children}
    </Title>
  )
}

export function Card({ title, children }: { readonly title: string; readonly children: ReactNode }) {
  return (
    <Paper component="section" aria-label={title} withBorder p="md">
      <Title order={2} size="h5" mb="sm">
        {title}
      </Title>
      {children}
    </Paper>
  )
}

/** Shows the data of a query. While the server is unreachable, the last data stays on the page. */
export function Loaded<T>({ query, children }: { readonly query: UseQueryResult<T>; readonly children: (data: T) => ReactNode }) {
  if (query.error instanceof ApiError)
    return (
      <Alert className="bad" color="red" title="This page cannot be shown">
        {query.error.message}
      </Alert>
    )
  return query.data === undefined ? <Skeleton role="status" aria-label="Loading" h={240} /> : children(query.data)
}

const PURPOSES = {
  endorse: 'Peers run the contract and sign the result.',
  order: 'The ordering service puts it into a block.',
  commit: 'Every peer validates it and updates its state.',
}

/** Shows the way of a transaction through its phases. */
export function TransactionProgress({ attempt }: { readonly attempt: Attempt | undefined }) {
  const { results = [], isRunning = false, startedAt } = attempt ?? {}
  const { link, failure } = results.at(-1) ?? {}
  // The form that started the action may disappear, and on a narrow screen this card may be out of view.
  const card = useRef<HTMLDivElement>(null)
  useEffect(() => {
    if (startedAt !== undefined) card.current?.focus()
  }, [startedAt])
  return (
    <div ref={card} tabIndex={-1} aria-live="polite" style={{ outline: 'none' }}>
      <Card title={attempt === undefined ? 'Transaction' : `Transaction: ${attempt.action}`}>
        <Stack gap="sm">
          <Timeline active={results.length - 1} bulletSize={24} lineWidth={2}>
            {PHASES.map((phase, index) => {
              const result = results[index]
              const pending = isRunning && index === results.length ? <Loader size={14} /> : index + 1
              return (
                <Timeline.Item
                  key={phase}
                  title={<span className="capitalized">{phase}</span>}
                  color={result?.failure && (result.failure.isUnknown ? 'gray.7' : 'red.9')}
                  bullet={<small aria-hidden>{result === undefined ? pending : markOf(result)}</small>}
                  mt={index && 'sm'}
                >
                  <Text size="sm" c="dimmed">
                    {result?.summary ?? (failure ? 'No result' : PURPOSES[phase])}
                    {result?.milliseconds !== undefined && ` · ${Math.ceil(result.milliseconds)}\u00a0ms`}
                  </Text>
                </Timeline.Item>
              )
            })}
          </Timeline>
          {failure && (
            <Alert className="bad" color="red" title={failure.code}>
              {failure.explanation}
            </Alert>
          )}
          {link && (
            <Anchor href={link} target="_blank" size="sm">
              Open in the explorer
            </Anchor>
          )}
        </Stack>
      </Card>
    </div>
  )
}

function markOf({ failure }: PhaseResult): string {
  return failure === undefined ? '✓' : failure.isUnknown ? '?' : '✕'
}
