import type { ChannelView, TransactionPageView } from '@heddle/rest'
import type { BlockSummary, BlockView, TransactionSummary } from '@heddle/sdk/inspect'
import { Badge, Button, Group, Pagination, Paper } from '@mantine/core'
import { Link, useParams, useSearchParams } from 'wouter'
import { useApi, usePaths, withQuery } from '../api.ts'
import { bytesText, Data, Identity, Status, Time, To } from '../components/fields.tsx'
import { Facts, Loaded, Page, Rows, Section } from '../components/page.tsx'
import { Note } from '../components/value.tsx'

const PAGE_ROWS = 25
/** The size of the server's pages. */
const PAGE_TRANSACTIONS = 100

export function BlocksPage() {
  const { root } = usePaths()
  const before = useSearchParams()[0].get('before')
  const path = `${root}/blocks`
  const { firstBlock = 0 } = useApi<ChannelView>(root).data ?? {}
  const blocks = useApi<BlockSummary[]>(withQuery(path, { before, limit: PAGE_ROWS }))
  const oldest = blocks.data?.at(-1)?.number ?? 0
  const steps = (
    <Group gap="xs">
      <Step label="Latest" href={before !== null && path} />
      <Step label="Older" href={oldest > firstBlock && withQuery(path, { before: oldest })} />
    </Group>
  )
  return (
    <Page title="Blocks" aside={steps}>
      <Paper withBorder p="md">
        <Loaded query={blocks}>{(list) => <BlockRows blocks={list} />}</Loaded>
        <MissingBlocks />
      </Paper>
    </Page>
  )
}

function MissingBlocks() {
  const { firstBlock = 0 } = useApi<ChannelView>(usePaths().root).data ?? {}
  return firstBlock > 0 && <Note>This peer lacks the blocks before {firstBlock}.</Note>
}

export function BlockRows({ blocks }: { readonly blocks: readonly BlockSummary[] }) {
  const paths = usePaths()
  return (
    <Rows
      rows={blocks}
      empty="There are no blocks here."
      columns={{
        Block: ({ number }) => <To href={paths.block(number)}>Block {number}</To>,
        Hash: ({ hash }) => <Data length={16}>{hash}</Data>,
        Transactions: ({ transactions, invalid, isConfig }) => (
          <Group gap="xs">
            {transactions}
            {invalid > 0 && <span className="status bad">{invalid} invalid</span>}
            {isConfig && (
              <Badge variant="default" tt="none">
                config
              </Badge>
            )}
          </Group>
        ),
        Time: ({ timestamp }) => <Time time={timestamp} />,
      }}
    />
  )
}

export function BlockPage() {
  const paths = usePaths()
  const [query, setQuery] = useSearchParams()
  const page = Math.max(1, Number(query.get('page')) || 1)
  const { height = 0, firstBlock = 0 } = useApi<ChannelView>(paths.root).data ?? {}
  const block = useApi<BlockView>(
    withQuery(paths.block(encodeURIComponent(useParams().block!)), { offset: (page - 1) * PAGE_TRANSACTIONS }),
  )
  const number = block.data?.number
  const steps = number !== undefined && (
    <Group gap="xs">
      <Step label="Previous" href={number > firstBlock && paths.block(number - 1)} />
      <Step label="Next" href={number + 1 < height && paths.block(number + 1)} />
    </Group>
  )
  return (
    <Page title={`Block ${number ?? ''}`} aside={steps}>
      <Loaded query={block}>
        {(view) => (
          <>
            <Section title="Header">
              <Facts
                facts={{
                  Hash: <Data>{view.hash}</Data>,
                  'Previous hash': view.previousHash && <Data>{view.previousHash}</Data>,
                  'Data hash': <Data>{view.dataHash}</Data>,
                  Size: bytesText(view.size),
                  'Signed by':
                    view.signers.length > 0 && view.signers.map((signer, index) => <Identity key={index} identity={signer} />),
                }}
              />
            </Section>
            <Section title={`Transactions (${view.transactions})`}>
              <TransactionRows transactions={view.page} />
              <Pagination
                mt="sm"
                hideWithOnePage
                withControls={false}
                total={Math.ceil(view.transactions / PAGE_TRANSACTIONS)}
                value={page}
                onChange={(chosen) => setQuery({ page: `${chosen}` })}
              />
            </Section>
          </>
        )}
      </Loaded>
    </Page>
  )
}

export function TransactionsPage() {
  const path = `${usePaths().root}/transactions`
  const bookmark = useSearchParams()[0].get('bookmark')
  const page = useApi<TransactionPageView>(withQuery(path, { bookmark, limit: PAGE_ROWS }), { isImmutable: bookmark !== null })
  const next = page.data?.bookmark
  const steps = (
    <Group gap="xs">
      <Step label="Latest" href={bookmark !== null && path} />
      <Step label="Older" href={next && withQuery(path, { bookmark: next })} />
    </Group>
  )
  return (
    <Page title="Transactions" aside={steps}>
      <Paper withBorder p="md">
        <Loaded query={page}>{({ transactions }) => <TransactionRows transactions={transactions} />}</Loaded>
        <MissingBlocks />
      </Paper>
    </Page>
  )
}

function TransactionRows({ transactions }: { readonly transactions: readonly TransactionSummary[] }) {
  const paths = usePaths()
  return (
    <Rows
      rows={transactions}
      empty="There are no transactions on this page."
      columns={{
        Transaction: (each) => (
          <To href={paths.position(each)}>
            <Data length={9}>{each.transactionId || '(no ID)'}</Data>
          </To>
        ),
        Status: ({ status }) => <Status status={status} />,
        Call: (each) => (
          <Data length={60}>{each.chaincode === '' ? each.type || '(undecodable)' : `${each.chaincode} › ${each.function}`}</Data>
        ),
        Creator: ({ creator }) => <Identity identity={creator} />,
        Time: ({ timestamp }) => <Time time={timestamp} />,
      }}
    />
  )
}

/** A link to a neighboring page, or a disabled button if there is none. */
interface StepProps {
  readonly label: string
  readonly href: string | false | undefined
  /** Becomes `history.state` on the next page. */
  readonly state?: unknown
}

export function Step({ label, href, state }: StepProps) {
  return href ? (
    <Button renderRoot={(props) => <Link {...props} href={href} state={state} />} variant="default" size="xs">
      {label}
    </Button>
  ) : (
    <Button disabled variant="default" size="xs">
      {label}
    </Button>
  )
}
