import type { ChannelView } from '@heddle/rest'
import {
  Alert,
  Anchor,
  AppShell,
  Burger,
  Button,
  Container,
  Group,
  Image,
  NativeSelect,
  NavLink,
  SegmentedControl,
  Stack,
  Text,
  TextInput,
  useMantineColorScheme,
} from '@mantine/core'
import { useDisclosure, useHotkeys } from '@mantine/hooks'
import { type ReactNode, useRef } from 'react'
import { Link, useLocation, useParams } from 'wouter'
import { ApiError, credential, setCredential, useApi, usePaths, useSession, withQuery } from './api.ts'
import { UserSelect } from './components/user-select.tsx'
import logo from './logo.svg'
import { usePulse } from './pulse.ts'

/** The frame of every page. */
export function Shell({ children }: { readonly children: ReactNode }) {
  const session = useSession().data!
  const { data: pulse, error } = usePulse()
  const [isOpen, { toggle, close }] = useDisclosure()
  return (
    <AppShell header={{ height: 60 }} navbar={{ width: 230, breakpoint: 'sm', collapsed: { mobile: !isOpen } }} padding="md">
      <AppShell.Header>
        <Group h="100%" px="md" wrap="nowrap">
          <Anchor href="#content" className="skip-link">
            Skip to content
          </Anchor>
          <Burger opened={isOpen} onClick={toggle} hiddenFrom="sm" size="sm" aria-label="Menu" />
          <Group gap="xs" wrap="nowrap" w={{ sm: 198 }} flex="none">
            <Image src={logo} alt="" w={28} h={28} />
            <Text fw={700} visibleFrom="sm">
              Heddle explorer
            </Text>
          </Group>
          <SearchBox />
          <Text size="sm" c="dimmed" ml="auto" visibleFrom="md" flex="none">
            {session.node ?? 'Ledger folder'}
            {pulse && error === null && ` · ${pulse.height.toLocaleString('en')} blocks`}
          </Text>
        </Group>
      </AppShell.Header>
      <AppShell.Navbar p="sm" style={{ overflowY: 'auto' }}>
        <Navigation onNavigate={close} />
      </AppShell.Navbar>
      <AppShell.Main id="content">
        <Container size="lg" p={0}>
          <Stack>
            {error !== null && !(error instanceof ApiError) && (
              <Alert className="bad" color="red" title="Disconnected">
                The server does not respond. The page shows what it had, and continues when the server is back.
              </Alert>
            )}
            {pulse && error instanceof ApiError && (
              <Alert className="bad" color="red" title="The channel is not available">
                The peer may have stopped. The page continues when it is back. ({error.message})
              </Alert>
            )}
            {session.warning !== undefined && (
              <Alert className="bad" color="red" title="The ledger is damaged">
                {session.warning}. Only the blocks before it are shown.
              </Alert>
            )}
            {children}
          </Stack>
        </Container>
      </AppShell.Main>
    </AppShell>
  )
}

function SearchBox() {
  const { root } = usePaths()
  const [, navigate] = useLocation()
  const input = useRef<HTMLInputElement>(null)
  useHotkeys([['/', () => input.current?.focus()]])
  const search = (form: FormData) => navigate(withQuery(`${root}/search`, { q: String(form.get('q')).trim() }))
  return (
    <search style={{ flex: 1, maxWidth: 520 }}>
      <form action={search}>
        <TextInput
          ref={input}
          name="q"
          type="search"
          aria-label="Search"
          placeholder="Block, hash, transaction ID or key"
          required
          rightSection={<kbd>/</kbd>}
        />
      </form>
    </search>
  )
}

function Navigation({ onNavigate }: { readonly onNavigate: () => void }) {
  const { root } = usePaths()
  const { channel } = useParams()
  const [location, navigate] = useLocation()
  const { users, identity } = useSession().data!
  const channels = useApi<ChannelView[]>('/channels', { every: 10_000 }).data ?? []
  const { colorScheme, setColorScheme } = useMantineColorScheme()
  const sections = [
    { label: 'Overview', path: '', pattern: /^$/ },
    { label: 'Blocks', path: '/blocks', pattern: /^\/blocks(\/[^/]*)?$/ },
    { label: 'Transactions', path: '/transactions', pattern: /^(\/blocks\/.*)?\/transactions/ },
    { label: 'Conflicts', path: '/conflicts', pattern: /^\/conflicts/ },
    { label: 'Chaincodes', path: '/chaincodes', pattern: /^\/chaincodes(\/[^/]*)?$/ },
    ...(identity === undefined ? [] : [{ label: 'Tables', path: '/tables', pattern: /^(\/chaincodes\/[^/]*)?\/tables/ }]),
    { label: 'World state', path: '/state', pattern: /^(\/chaincodes\/.*)?\/state/ },
    ...(users.length === 0 ? [] : [{ label: 'Call a contract', path: '/call', pattern: /^\/call/ }]),
  ]
  return (
    <Stack h="100%" gap="sm">
      <NativeSelect
        label="Channel"
        value={channel}
        data={[...new Set([...channels.map(({ name }) => name), channel!])]}
        onChange={({ currentTarget }) => navigate(`/channels/${currentTarget.value}`)}
      />
      <div style={{ flex: 1 }}>
        {sections.map(({ label, path, pattern }) => {
          const isActive = pattern.test(location.slice(root.length))
          return (
            <NavLink
              key={label}
              component={Link}
              href={root + path}
              label={label}
              variant="filled"
              bdrs="md"
              aria-current={isActive ? 'page' : undefined}
              onClick={onNavigate}
            />
          )
        })}
      </div>
      {users.length > 0 ? (
        <UserSelect
          label="View as"
          value={users.find(({ isCaller }) => isCaller)?.id}
          onChange={({ currentTarget }) => setCredential('user', currentTarget.value)}
        />
      ) : (
        <Text size="xs" c="dimmed" style={{ overflowWrap: 'anywhere' }}>
          {identity === undefined ? 'Read-only, without private values' : `${identity.name} of ${identity.mspId}`}
        </Text>
      )}
      {credential('token') !== null && (
        <Button variant="default" size="xs" onClick={() => setCredential('token', null)}>
          Sign out
        </Button>
      )}
      <SegmentedControl
        size="xs"
        aria-label="Color scheme"
        value={colorScheme}
        onChange={(scheme) => setColorScheme(scheme as typeof colorScheme)}
        data={[
          { value: 'light', label: 'Light' },
          { value: 'dark', label: 'Dark' },
          { value: 'auto', label: 'Auto' },
        ]}
      />
    </Stack>
  )
}
