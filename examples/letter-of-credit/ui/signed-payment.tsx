import { Alert, Button, Code, Stack, Text, TextInput } from '@mantine/core'
import { useMutation } from '@tanstack/react-query'
import type { SubmitEvent } from 'react'
import { type LetterView, NAME_PATTERN } from '../src/web/protocol.ts'
import { Card } from './components.tsx'
import { payAs } from './person.ts'

/** The payment that a person signs in the browser, and its receipt. */
export function SignedPayment({ letter: { id, status } }: { readonly letter: LetterView }) {
  const file = `${id}.receipt`
  const payment = useMutation({ mutationFn: (name: string) => payAs(name, id), networkMode: 'always' })
  const download = useMutation({ mutationFn: async () => save(file, await payment.data!()), networkMode: 'always' })
  if (payment.isIdle && status !== 'accepted') return null
  const error = payment.error ?? download.error
  const submit = (event: SubmitEvent<HTMLFormElement>) => {
    event.preventDefault()
    payment.mutate(String(new FormData(event.currentTarget).get('name')))
  }
  return (
    <Card title="Pay with your own key">
      <Stack gap="sm">
        {payment.isSuccess ? (
          <>
            <Text size="sm">
              You have signed the payment. Both banks confirm it in a receipt, which anyone can check offline:
            </Text>
            <Code>heddle receipt verify {file} --trust trust.json</Code>
            <Button onClick={() => download.mutate()} disabled={download.isPending}>
              Download the receipt
            </Button>
          </>
        ) : (
          <form onSubmit={submit}>
            <Stack gap="sm">
              <Text size="sm" c="dimmed">
                With “Pay”, the bank’s server signs. Here you sign, with a key that never leaves this browser.
              </Text>
              <TextInput name="name" label="Your name" required withAsterisk={false} pattern={NAME_PATTERN} />
              <Button type="submit" variant="default" disabled={payment.isPending}>
                Sign and pay
              </Button>
            </Stack>
          </form>
        )}
        {error && (
          <Alert className="bad" color="red">
            {error.message}
          </Alert>
        )}
      </Stack>
    </Card>
  )
}

function save(name: string, bytes: Uint8Array): void {
  const href = URL.createObjectURL(new Blob([new Uint8Array(bytes)]))
  Object.assign(document.createElement('a'), { href, download: name }).click()
  URL.revokeObjectURL(href)
}
