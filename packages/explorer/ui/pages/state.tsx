import type { StatePageView } from '@heddle/rest'
import type { ChaincodeView } from '@heddle/sdk/inspect'
import { Button, Group, NativeSelect, Paper, Stack, Tabs, Textarea, TextInput } from '@mantine/core'
import type { ComponentType, ReactNode } from 'react'
import { Redirect, useLocation, useParams, useSearchParams } from 'wouter'
import { parsed, useApi, usePaths, useSession, withQuery } from '../api.ts'
import { Data, KeyPurpose, KeyText, To, Version } from '../components/fields.tsx'
import { Empty, Loaded, Page, Rows } from '../components/page.tsx'
import { Note, ValuePreview } from '../components/value.tsx'
import { Step } from './blocks.tsx'

const PAGE_ENTRIES = 25
/** They have a state, but no definition. */
const SYSTEM_CHAINCODES = ['_lifecycle', 'lscc']

/** The chaincode in the address, and all those of the channel. */
export interface Chosen {
  readonly chaincode: string
  readonly all: readonly ChaincodeView[]
}

/** The last part of the path of a page that reads a chaincode's state. */
type StateView = 'state' | 'tables'

export function StatePage() {
  return (
    <Page title="World state">
      <InChaincode page="state" component={Browser} />
    </Page>
  )
}

/** Shows a page for the chaincode in the address, or else goes to that of the first chaincode. */
export function InChaincode({
  page,
  component: Content,
}: {
  readonly page: StateView
  readonly component: ComponentType<Chosen>
}) {
  const paths = usePaths()
  const { chaincode } = useParams()
  const chaincodes = useApi<ChaincodeView[]>(`${paths.root}/chaincodes`)
  return (
    <ForAdministrators>
      <Loaded query={chaincodes}>
        {(all) => {
          if (chaincode !== undefined)
            return SYSTEM_CHAINCODES.includes(chaincode) || all.some(({ name }) => name === chaincode) ? (
              <Content chaincode={chaincode} all={all} />
            ) : (
              <Empty>
                This channel has no chaincode <Data>{chaincode}</Data>.
              </Empty>
            )
          if (all[0] === undefined) return <Empty>No chaincode is defined on this channel yet.</Empty>
          return <Redirect to={`${paths.chaincode(all[0].name)}/${page}`} replace />
        }}
      </Loaded>
    </ForAdministrators>
  )
}

export function ChaincodeSelect({ page, chaincode, all }: Chosen & { readonly page: StateView }) {
  const paths = usePaths()
  const [, navigate] = useLocation()
  return (
    <NativeSelect
      label="Chaincode"
      value={chaincode}
      data={[...new Set([...all.map(({ name }) => name), chaincode])]}
      onChange={({ currentTarget }) => navigate(`${paths.chaincode(currentTarget.value)}/${page}`)}
    />
  )
}

export function useCollections({ chaincode, all }: Chosen): readonly string[] {
  const { identity } = useSession().data!
  const named = all.find(({ name }) => name === chaincode)?.collections ?? []
  return identity === undefined ? [] : [...named, `_implicit_org_${identity.mspId}`]
}

export function ForAdministrators({ children }: { readonly children: ReactNode }) {
  const { mayReadState, mspId } = useSession().data!
  return mayReadState ? (
    children
  ) : (
    <Empty>The raw state bypasses the access control of chaincodes, so only administrators of {mspId} can see it.</Empty>
  )
}

