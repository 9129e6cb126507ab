// The form of each action, and the rules for which one a role is offered.
import { Button, Checkbox, NativeSelect, SimpleGrid, Stack, Switch, Text, TextInput } from '@mantine/core'
import { type ReactNode, type SubmitEvent, useState } from 'react'
import {
  type Action,
  CURRENCY,
  ID_PATTERN,
  type LetterView,
  MAX_TEXT_LENGTH,
  ROLES,
  type Role,
  type Stage,
  stageOf,
} from '../src/web/protocol.ts'
import type { Actor } from './api.ts'
import { Card } from './components.tsx'

interface Step {
  readonly action: Action
  readonly label: string
  readonly role: Role
  readonly stage: Stage
  readonly fields?: (letter: LetterView) => ReactNode
}

/** These rules only select the forms. The chaincode enforces them. */
const STEPS: readonly Step[] = [
  { action: 'issue', label: 'Issue the letter', role: 'importer-bank', stage: 'applied' },
  { action: 'withdraw', label: 'Withdraw the application', role: 'importer-bank', stage: 'applied' },
  {
    action: 'ship',
    label: 'Ship the goods',
    role: 'carrier',
    stage: 'issued',
    fields: () => <Line name="vessel" label="Vessel" />,
  },
  {
    action: 'amend',
    label: 'Amend the amount',
    role: 'importer-bank',
    stage: 'issued',
    fields: () => <Amount label="New amount" />,
  },
  {
    action: 'present',
    label: 'Present the documents',
    role: 'exporter-bank',
    stage: 'shipped',
    fields: ({ documents }) => <Documents label="Documents at hand" all={documents} checked={documents} />,
  },
  { action: 'accept', label: 'Accept the documents', role: 'importer-bank', stage: 'presented' },
  {
    action: 'refuse',
    label: 'Refuse the documents',
    role: 'importer-bank',
    stage: 'presented',
    fields: () => <Line name="discrepancy" label="Or give a reason to refuse" />,
  },
  { action: 'pay', label: 'Pay', role: 'importer-bank', stage: 'accepted' },
]

const DOCUMENTS = ['bill of lading', 'commercial invoice', 'certificate of origin', 'insurance certificate', 'packing list']

/** Returns the next step of a letter, or undefined if the letter is closed. */
export function nextStep(letter: LetterView): Step | undefined {
  return STEPS.find(({ stage }) => stage === stageOf(letter))
}

export function ApplicationForm({ actor, onCommit }: { readonly actor: Actor; readonly onCommit: (id: string) => void }) {
  const [suggestedId] = useState(() => `LC-${10_000 + Math.floor(Math.random() * 90_000)}`)
  return (
    <ActionForm actor={actor} action="apply" label="Submit the application" onCommit={onCommit}>
      <Line
        name="id"
        label="Reference"
        description="Letters, digits and hyphens"
        pattern={ID_PATTERN}
        defaultValue={suggestedId}
      />
      <SimpleGrid cols={{ base: 1, xs: 2 }}>
        <Line name="applicant" label="Importer" placeholder="e.g. Lagos Coffee Roasters Ltd" />
        <Line name="beneficiary" label="Exporter" placeholder="e.g. Cooperativa Cafetera Andina" />
        <Line name="goods" label="Goods" description="Private to the banks" placeholder="e.g. 600 bags of green coffee" />
        <Amount label="Amount" />
      </SimpleGrid>
      <Documents label="Required documents" all={DOCUMENTS} checked={DOCUMENTS.slice(0, 2)} />
    </ActionForm>
  )
}

export function NextSteps({ actor, letter }: { readonly actor: Actor; readonly letter: LetterView }) {
  const [isFree, setFree] = useState(false)
  const [chosen, setChosen] = useState('issue')
  const next = nextStep(letter)
  const offered = STEPS.filter(({ action, role, stage }) =>
    isFree ? action === chosen : role === actor.role && stage === next?.stage,
  )
  return (
    <Card title="Next step">
      <Stack>
        {next?.role !== actor.role && (
          <Text size="sm" c="dimmed">
            {next === undefined
              ? 'This letter is closed.'
              : `Waiting for the ${ROLES[next.role].label.toLowerCase()} to ${next.action}.`}
          </Text>
        )}
        {isFree && (
          <NativeSelect
            label="Any action"
            value={chosen}
            data={STEPS.map(({ action, label }) => ({ value: action, label }))}
            onChange={({ currentTarget }) => setChosen(currentTarget.value)}
          />
        )}
        {offered.map((step) => (
          <ActionForm key={step.action} actor={actor} action={step.action} label={step.label} isSecondary={step !== next}>
            <input type="hidden" name="id" value={letter.id} />
            {step.fields?.(letter)}
            {isFree && <Checkbox name="alone" label="Ask no other organization to endorse" />}
          </ActionForm>
        ))}
        <Switch label="Try to break the rules" checked={isFree} onChange={() => setFree(!isFree)} />
      </Stack>
    </Card>
  )
}

interface ActionFormProps {
  readonly actor: Actor
  readonly action: Action
  readonly label: string
  readonly isSecondary?: boolean
  readonly onCommit?: (id: string) => void
  readonly children: ReactNode
}

/** Sends its fields to the backend, which ignores those that the action does not have. */
function ActionForm({ actor, action, label, isSecondary, onCommit, children }: ActionFormProps) {
  const submit = async (event: SubmitEvent<HTMLFormElement>) => {
    event.preventDefault()
    const form = new FormData(event.currentTarget)
    const id = String(form.get('id'))
    const amount = Math.round(Number(form.get('amount')) * 100)
    const body = { ...Object.fromEntries(form), id, amount, documents: form.getAll('documents'), alone: form.has('alone') }
    if (await actor.act(action, body)) onCommit?.(id)
  }
  return (
    <form onSubmit={(event) => void submit(event)}>
      <Stack gap="sm">
        {children}
        <Button
          type="submit"
          variant={isSecondary ? 'default' : 'filled'}
          disabled={actor.attempt?.isRunning}
          // The second half of a double click may land on the next step's button.
          onClick={(event) => event.detail > 1 && event.preventDefault()}
        >
          {label}
        </Button>
      </Stack>
    </form>
  )
}

function Line(props: TextInput.Props) {
  return (
    <TextInput
      required
      withAsterisk={false}
      autoComplete="off"
      maxLength={MAX_TEXT_LENGTH}
      pattern=".*[^\s\p{Default_Ignorable_Code_Point}].*"
      {...props}
    />
  )
}

function Amount({ label }: { readonly label: string }) {
  // A field of the type `number` would drop the comma of 12,50 without a word.
  const format = {
    pattern: '(?!0*\\.?0*$)\\d{1,12}(\\.\\d{1,2})?',
    title: 'Digits, with a point before the cents, as in 1250.50',
  }
  return (
    <Line name="amount" inputMode="decimal" label={`${label} in ${CURRENCY}`} description="Private to the banks" {...format} />
  )
}

function Documents({ label, all, checked }: { readonly label: string } & Readonly<Record<'all' | 'checked', readonly string[]>>) {
  return (
    <Checkbox.Group label={label} defaultValue={[...checked]}>
      <Stack gap={6} mt={6}>
        {all.map((document) => (
          <Checkbox key={document} name="documents" value={document} label={document} />
        ))}
      </Stack>
    </Checkbox.Group>
  )
}
