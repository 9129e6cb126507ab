import { Paper, Text } from '@mantine/core'
import { Redirect, useSearchParams } from 'wouter'
import type { Match, SearchResult } from '../../src/search.ts'
import { useApi, usePaths, withQuery } from '../api.ts'
import { Data, Key, To } from '../components/fields.tsx'
import { Loaded, Page, Rows } from '../components/page.tsx'

export function SearchPage() {
  const paths = usePaths()
  const q = useSearchParams()[0].get('q') ?? ''
  const matches = useApi<SearchResult>(withQuery(`${paths.root}/search`, { q }), { every: 10_000 })
  const pathOf = (match: Match): string =>
    match.kind === 'block'
      ? paths.block(match.number)
      : match.kind === 'key'
        ? paths.key(match)
        : paths.transaction(match.transactionId)
  return (
    <Page title="Search">
      <Loaded query={matches}>
        {({ matches: found, unfinished }) =>
          found.length === 1 && (found[0]!.kind !== 'key' || unfinished.length === 0) ? (
            <Redirect to={pathOf(found[0]!)} replace />
          ) : (
            <Paper withBorder p="md">
              <Rows
                rows={found}
                empty={
                  <>
                    No block, transaction or key matches <Data>{q}</Data>
                    {unfinished.length > 0 && ' so far'}. For a composite key, separate its parts with spaces.
                  </>
                }
                columns={{
                  Kind: ({ kind }) => kind,
                  Match: (match) =>
                    match.kind === 'key' ? (
                      <Key of={match} />
                    ) : (
                      <To href={pathOf(match)}>{match.kind === 'block' ? `Block ${match.number}` : match.transactionId}</To>
                    ),
                }}
              />
              {unfinished.map(({ chaincode, collection, parts, bookmark }, index) => (
                <Text key={index} size="sm" mt="xs">
                  <To href={withQuery(`${paths.chaincode(chaincode)}/state`, { collection, parts, bookmark })}>
                    Continue the search in <Data>{[chaincode, collection].filter(Boolean).join(' › ')}</Data>
                    {parts !== q && ', for the integer key of a table'}
                  </To>
                </Text>
              ))}
            </Paper>
          )
        }
      </Loaded>
    </Page>
  )
}
