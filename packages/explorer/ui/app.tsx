import type { ChannelView } from '@heddle/rest'
import { Button, Center, Paper, PasswordInput, Stack, Text, Title } from '@mantine/core'
import { Redirect, Route, Switch } from 'wouter'
import { ApiError, credential, setCredential, useApi, useSession } from './api.ts'
import { Empty, Loaded, Page } from './components/page.tsx'
import { BlockPage, BlocksPage, TransactionsPage } from './pages/blocks.tsx'
import { CallPage } from './pages/call.tsx'
import { ChaincodePage, ChaincodesPage } from './pages/chaincodes.tsx'
import { ConflictsPage } from './pages/conflicts.tsx'
import { KeyPage } from './pages/key.tsx'
import { OverviewPage } from './pages/overview.tsx'
import { SearchPage } from './pages/search.tsx'
import { StatePage } from './pages/state.tsx'
import { TablesPage } from './pages/tables.tsx'
import { TransactionPage } from './pages/transaction.tsx'
import { Shell } from './shell.tsx'

/** The pages of a channel, by their path within it. */
const PAGES = [
  ['', OverviewPage],
  ['/blocks', BlocksPage],
  ['/blocks/:block', BlockPage],
  ['/blocks/:block/transactions/:index', TransactionPage],
  ['/transactions', TransactionsPage],
  ['/transactions/:id', TransactionPage],
  ['/conflicts', ConflictsPage],
  ['/chaincodes', ChaincodesPage],
  ['/chaincodes/:chaincode', ChaincodePage],
  ['/tables', TablesPage],
  ['/chaincodes/:chaincode/tables', TablesPage],
  ['/state', StatePage],
  ['/chaincodes/:chaincode/state', StatePage],
  ['/chaincodes/:chaincode/state/value', KeyPage],
  ['/call', CallPage],
  ['/search', SearchPage],
] as const

export function App() {
  const session = useSession()
  if (session.error instanceof ApiError && session.error.problem.status === 401)
    return session.error.message.startsWith('the network has no user') ? <UnknownUser /> : <SignIn />
  return (
    <Loaded query={session}>
      {() => (
        <Switch>
          <Route path="/channels/:channel/*?">
            <Shell>
              <Switch>
                {PAGES.map(([path, component]) => (
                  <Route key={path} path={`/channels/:channel${path}`} component={component} />
                ))}
                <Page title="Not found">
                  <Empty>There is no page at this address.</Empty>
                </Page>
              </Switch>
            </Shell>
          </Route>
          <FirstChannel />
        </Switch>
      )}
    </Loaded>
  )
}

function FirstChannel() {
  return (
    <Loaded query={useApi<ChannelView[]>('/channels', { every: 2_000 })}>
      {([first]) =>
        first === undefined ? (
          <Empty>This peer has no channel that you may read.</Empty>
        ) : (
          <Redirect to={`/channels/${first.name}`} replace />
        )
      }
    </Loaded>
  )
}

/** A link, or an earlier development network, may have chosen a user that does not exist. */
function UnknownUser() {
  return (
    <Center component="main" mih="100vh" p="md">
      <Stack align="center">
        <Title order={1} size="h3" style={{ overflowWrap: 'anywhere' }}>
          The network has no user {decodeURI(credential('user') ?? '')}
        </Title>
        <Button onClick={() => setCredential('user', null)}>Continue as the administrator</Button>
      </Stack>
    </Center>
  )
}

function SignIn() {
  const signIn = (form: FormData) => {
    setCredential('token', encodeURI(String(form.get('token')).trim()) || null)
  }
  return (
    <Center component="main" mih="100vh" p="md">
      <Paper component="form" action={signIn} withBorder p="xl" w={420}>
        <Stack>
          <Title order={1} size="h3">
            Heddle explorer
          </Title>
          <Text c="dimmed" size="sm">
            Enter a token from the operator of this peer. It is kept until you close the tab.
          </Text>
          <PasswordInput
            name="token"
            label="Token"
            error={credential('token') !== null && 'The token is unknown.'}
            data-autofocus
          />
          <Button type="submit">Sign in</Button>
        </Stack>
      </Paper>
    </Center>
  )
}
