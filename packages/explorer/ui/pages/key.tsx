import type { EntryView, HistoryPageView } from '@heddle/rest'
import { Group, Stack } from '@mantine/core'
import { useParams, useSearchParams } from 'wouter'
import { ApiError, useApi, usePaths, withQuery } from '../api.ts'
import { Data, KeyPurpose, KeyText, Time, To, Version } from '../components/fields.tsx'
import { Empty, Facts, Loaded, Page, Section } from '../components/page.tsx'
import { Value, ValueChange } from '../components/value.tsx'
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
        <Empty>The key has no value now.</Empty>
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
  // One change more than is shown, because it is what the oldest one changed.
  const history = useApi<HistoryPageView>(withQuery(`${path}/history`, { key: name, bookmark, limit: PAGE_CHANGES + 1 }))
  return (
    <Loaded query={history}>
      {({ changes }) => (
        <Stack>
          {changes.length === 0 && <Empty>This peer knows no change of the key.</Empty>}
          {changes.slice(0, PAGE_CHANGES).map(({ transactionId, timestamp, value }, index) => (
            <div key={transactionId}>
              <Group justify="space-between" fz="sm" mb={4}>
                <To href={paths.transaction(transactionId)}>
                  <Data length={16}>{transactionId}</Data>
                </To>
                <Time time={timestamp} />
              </Group>
              <ValueChange before={changes[index + 1]?.value ?? null} after={value} />
            </div>
          ))}
          <Group gap="xs">
            <Step label="Latest" href={bookmark && withQuery(`${path}/value`, { key: name })} />
            <Step
              label="Older"
              href={
                changes[PAGE_CHANGES] &&
                withQuery(`${path}/value`, { key: name, bookmark: changes[PAGE_CHANGES - 1]!.transactionId })
              }
            />
          </Group>
        </Stack>
      )}
    </Loaded>
  )
}
