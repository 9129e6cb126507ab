import type { Timeline, TimelineStep } from '@heddle/sdk/types'
import { Table } from '@mantine/core'
import { useApi, usePaths } from '../api.ts'
import { Empty, Loaded, Section } from './page.tsx'
import { Note } from './value.tsx'

/** Shows where a transaction has spent its time. A ledger folder has no such record. */
export function TimelineSection({ transactionId }: { readonly transactionId: string }) {
  const query = useApi<{ timeline?: Timeline }>(`${usePaths().transaction(transactionId)}/timeline`, { isImmutable: true })
  if (query.data !== undefined && query.data.timeline === undefined) return null
  return (
    <Section title="Timeline">
      <Loaded query={query}>{({ timeline }) => <Waterfall timeline={timeline!} />}</Loaded>
    </Section>
  )
}

/** Shows the steps of a transaction that is in no block, because it was refused or is still on its way. */
export function UncommittedTimeline({ transactionId }: { readonly transactionId: string }) {
  const { timeline } =
    useApi<{ timeline?: Timeline }>(`${usePaths().transaction(transactionId)}/timeline`, { every: 2_000 }).data ?? {}
  if (timeline === undefined || timeline.steps.length === 0) return null
  return (
    <Section title="Timeline" aside={<Note>The transaction is in no block of this peer, but nodes have seen it.</Note>}>
      <Waterfall timeline={timeline} />
    </Section>
  )
}

function Waterfall({ timeline: { steps, missing, silent } }: { readonly timeline: Timeline }) {
  const total = Math.max(...steps.map(({ start, duration }) => start + duration), 0.001)
  return (
    <>
      {steps.length === 0 ? (
        <Empty>The transaction is too old. No node remembers its steps.</Empty>
      ) : (
        <Table.ScrollContainer minWidth={640} type="native" tabIndex={0}>
          <Table className="waterfall" verticalSpacing={2}>
            <Table.Thead>
              <Table.Tr>
                <Table.Th>Node</Table.Th>
                <Table.Th>Step</Table.Th>
                <Table.Th ta="right">Took</Table.Th>
                <Table.Th w="45%">From 0 to {msText(total)}</Table.Th>
              </Table.Tr>
            </Table.Thead>
            <Table.Tbody>
              {steps.map((step, index) => (
                <Row key={index} step={step} total={total} />
              ))}
            </Table.Tbody>
          </Table>
        </Table.ScrollContainer>
      )}
      {steps.length > 0 && missing.length > 0 && (
        <Note>
          Not shown: {missing.join(', ')}. Those steps are forgotten, not reached yet, or hidden from you or from this peer.
        </Note>
      )}
      {silent.length > 0 && <Note>No answer from {silent.join(', ')}, so steps may be missing.</Note>}
    </>
  )
}

function Row({ step, total }: { readonly step: TimelineStep; readonly total: number }) {
  const { node, name, subject, depth, start, duration, isRunning, error } = step
  const outcome = isRunning ? 'was still running' : error
  return (
    <Table.Tr>
      <Table.Td>{node}</Table.Td>
      <Table.Td pl={depth === 0 ? undefined : 'xl'} fw={depth === 0 ? 600 : undefined}>
        {name} {subject} {outcome && <span className="outcome">({outcome})</span>}
      </Table.Td>
      <Table.Td ta="right">{msText(duration)}</Table.Td>
      <Table.Td>
        <div
          className={outcome ? 'bar troubled' : 'bar'}
          role="img"
          aria-label={`starts at ${msText(start)}`}
          style={{ marginLeft: `${(100 * start) / total}%`, width: `${(100 * duration) / total}%` }}
        />
      </Table.Td>
    </Table.Tr>
  )
}

function msText(ms: number): string {
  return `${ms.toLocaleString('en', { minimumFractionDigits: 1, maximumFractionDigits: 1 })} ms`
}
