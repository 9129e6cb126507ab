import { Anchor, Button, Code, Group, Paper, Stack, Table, Text } from '@mantine/core'
import { Fragment, type ReactNode } from 'react'
import { Link, useLocation, useSearchParams } from 'wouter'
import {
  type LetterDetails,
  type LetterList,
  type LetterView,
  money,
  ROLES,
  type Role,
  type Stage,
  stageOf,
} from '../src/web/protocol.ts'
import { type Actor, useLedger } from './api.ts'
import { Card, Heading, Loaded, TransactionProgress } from './components.tsx'
import { ApplicationForm, NextSteps, nextStep } from './forms.tsx'
import { Receipt, SignedPayment } from './signed-payment.tsx'

const pathOf = (id: string): string => `/letter?${new URLSearchParams({ id })}`

export function LettersPage({ role }: { readonly role: Role }) {
  const [search] = useSearchParams()
  const query = useLedger<LetterList>(role, 'letters', { bookmark: search.get('from') ?? '' })
  const { account, bookmark } = query.data ?? {}
  const mayApply = role === 'importer-bank'
  return (
    <>
      <Group justify="space-between">
        <div>
          <Heading>{ROLES[role].label}</Heading>
          <Text c="dimmed">
            {account === undefined ? 'Letters on the ledger' : `Balance: ${money(account.balance)}`}
            {account !== undefined &&
              account.reserved > 0 &&
              `, of which ${money(account.reserved)} is set aside for issued letters`}
          </Text>
        </div>
        {mayApply && (
          <Button component={Link} href="/apply">
            Apply for a letter
          </Button>
        )}
      </Group>
      <Loaded query={query}>
        {({ waiting, letters }) => (
          <Paper withBorder p="xs">
            {waiting.length + letters.length > 0 ? (
              <LetterTable role={role} letters={[...waiting, ...letters]} />
            ) : (
              <Text c="dimmed" ta="center" py={64}>
                No letters yet. {mayApply ? 'Apply for the first one.' : 'They appear when the importer’s bank applies.'}
              </Text>
            )}
          </Paper>
        )}
      </Loaded>
      {bookmark && (
        <Anchor component={Link} href={`/?${new URLSearchParams({ from: bookmark })}`}>
          More letters
        </Anchor>
      )}
    </>
  )
}

function LetterTable({ role, letters }: { readonly role: Role; readonly letters: readonly LetterView[] }) {
  return (
    <Table verticalSpacing="sm" layout="fixed">
      <Table.Thead>
        <Table.Tr>
          <Table.Th>Reference</Table.Th>
          <Table.Th visibleFrom="sm" w="40%">
            Importer and exporter
          </Table.Th>
          <Table.Th>Amount</Table.Th>
          <Table.Th>Status</Table.Th>
        </Table.Tr>
      </Table.Thead>
      <Table.Tbody>
        {letters.map((letter) => (
          <Table.Tr key={letter.id}>
            <Table.Td>
              <Anchor component={Link} href={pathOf(letter.id)} size="sm" fw={600}>
                {letter.id}
              </Anchor>
            </Table.Td>
            <Table.Td visibleFrom="sm">
              <bdi>{letter.applicant}</bdi> · <bdi>{letter.beneficiary}</bdi>
            </Table.Td>
            <Table.Td>{letter.terms ? money(letter.terms.amount, letter.terms.currency) : 'Private'}</Table.Td>
            <Table.Td>
              <span className="capitalized">{stageOf(letter)}</span>{' '}
              {nextStep(letter)?.role === role && <span className="badge">Your turn</span>}
            </Table.Td>
          </Table.Tr>
        ))}
      </Table.Tbody>
    </Table>
  )
}

export function ApplyPage({ actor }: { readonly actor: Actor }) {
  const [, navigate] = useLocation()
  const { attempt } = actor
  // A committed application is shown on its letter's page.
  const isOpen = attempt?.action === 'apply' && (attempt.isRunning || attempt.results.at(-1)?.failure !== undefined)
  return (
    <Subpage title="Apply for a letter">
      <div className="columns">
        <Card title="Application">
          <ApplicationForm actor={actor} onCommit={(id) => navigate(pathOf(id))} />
        </Card>
        <TransactionProgress attempt={isOpen ? attempt : undefined} />
      </div>
    </Subpage>
  )
}

