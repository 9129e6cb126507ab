import { Button, Code, Stack, Text, TextInput } from '@mantine/core'
import type { SubmitEvent } from 'react'
import { type LetterDetails, NAME_PATTERN } from '../src/web/protocol.ts'
import type { Actor } from './api.ts'
import { Card } from './components.tsx'
import { payAs } from './person.ts'

/** The payment that a person signs in the browser. */
export function SignedPayment({ actor, id }: { readonly actor: Actor; readonly id: string }) {
  const submit = (event: SubmitEvent<HTMLFormElement>) => {
    event.preventDefault()
    const name = String(new FormData(event.currentTarget).get('name')).trim().normalize()
    void actor.follow('pay', id, payAs(name, id))
  }
  return (
    <Card title="Pay with your own key">
      <form onSubmit={submit}>
        <Stack gap="sm">
          <Text size="sm" c="dimmed">
            With “Pay”, the bank’s server signs. Here you sign, with a key that never leaves this browser.
          </Text>
          <TextInput
            name="name"
            label="Your name"
            required
            withAsterisk={false}
            pattern={` *${NAME_PATTERN}`}
            title="A name that starts with a letter"
          />
          <Button type="submit" variant="default" disabled={actor.attempt?.isRunning}>
            Sign and pay
          </Button>
        </Stack>
      </form>
    </Card>
  )
}

export function Receipt({ id, receipt }: { readonly id: string; readonly receipt: NonNullable<LetterDetails['receipt']> }) {
  return (
    <Card title="Receipt">
      <Stack gap="sm">
        <Text size="sm">
          Both banks confirm the payment in a receipt, which anyone can check offline. To fetch and check it, run this in the root
          of the repository:
        </Text>
        <Code style={{ overflowWrap: 'anywhere' }}>{receipt.command}</Code>
        <Button component="a" href={receipt.path} download={`${id}.receipt`}>
          Download the receipt
        </Button>
      </Stack>
    </Card>
  )
}
