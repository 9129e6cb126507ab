import type { ChannelView } from '@heddle/rest'
import type { BlockSummary } from '@heddle/sdk/inspect'
import type { ChannelStatus } from '@heddle/sdk/types'
import { SimpleGrid, Skeleton } from '@mantine/core'
import { lazy, Suspense } from 'react'
import type { Activity } from '../../src/activity.ts'
import { LIVE, useApi, usePaths, useSession } from '../api.ts'
import { ChannelFindings } from '../components/channel-findings.tsx'
import type { CountChartProps } from '../components/count-chart.tsx'
import { To } from '../components/fields.tsx'
import { NetworkDiagram } from '../components/network-diagram.tsx'
import { Loaded, Page, Section } from '../components/page.tsx'
import { Note } from '../components/value.tsx'
import { BlockRows } from './blocks.tsx'

const CountChart = lazy(() => import('../components/count-chart.tsx'))

const LISTED_BLOCKS = 6

export function OverviewPage() {
  const { root } = usePaths()
  const isLive = useSession().data!.node !== undefined
  const channel = useApi<ChannelView>(root)
  const { data, isError } = useApi<{ status?: ChannelStatus; activity: Activity[] }>(`${root}/network`, {
    ...LIVE,
    enabled: isLive,
  })
  const network = isError ? undefined : data
  const blocks = useApi<BlockSummary[]>(`${root}/blocks?limit=${isLive ? LISTED_BLOCKS : 100}`)
  // A ledger folder has no commit times, so its charts go by block.
  const points = isLive
    ? (network?.activity ?? []).map(({ time, valid, invalid }) => ({
        label: new Date(time).toLocaleTimeString(),
        all: valid + invalid,
        invalid,
      }))
    : (blocks.data ?? [])
        .toReversed()
        .map(({ number, transactions, invalid }) => ({ label: `${number}`, all: transactions, invalid }))
  const unit = isLive ? 'second' : 'block'
  const span = `in the last ${points.length === 1 ? unit : `${points.length} ${unit}s`}`
  return (
    <Page title="Overview">
      <Section title="Network">
        {network?.status && <ChannelFindings status={network.status} />}
        <Loaded query={channel}>
          {(view) => <NetworkDiagram channel={view} nodes={data?.status?.nodes ?? []} isOutdated={isError} />}
        </Loaded>
      </Section>
      <SimpleGrid cols={{ base: 1, md: 2 }} display={isError ? 'none' : undefined}>
        <Chart
          name={`Transactions per ${unit}`}
          span={span}
          color="indigo.5"
          points={points.map(({ label, all }) => ({ label, count: all }))}
        />
        <Chart
          name={`Invalid transactions per ${unit}`}
          span={span}
          color="red.6"
          points={points.map(({ label, invalid }) => ({ label, count: invalid }))}
        />
      </SimpleGrid>
      <Section title="Latest blocks" aside={<To href={`${root}/blocks`}>All blocks</To>}>
        <Loaded query={blocks}>{(list) => <BlockRows blocks={list.slice(0, LISTED_BLOCKS)} />}</Loaded>
      </Section>
    </Page>
  )
}

function Chart({ span, ...chart }: CountChartProps & { readonly span: string }) {
  const total = chart.points.reduce((sum, { count }) => sum + count, 0)
  return (
    <Section title={chart.name} aside={chart.points.length > 0 && <Note>{`${total.toLocaleString('en')} ${span}`}</Note>}>
      <Suspense fallback={<Skeleton h={170} />}>
        <CountChart {...chart} />
      </Suspense>
    </Section>
  )
}