/** Everything that selects the entries is in the address. */
function Browser({ chaincode, all }: Chosen) {
  const paths = usePaths()
  const [, navigate] = useLocation()
  const { collection, prefix, parts, query, bookmark } = Object.fromEntries(useSearchParams()[0])
  const path = `${paths.chaincode(chaincode)}/state`
  const show = (selection: Record<string, string | undefined>) => navigate(withQuery(path, { collection, ...selection }))
  const collections = useCollections({ chaincode, all })
  const body = parsed(query) === undefined ? undefined : query
  const paging = { collection, bookmark, limit: PAGE_ENTRIES }
  const page = useApi<StatePageView>(
    query === undefined ? withQuery(path, { ...paging, prefix, parts }) : withQuery(`${path}/query`, paging),
    {
      body,
      enabled: query === undefined || body !== undefined,
      // Without an index, a query scans every value, and so does a search by parts.
      every: (query ?? parts) === undefined ? undefined : 10_000,
    },
  )
  const filter = (form: FormData) => {
    const [kind, text] = [form.get('kind'), String(form.get('text'))]
    if (kind === 'parts') show({ parts: text })
    else show({ prefix: kind === 'composite' ? `\0${text.trim().split(/\s+/).join('\0')}` : text })
  }
  const isComposite = prefix?.startsWith('\0') === true
  return (
    <>
      <Paper withBorder p="md">
        <Stack>
          <Group>
            <ChaincodeSelect page="state" chaincode={chaincode} all={all} />
            <NativeSelect
              label="Collection"
              value={collection ?? ''}
              data={[{ value: '', label: 'Public state' }, ...collections]}
              onChange={({ currentTarget }) => show({ collection: currentTarget.value })}
            />
          </Group>
          <Tabs key={`${prefix} ${parts} ${query}`} defaultValue={query === undefined ? 'keys' : 'query'}>
            <Tabs.List mb="sm">
              <Tabs.Tab value="keys">By key</Tabs.Tab>
              <Tabs.Tab value="query">Rich query</Tabs.Tab>
            </Tabs.List>
            <Tabs.Panel value="keys">
              <form action={filter}>
                <Group align="end">
                  <NativeSelect
                    name="kind"
                    label="Kind"
                    defaultValue={parts ? 'parts' : isComposite ? 'composite' : 'any'}
                    data={[
                      { value: 'any', label: 'Keys that start with' },
                      { value: 'composite', label: 'Composite keys that start with' },
                      { value: 'parts', label: 'Composite keys with the parts' },
                    ]}
                  />
                  <TextInput
                    name="text"
                    label="Text"
                    defaultValue={parts ?? prefix?.replaceAll('\0', ' ').trimStart()}
                    flex="1 1 10rem"
                  />
                  <Button type="submit">Filter</Button>
                </Group>
              </form>
            </Tabs.Panel>
            <Tabs.Panel value="query">
              <form action={(form) => show({ query: String(form.get('query')) })}>
                <Textarea
                  name="query"
                  label="Query in CouchDB's syntax"
                  defaultValue={query ?? '{ "selector": {} }'}
                  error={query !== undefined && body === undefined && 'The query is not valid JSON.'}
                  rows={3}
                  ff="monospace"
                />
                <Button type="submit" mt="sm">
                  Run
                </Button>
              </form>
            </Tabs.Panel>
          </Tabs>
        </Stack>
      </Paper>
      {page.isEnabled && (
        <Paper withBorder p="md">
          <Loaded query={page}>
            {({ entries, bookmark: next, statistics }) => (
              <>
                <Rows
                  rows={entries}
                  empty={
                    next
                      ? 'No key matches so far. The next page continues the search.'
                      : `There are no ${bookmark ? 'more ' : ''}matching keys.`
                  }
                  columns={{
                    Key: ({ key }) => (
                      <>
                        <To href={paths.key({ chaincode, collection, key })}>
                          <KeyText text={key} />
                        </To>
                        <KeyPurpose text={key} />
                      </>
                    ),
                    Value: ({ value }) => <ValuePreview value={value} />,
                    Version: ({ version }) => <Version at={version} />,
                  }}
                />
                <Group gap="xs" mt="sm">
                  <Step label="First page" href={bookmark && withQuery(path, { collection, prefix, parts, query })} />
                  <Step label="Next page" href={next && withQuery(path, { collection, prefix, parts, query, bookmark: next })} />
                  {statistics && (
                    <Note>{`${statistics.examined} values examined, ${statistics.index ? `index ${statistics.index}` : 'no index'}`}</Note>
                  )}
                </Group>
              </>
            )}
          </Loaded>
        </Paper>
      )}
    </>
  )
}