export function LetterPage({ actor }: { readonly actor: Actor }) {
  const id = useSearchParams()[0].get('id') ?? ''
  return (
    <Subpage title={`Letter ${id}`}>
      <Loaded query={useLedger<LetterDetails>(actor.role, 'letter', { id })}>
        {(letter) => (
          <>
            <Stages current={stageOf(letter)} />
            <div className="columns">
              <Details letter={letter} />
              <Stack>
                <NextSteps actor={actor} letter={letter} />
                {actor.role === 'importer-bank' && letter.status === 'accepted' && <SignedPayment actor={actor} id={id} />}
                {letter.receipt && <Receipt id={id} receipt={letter.receipt} />}
                <TransactionProgress attempt={actor.attempt?.id === id ? actor.attempt : undefined} />
              </Stack>
              <History letter={letter} />
            </div>
          </>
        )}
      </Loaded>
    </Subpage>
  )
}

function Subpage({ title, children }: { readonly title: string; readonly children: ReactNode }) {
  return (
    <>
      <div>
        <Anchor component={Link} href="/" size="sm">
          ← All letters
        </Anchor>
        <Heading>{title}</Heading>
      </div>
      {children}
    </>
  )
}

function Stages({ current }: { readonly current: Stage }) {
  const usual: Stage[] = ['applied', 'issued', 'shipped', 'presented', 'accepted', 'paid']
  const stages = current === 'withdrawn' ? [usual[0]!, current] : current === 'refused' ? [...usual.slice(0, 4), current] : usual
  return (
    <ol className="stages" aria-label="Status">
      {stages.map((stage) => (
        <li key={stage} className={`capitalized ${stage}`} aria-current={stage === current ? 'step' : undefined}>
          {stage}
        </li>
      ))}
    </ol>
  )
}

function Details({ letter }: { readonly letter: LetterView }) {
  const { terms, documents, presented, status } = letter
  const wasPresented = !['applied', 'withdrawn', 'issued'].includes(status)
  const facts = {
    Importer: letter.applicant,
    Exporter: letter.beneficiary,
    Amount: terms && money(terms.amount, terms.currency),
    Goods: terms?.goods,
    Terms: terms === undefined && 'Private to the banks. The carrier’s peer has only their hash.',
    'Hash of the terms': <Code>{letter.termsHash}</Code>,
    Documents: documents.map((each) => (wasPresented && !presented.includes(each) ? `${each} (missing)` : each)).join(', '),
    Vessel: letter.bill?.vessel,
    'Refused because': letter.discrepancy,
  }
  return (
    <Card title="Details">
      <dl>
        {Object.entries(facts)
          .filter(([, value]) => value)
          .map(([name, value]) => (
            <Fragment key={name}>
              <dt>{name}</dt>
              <dd>{value}</dd>
            </Fragment>
          ))}
      </dl>
    </Card>
  )
}

function History({ letter }: { readonly letter: LetterDetails }) {
  return (
    <Card title="History">
      <Table horizontalSpacing={0} layout="fixed">
        <Table.Tbody>
          {letter.history.map(({ change, time, transactionId, link }) => (
            <Table.Tr key={transactionId}>
              <Table.Th scope="row" className="capitalized" w="28%">
                {change}
              </Table.Th>
              <Table.Td c="dimmed">
                {new Date(time).toLocaleString(undefined, { dateStyle: 'medium', timeStyle: 'medium' })}
              </Table.Td>
              <Table.Td ta="right" w={90}>
                <Anchor href={link} target="_blank" size="sm" ff="monospace" title="Show the transaction in the explorer">
                  {transactionId.slice(0, 8)}
                </Anchor>
              </Table.Td>
            </Table.Tr>
          ))}
        </Table.Tbody>
      </Table>
    </Card>
  )
}
