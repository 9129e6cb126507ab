import type { EntryView, HistoryPageView } from '@heddle/rest'
import { Group, Stack } from '@mantine/core'
import { useParams, useSearchParams } from 'wouter'
import { ApiError, useApi, usePaths, withQuery } from '../api.ts'
import { Data, KeyPurpose, KeyText, Time, To, Version } from '../components/fields.tsx'
import { Empty, Facts, Loaded, Page, Section } from '../components/page.tsx'
import { Note, Value, ValueChange } from '../components/value.tsx'
import { Step } from './blocks.tsx'
import { ForAdministrators } from './state.tsx'

const MAX_VALUE_BYTES = 256 * 1024
const PAGE_CHANGES = 10

export function KeyPage() {
  const { key = '', collection, bookmark } = Object.fromEntries(useSearchParams()[0])
  const path = `${usePaths().chaincode(useParams().chaincode!)}/state`
  return (
    <Page title="Key">
      <ForAdministrators>
        <Current path={path} name={key} collection={collection} />
        <Section title="History">
          {collection === undefined ? (
            <History path={path} name={key} bookmark={bookmark} />
          ) : (
            <Empty>Private data has no history.</Empty>
          )}
        </Section>
      </ForAdministrators>
    </Page>
  )
}

function Current({
  path,
  name,
  collection,
}: {
  readonly path: string
  readonly name: string
  readonly collection: string | undefined
}) {
  const entry = useApi<EntryView>(withQuery(`${path}/value`, { key: name, collection, maxBytes: MAX_VALUE_BYTES }))
  const isAbsent = entry.error instanceof ApiError && entry.error.problem.status === 404
  const definition = useApi(usePaths().chaincode(useParams().chaincode!), { enabled: isAbsent })
  const isKnown = !(definition.error instanceof ApiError && definition.error.problem.status === 404)
  const chaincode = (
    <To href={withQuery(path, { collection })}>
      <Data>{[useParams().chaincode, collection].filter(Boolean).join(' › ')}</Data>
    </To>
  )
  return (
    <Section title="Current value">
      <Facts
        facts={{
          Key: (
            <>
              <KeyText text={name} />
              <KeyPurpose text={name} />
            </>
          ),
          Chaincode: chaincode,
        }}
      />
      {isAbsent ? (
        <Empty>{isKnown ? 'The key has no value now.' : 'The channel has no chaincode of this name.'}</Empty>
      ) : (
        <Loaded query={entry}>
          {({ value, version }) => <Facts facts={{ Version: <Version at={version} />, Value: <Value value={value} /> }} />}
        </Loaded>
      )}
    </Section>
  )
}

function History({
  path,
  name,
  bookmark,
}: {
  readonly path: string
  readonly name: string
  readonly bookmark: string | undefined
}) {
  const paths = usePaths()
  const pageAt = (start: string | undefined, limit: number) => withQuery(`${path}/history`, { key: name, bookmark: start, limit })
  const history = useApi<HistoryPageView>(pageAt(bookmark, PAGE_CHANGES))
  const next = history.data?.bookmark
  // The oldest change on this page has changed the first value of the next one.
  const rest = useApi<HistoryPageView>(pageAt(next, 1), { enabled: next !== undefined }).data?.changes
  const older = next === undefined ? [] : rest
  return (
    <Loaded query={history}>
      {({ changes, firstBlock }) => {
        const isOldest = older?.length === 0
        /** Returns null if the key had no value before a change, and undefined if that is not known. */
        const valueBefore = (index: number) => {
          const previous = changes[index + 1] ?? older?.[0]
          return previous === undefined ? (isOldest && firstBlock === undefined ? null : undefined) : (previous.value ?? null)
        }
        return (
          <Stack>
            {changes.length === 0 && <Empty>This peer knows no change of the key.</Empty>}
            {changes.map(({ transactionId, timestamp, value }, index) => {
              const before = valueBefore(index)
              return (
                <div key={transactionId}>
                  <Group justify="space-between" fz="sm" mb={4}>
                    <To href={paths.transaction(transactionId)}>
                      <Data length={16}>{transactionId}</Data>
                    </To>
                    <Time time={timestamp} />
                  </Group>
                  {value === undefined && <Note>The key was deleted.</Note>}
                  {before === undefined ? value && <Value value={value} /> : <ValueChange before={before} after={value} />}
                </div>
              )
            })}
            {isOldest && firstBlock !== undefined && (
              <Note>This peer lacks the blocks before {firstBlock}, so earlier changes may be missing.</Note>
            )}
            <Group gap="xs">
              <Step label="Latest" href={bookmark && withQuery(`${path}/value`, { key: name })} />
              <Step label="Older" href={!isOldest && withQuery(`${path}/value`, { key: name, bookmark: next })} />
            </Group>
          </Stack>
        )
      }}
    </Loaded>
  )
}
