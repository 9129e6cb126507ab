import type { ContractFunction, ResultView } from '@heddle/rest'
import type { ChaincodeView } from '@heddle/sdk/inspect'
import {
  Autocomplete,
  Button,
  Fieldset,
  Group,
  NativeSelect,
  Paper,
  SimpleGrid,
  Stack,
  Text,
  Textarea,
  TextInput,
} from '@mantine/core'
import { useMutation } from '@tanstack/react-query'
import { type FormEvent, useState } from 'react'
import { ApiError, request, useApi, usePaths, useSession } from '../api.ts'
import { Data, Status, To } from '../components/fields.tsx'
import { Empty, ErrorMessage, Facts, Loaded, Page, Section } from '../components/page.tsx'
import { type Field, MAX_FIELDS, propertiesOf, readFields, SchemaField } from '../components/schema-field.tsx'
import { Value } from '../components/value.tsx'

interface Outcome {
  readonly result: ResultView
  /** For a transaction. */
  readonly transactionId?: string
}

export function CallPage() {
  const { users } = useSession().data!
  const chaincodes = useApi<ChaincodeView[]>(`${usePaths().root}/chaincodes`)
  return (
    <Page title="Call a contract">
      <Loaded query={chaincodes}>
        {(all) => {
          if (users.length === 0) return <Empty>Calls are available on a development network only.</Empty>
          return all.length === 0 ? (
            <Empty>No chaincode is defined on this channel yet.</Empty>
          ) : (
            <CallForm chaincodes={all.map(({ name }) => name)} />
          )
        }}
      </Loaded>
    </Page>
  )
}

function CallForm({ chaincodes }: { readonly chaincodes: readonly string[] }) {
  const paths = usePaths()
  const { users, identity } = useSession().data!
  const [chaincode, setChaincode] = useState(chaincodes[0]!)
  const [name, setName] = useState('')
  const [added, setAdded] = useState(0)
  const functions = useApi<ContractFunction[]>(`${paths.chaincode(chaincode)}/functions`, { every: 5_000 }).data ?? []
  const chosen = functions.find((each) => each.name === name)
  const declared = chosen?.parameters.slice(0, MAX_FIELDS) ?? []
  const parameters: { label: string; fields?: readonly Field[] | undefined; json?: Field | undefined }[] = [
    ...declared.map((each) => ({
      label: each.name,
      fields: propertiesOf(each.schema),
      json: chosen?.isJson && { ...each, required: true },
    })),
    ...Array.from({ length: added }, (_, index) => ({ label: `Argument ${declared.length + index + 1}` })),
  ]
  const transientKeys = chosen?.transient.slice(0, MAX_FIELDS) ?? []
  const call = useMutation({
    mutationFn: (form: FormData) => {
      const lines = String(form.get('transient')).split('\n').filter(Boolean)
      const transient = Object.fromEntries([
        ...lines.map((line) => [line.split('=', 1)[0], line.replace(/^[^=]*=?/, '')]),
        ...readFields(form, 'transient-key', transientKeys),
      ])
      const args = parameters.map(({ fields, json }, index) => {
        const group = `argument-${index}`
        if (fields) return objectText(readFields(form, group, fields))
        return json ? readFields(form, group, [json])[0]![1] : form.get(group)
      })
      const path = `${paths.chaincode(chaincode)}/${form.get('verb')}/${encodeURIComponent(name)}`
      return request<Outcome>(path, { args, transient }, String(form.get('user')))
    },
  })
  // Not a form action, which would clear the fields.
  const send = (event: FormEvent<HTMLFormElement>) => {
    event.preventDefault()
    call.mutate(new FormData(event.currentTarget, (event.nativeEvent as SubmitEvent).submitter))
  }
  const transactionId =
    call.data?.transactionId ??
    (call.error instanceof ApiError && call.error.problem.blockNumber ? call.error.problem.transactionId : undefined)
  return (
    <>
      <Paper component="form" onSubmit={send} withBorder p="md" style={{ wordBreak: 'break-word' }}>
        <Stack>
          <SimpleGrid cols={{ base: 1, md: 3 }}>
            <NativeSelect
              name="user"
              label="User"
              data={users.map(({ id }) => id)}
              defaultValue={users.find(({ role, mspId }) => role === 'client' && mspId === identity?.mspId)?.id}
            />
            <NativeSelect
              label="Chaincode"
              data={[...chaincodes]}
              value={chaincode}
              onChange={({ currentTarget }) => setChaincode(currentTarget.value)}
            />
            <Autocomplete
              label="Function"
              data={[...new Set(functions.map((each) => each.name))]}
              limit={MAX_FIELDS}
              value={name}
              onChange={setName}
              required
              withAsterisk={false}
            />
          </SimpleGrid>
          {chosen?.description && (
            <Text size="sm" lineClamp={10}>
              {chosen.description}
            </Text>
          )}
          {parameters.map(({ label, fields, json }, index) =>
            fields ? (
              <Fields
                key={`${index} ${chaincode} ${name}`}
                legend={parameters.length === 1 ? 'Arguments' : label}
                group={`argument-${index}`}
                fields={fields}
              />
            ) : json ? (
              <SchemaField key={`${index} ${chaincode} ${name}`} group={`argument-${index}`} field={json} />
            ) : (
              <TextInput key={`${index} ${label}`} name={`argument-${index}`} label={label} />
            ),
          )}
          <Group gap="xs">
            <Button variant="default" size="xs" onClick={() => setAdded(added + 1)}>
              Add an argument
            </Button>
            <Button variant="default" size="xs" disabled={added === 0} onClick={() => setAdded(added - 1)}>
              Remove the last
            </Button>
          </Group>
          {transientKeys.length > 0 && (
            <Fields key={`${chaincode} ${name}`} legend="Transient data" group="transient-key" fields={transientKeys} />
          )}
          <Textarea
            name="transient"
            label={transientKeys.length > 0 ? 'Other transient data' : 'Transient data'}
            description="One NAME=VALUE per line. It is not written to the ledger."
            rows={2}
          />
          <Group>
            <Button type="submit" name="verb" value="evaluate" variant="default" disabled={call.isPending}>
              Evaluate
            </Button>
            <Button type="submit" name="verb" value="submit" disabled={call.isPending}>
              Submit
            </Button>
          </Group>
        </Stack>
      </Paper>
      <div aria-live="polite">
        {(call.isSuccess || call.isError) && (
          <Section title="Outcome" aside={call.data?.transactionId && <Status status="VALID" />}>
            {call.error && <ErrorMessage error={call.error} />}
            <Facts
              facts={{
                Transaction: typeof transactionId === 'string' && (
                  <To href={paths.transaction(transactionId)}>
                    <Data>{transactionId}</Data>
                  </To>
                ),
                Result: call.data && <Value value={call.data.result} />,
              }}
            />
          </Section>
        )}
      </div>
    </>
  )
}

function Fields({
  legend,
  group,
  fields,
}: {
  readonly legend: string
  readonly group: string
  readonly fields: readonly Field[]
}) {
  return (
    <Fieldset legend={legend} p="sm" miw={0}>
      <Stack gap="xs">
        {fields.map((field, index) => (
          <SchemaField key={`${index} ${field.name}`} group={group} field={field} />
        ))}
      </Stack>
    </Fieldset>
  )
}

/** Joins JSON texts without parsing them, which would round large numbers. */
function objectText(members: readonly [string, string][]): string {
  return `{${members.map(([name, json]) => `${JSON.stringify(name)}:${json}`).join()}}`
}
