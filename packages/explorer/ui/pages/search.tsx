import { Paper, Stack, Text } from '@mantine/core'
import { Redirect, useSearchParams } from 'wouter'
import type { Match, SearchResult } from '../../src/search.ts'
import { useApi, usePaths, useSession, withQuery } from '../api.ts'
import { Data, Key, To } from '../components/fields.tsx'
import { Loaded, Page, Rows } from '../components/page.tsx'
import { Note } from '../components/value.tsx'

export function SearchPage() {
  const { root } = usePaths()
  const { q = '', before } = Object.fromEntries(useSearchParams()[0])
  // A search reads many blocks and keys, so it does not follow each commit.
  const result = useApi<SearchResult>(withQuery(`${root}/search`, { q, before }), { every: 30_000 })
  return (
    <Page title="Search">
      <Loaded query={result}>{(found) => <Results q={q} start={before} result={found} />}</Loaded>
    </Page>
  )
}

interface ResultsProps {
  readonly q: string
  /** The block below which an earlier search is continued. */
  readonly start: string | undefined
  readonly result: SearchResult
}

function Results({ q, start, result: { matches, unfinished, before, gaps } }: ResultsProps) {
  const paths = usePaths()
  const { mayReadState } = useSession().data!
  const pathOf = (match: Match): string =>
    match.kind === 'block'
      ? paths.block(match.number)
      : match.kind === 'key'
        ? paths.key(match)
        : paths.transaction(match.transactionId)
  const isUnfinished = unfinished.length > 0 || before !== undefined
  // A number may also be in a key that was not searched.
  const isOnly =
    matches.length === 1 &&
    (matches[0]!.kind === 'transaction' ||
      (matches[0]!.kind === 'block' && q.length >= 64) ||
      (gaps.length === 0 && (matches[0]!.kind === 'block' || (!isUnfinished && start === undefined))))
  if (isOnly) return <Redirect to={pathOf(matches[0]!)} replace />
  return (
    <Paper withBorder p="md">
      <Stack gap="xs">
        {start !== undefined && <Note>This page has only what was found in the blocks before {start}.</Note>}
        <Rows
          rows={matches}
          empty={
            <>
              No {mayReadState ? 'block, transaction or key' : 'block or transaction'} matches <Data>{q}</Data>
              {isUnfinished && ' so far'}. {mayReadState && 'For a composite key, separate its parts with spaces.'}
            </>
          }
          columns={{
            Kind: (match) => (match.kind === 'key' && match.isDeleted ? 'deleted key' : match.kind),
            Match: (match) =>
              match.kind === 'key' ? (
                <Key of={match} />
              ) : (
                <To href={pathOf(match)}>
                  {match.kind === 'block' ? `Block ${match.number}` : <Data>{match.transactionId}</Data>}
                </To>
              ),
          }}
        />
        {unfinished.map(({ chaincode, collection, parts, prefix, bookmark }, index) => (
          <Text key={index} size="sm">
            <To href={withQuery(`${paths.chaincode(chaincode)}/state`, { collection, parts, prefix, bookmark })}>
              Continue the search in <Data>{[chaincode, collection].filter(Boolean).join(' › ')}</Data>
              {prefix !== undefined ? ', for keys with this start' : parts !== q && ', for the integer key of a table'}
            </To>
          </Text>
        ))}
        {before !== undefined && (
          <Text size="sm">
            <To href={withQuery(`${paths.root}/search`, { q, before })}>
              Continue in the blocks before {before}, for deleted keys and the start of an ID
            </To>
          </Text>
        )}
        {gaps.map((gap) => (
          <Note key={gap}>{gap}</Note>
        ))}
      </Stack>
    </Paper>
  )
}
