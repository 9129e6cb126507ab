// The frame of the pages, and the choice of a role.
import {
  Alert,
  Anchor,
  Button,
  Container,
  Group,
  Image,
  NativeSelect,
  Paper,
  SimpleGrid,
  Stack,
  Text,
  Title,
  useComputedColorScheme,
  useMantineColorScheme,
} from '@mantine/core'
import type { ReactNode } from 'react'
import { Link, Redirect, Route, Switch, useLocation, useRouter, useSearch } from 'wouter'
import { ROLES, type Role } from '../src/web/protocol.ts'
import { useActor, useLiveUpdates } from './api.ts'
import { Heading } from './components.tsx'
import logo from './logo.svg'
import { ApplyPage, LetterPage, LettersPage } from './pages.tsx'

const DUTIES: Readonly<Record<Role, string>> = {
  'importer-bank': 'Takes the importer’s application, issues and amends the letter, checks the documents, and pays.',
  'exporter-bank': 'Endorses every change, presents the exporter’s documents, and receives the payment.',
  carrier: 'Ships the goods and signs the bill of lading. It sees only a hash of the commercial terms.',
}

export function ChooseRole() {
  return (
    <Frame>
      <Stack gap="xs" mt="xl" mb="md" maw={680}>
        <Heading>Choose a role</Heading>
        <Text c="dimmed">
          In a letter of credit, a bank promises to pay an exporter once documents prove that the goods were shipped. Three
          organizations share this ledger, and none can change a letter alone. Open each role in its own window to see them update
          live.
        </Text>
      </Stack>
      <SimpleGrid cols={{ base: 1, sm: 3 }}>
        {(Object.keys(ROLES) as Role[]).map((role) => (
          <Paper key={role} component={Link} href={`/${role}`} withBorder p="lg" className="role">
            <Title order={2} size="h4" c="var(--mantine-color-anchor)">
              {ROLES[role].label} →
            </Title>
            <Text c="dimmed" size="sm" mt="xs">
              {DUTIES[role]}
            </Text>
          </Paper>
        ))}
      </SimpleGrid>
    </Frame>
  )
}

/** The pages of one role. Their paths are relative to the role's. */
export function Workspace({ role }: { readonly role: Role }) {
  const actor = useActor(role)
  const isConnected = useLiveUpdates(role)
  const [path, navigate] = useLocation()
  const search = useSearch()
  const roleSelect = (
    <NativeSelect
      aria-label="Role"
      value={role}
      data={Object.entries(ROLES).map(([value, { label }]) => ({ value, label }))}
      onChange={({ currentTarget }) => navigate(`~/${currentTarget.value}${path}${search && `?${search}`}`)}
    />
  )
  return (
    <Frame roleSelect={roleSelect}>
      {!isConnected && (
        <Alert className="bad" color="red" title="Disconnected">
          The server does not respond. This page updates as soon as it is back.
        </Alert>
      )}
      <Switch>
        <Route path="/">
          <LettersPage role={role} />
        </Route>
        <Route path="/apply">
          <ApplyPage actor={actor} />
        </Route>
        <Route path="/letter">
          <LetterPage actor={actor} />
        </Route>
        <Redirect to="/" replace />
      </Switch>
    </Frame>
  )
}

function Frame({ roleSelect, children }: { readonly roleSelect?: ReactNode; readonly children: ReactNode }) {
  const rolePath = useRouter().base
  const { setColorScheme } = useMantineColorScheme()
  const other = useComputedColorScheme() === 'dark' ? 'light' : 'dark'
  return (
    <>
      <header>
        <Container size="lg">
          <Group h={60} gap="sm" wrap="nowrap">
            <Anchor component={Link} href="~/" aria-label="Letters of credit" c="inherit" fw={700} underline="never" mr="auto">
              <Group gap="xs" wrap="nowrap">
                <Image src={logo} alt="" w={28} h={28} />
                <Text inherit visibleFrom="xs">
                  Letters of credit
                </Text>
              </Group>
            </Anchor>
            <Anchor href={`${rolePath}/explorer`} target="_blank" size="sm">
              Explorer
            </Anchor>
            {roleSelect}
            <Button
              variant="default"
              px="xs"
              tt="capitalize"
              aria-label={`Use ${other} colors`}
              onClick={() => setColorScheme(other)}
            >
              {other}
            </Button>
          </Group>
        </Container>
      </header>
      <Container component="main" size="lg" py="lg">
        <Stack>{children}</Stack>
      </Container>
    </>
  )
}
