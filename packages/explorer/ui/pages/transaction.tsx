import type { ConfigChange, TransactionView, WriteView } from '@heddle/sdk/inspect'
import { Alert, Badge, Group, Stack } from '@mantine/core'
import { useParams } from 'wouter'
import { useApi, usePaths } from '../api.ts'
import { FailureSection, Range } from '../components/failure.tsx'
import { bytesText, Data, Identity, Key, Status, Time, To, Version } from '../components/fields.tsx'
import { Empty, Facts, Loaded, Page, Rows, Section } from '../components/page.tsx'
import { Diff, Note, Value, ValueChange } from '../components/value.tsx'
import { TimelineSection, UncommittedTimeline } from '../components/waterfall.tsx'

export function TransactionPage() {
  const paths = usePaths()
  const { id, block, index } = useParams()
  const path = id === undefined ? paths.position({ blockNumber: Number(block), txNumber: Number(index) }) : paths.transaction(id)
  const transaction = useApi<TransactionView>(path, { isImmutable: true })
  return (
    <Page title="Transaction" aside={transaction.data && <Status status={transaction.data.status} />}>
      <Loaded query={transaction}>{(view) => <Transaction view={view} />}</Loaded>
      {id !== undefined && transaction.isError && <UncommittedTimeline transactionId={id} />}
    </Page>
  )
}

function Transaction({ view }: { readonly view: TransactionView }) {
  const paths = usePaths()
  return (
    <>
      {view.failure && <FailureSection failure={view.failure} />}
      {view.decodeError !== undefined && (
        <Alert className="bad" color="red" title="A part of the transaction cannot be decoded">
          <Data length={400}>{view.decodeError}</Data>
        </Alert>
      )}
      <Section title="Summary">
        <Facts
          facts={{
            ID: <Data>{view.transactionId || '(none)'}</Data>,
            Position: (
              <>
                <To href={paths.block(view.blockNumber)}>block {view.blockNumber}</To>, transaction {view.txNumber}
              </>
            ),
            Type: view.type,
            Time: view.timestamp && <Time time={view.timestamp} />,
            Creator: <Identity identity={view.creator} />,
            Endorsers: view.endorsers.length > 0 && view.endorsers.map((each, index) => <Identity key={index} identity={each} />),
            Size: bytesText(view.size),
          }}
        />
      </Section>
      {view.configChanges && <ConfigChanges changes={view.configChanges} />}
      {view.type === 'ENDORSER_TRANSACTION' && <Call view={view} />}
      {view.type === 'ENDORSER_TRANSACTION' && view.transactionId !== '' && (
        <TimelineSection transactionId={view.transactionId} />
      )}
      {view.omitted > 0 && <Note>{view.omitted.toLocaleString('en')} more list items are not shown.</Note>}
    </>
  )
}

function Call({ view }: { readonly view: TransactionView }) {
  const { event, result, reads, ranges, writes } = view
  return (
    <>
      <Section title="Call">
        <Facts
          facts={{
            Chaincode: <Data>{view.chaincode}</Data>,
            Function: <Data>{view.function}</Data>,
            ...Object.fromEntries(
              view.arguments.map((value, index) => [`Argument ${index + 1}`, <Value key={index} value={value} />]),
            ),
            Result: result && <Value value={result} />,
            Event: event && (
              <>
                <Data>{event.name}</Data> <Value value={event.payload} />
              </>
            ),
          }}
        />
      </Section>
      <Section title="Writes" aside={view.failure && writes.length > 0 && <Note>None of them took effect.</Note>}>
        {writes.length === 0 && <Empty>The transaction writes nothing.</Empty>}
        <Stack>
          {writes.map((write, index) => (
            <Write key={index} write={write} />
          ))}
        </Stack>
      </Section>
      <Section title="Reads">
        <Rows
          rows={[...reads, ...ranges]}
          empty="The transaction reads nothing."
          columns={{
            Key: (each) => ('key' in each ? <Key of={each} /> : <Range range={each} />),
            Version: (each) => ('key' in each ? each.version ? <Version at={each.version} /> : 'did not exist' : 'a range'),
          }}
        />
      </Section>
    </>
  )
}

function Write({ write }: { readonly write: WriteView }) {
  const { kind, before, after, valueHash } = write
  const label =
    kind === 'policy' ? 'endorsement policy' : kind !== 'put' ? kind : before === null ? 'create' : before ? 'update' : 'put'
  return (
    <div>
      <Group gap="xs" mb={4} wrap="nowrap">
        <Badge variant="default" tt="none" flex="none">
          {label}
        </Badge>
        {kind === 'event' ? <Data>{`${write.chaincode} › ${write.key}`}</Data> : <Key of={write} />}
      </Group>
      {before !== undefined && (before ?? after) !== undefined ? (
        <ValueChange before={before} after={after} />
      ) : (
        after && <Value value={after} />
      )}
      {kind === 'policy' && after === undefined && <Note>The policy is removed.</Note>}
      {valueHash !== undefined && (
        <Note>
          {after === undefined ? 'The value is private. Its hash is ' : 'The block has only the hash of this private value: '}
          <Data>{valueHash}</Data>
        </Note>
      )}
    </div>
  )
}

function ConfigChanges({ changes }: { readonly changes: readonly ConfigChange[] }) {
  // Certificates read better with their own line breaks.
  const text = (value: unknown) => JSON.stringify(value, undefined, 2)?.replaceAll('\\n', '\n') ?? ''
  return (
    <Section title="Config changes">
      {changes.length === 0 && <Empty>The config is unchanged.</Empty>}
      <Stack>
        {changes.map(({ path, before, after }) => (
          <div key={path}>
            <Data length={400}>{path}</Data>
            <Diff before={text(before)} after={text(after)} folded />
          </div>
        ))}
      </Stack>
    </Section>
  )
}
