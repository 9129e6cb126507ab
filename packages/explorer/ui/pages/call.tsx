import type { ContractFunction, ResultView } from '@heddle/rest'
import type { ChaincodeView } from '@heddle/sdk/inspect'
import {
  Alert,
  Autocomplete,
  Button,
  Group,
  NativeSelect,
  Paper,
  SimpleGrid,
  Stack,
  Text,
  Textarea,
  TextInput,
} from '@mantine/core'
import { type UseMutationResult, useMutation } from '@tanstack/react-query'
import { type FormEvent, type MouseEvent, useMemo, useState } from 'react'
import { ApiError, queries, request, useApi, useMetadata, usePaths, useSession } from '../api.ts'
import { Data, Status, To } from '../components/fields.tsx'
import { Empty, ErrorMessage, Facts, Loaded, Page, Section } from '../components/page.tsx'
import { readField, readFields, SchemaField } from '../components/schema-field.tsx'
import { UserSelect } from '../components/user-select.tsx'
import { Note, Value } from '../components/value.tsx'
import { type Field, MAX_FIELDS, SchemaReader } from '../schema.ts'

interface Outcome {
  readonly result?: ResultView
  /** For a transaction. */
  readonly transactionId?: string
}

interface Call {
  readonly path: string
  readonly body: object
  readonly user: string
  /** Only a transaction has one. With it, the same call can be sent again and still commits at most once. */
  readonly idempotencyKey: string | undefined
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
  const { users } = useSession().data!
  const viewer = users.find(({ isCaller }) => isCaller)
  // Contracts are usually called by clients, while the pages start as an administrator.
  const caller =
    viewer?.role === 'client' ? viewer : users.find(({ role, mspId }) => role === 'client' && mspId === viewer?.mspId)
  const [chaincode, setChaincode] = useState(chaincodes[0]!)
  const [name, setName] = useState('')
  const [added, setAdded] = useState(0)
  const metadata = useMetadata(chaincode)
  const { functions = [], schemas } = metadata.data ?? {}
  const chosen = functions.find((each) => each.name === name)
  const { declared, transientKeys } = useMemo(() => fieldsOf(chosen, schemas), [chosen, schemas])
  const parameters: readonly Parameter[] = [
    ...declared,
    ...Array.from({ length: added }, (_, index) => `Argument ${declared.length + index + 1}`),
  ]
  const mutationFn = ({ path, body, user, idempotencyKey }: Call) =>
    request<Outcome>(path, { body, user, headers: idempotencyKey === undefined ? {} : { 'idempotency-key': idempotencyKey } })
  const [submission, evaluation] = [useMutation({ mutationFn }), useMutation({ mutationFn })]
  const call = evaluation.submittedAt > submission.submittedAt ? evaluation : submission
  // Not a form action, which would clear the fields.
  const send = (event: FormEvent<HTMLFormElement>) => {
    event.preventDefault()
    // The buttons are disabled only after the next rendering.
    if (queries.isMutating() > 0) return
    const form = new FormData(event.currentTarget, (event.nativeEvent as SubmitEvent).submitter)
    const lines = String(form.get('transient')).split('\n').filter(Boolean)
    const transient = Object.fromEntries([
      ...lines.map((line) => [line.split('=', 1)[0], line.replace(/^[^=]*=?/, '')]),
      ...readFields(form, 'transient-key', transientKeys),
    ])
    const args = parameters.flatMap(
      (each, index) =>
        (typeof each === 'string' ? form.get(`argument-${index}`) : readField(form, `argument-${index}`, each)) ?? [],
    )
    const verb = form.get('verb')
    const mutation = verb === 'submit' ? submission : evaluation
    mutation.mutate({
      path: `${paths.chaincode(chaincode)}/${verb}/${encodeURIComponent(name)}`,
      body: { args, transient },
      user: String(form.get('user')),
      idempotencyKey: verb === 'submit' ? crypto.getRandomValues(new Uint32Array(4)).join('-') : undefined,
    })
  }
  return (
    <>
      <Paper component="form" onSubmit={send} withBorder p="md" style={{ wordBreak: 'break-word' }}>
        <Stack>
          <SimpleGrid cols={{ base: 1, md: 3 }}>
            <UserSelect name="user" label="User" defaultValue={(caller ?? viewer)?.id} />
            <NativeSelect
              label="Chaincode"
              data={[...chaincodes]}
              value={chaincode}
              onChange={({ currentTarget }) => setChaincode(currentTarget.value)}
            />
            <Autocomplete
              label="Function"
              placeholder={metadata.isPending ? 'Waiting for the chaincode…' : undefined}
              data={[...new Set(functions.map((each) => each.name))]}
              limit={MAX_FIELDS}
              value={name}
              onChange={setName}
              required
              withAsterisk={false}
            />
          </SimpleGrid>
          {metadata.error && <ErrorMessage error={metadata.error} />}
          {chosen?.description && (
            <Text size="sm" lineClamp={10}>
              {chosen.description}
            </Text>
          )}
          {parameters.map((each, index) =>
            typeof each === 'string' ? (
              <TextInput key={`${index} ${each}`} name={`argument-${index}`} label={each} />
            ) : (
              <SchemaField key={`${index} ${chaincode} ${name}`} path={`argument-${index}`} field={each} />
            ),
          )}
          {/* A typed contract declares all of its arguments. */}
          <Group gap="xs" display={chosen?.isJson && added === 0 ? 'none' : undefined}>
            <Button variant="default" size="xs" onClick={() => setAdded(added + 1)}>
              Add an argument
            </Button>
            <Button variant="default" size="xs" disabled={added === 0} onClick={() => setAdded(added - 1)}>
              Remove the last
            </Button>
          </Group>
          {transientKeys.length > 0 && (
            <SchemaField
              key={`${chaincode} ${name}`}
              path="transient-key"
              field={{ name: 'Transient data', required: true, shape: { kind: 'object', fields: transientKeys } }}
            />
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
            <Button type="submit" name="verb" value="submit" disabled={call.isPending} onClick={ignoreSecondClick}>
              Submit
            </Button>
          </Group>
        </Stack>
      </Paper>
      <Stack aria-live="polite">
        {/* An evaluation must not hide that a transaction may have been committed. */}
        {call !== submission && isUnknown(submission.error) && <CallOutcome call={submission} title="Earlier transaction" />}
        {(call.isSuccess || call.isError) && <CallOutcome call={call} title="Outcome" />}
      </Stack>
    </>
  )
}

/** A fast network can answer between the two clicks of a double click. */
function ignoreSecondClick(event: MouseEvent): void {
  if (event.detail > 1) event.preventDefault()
}

function isUnknown(error: Error | null): boolean {
  return error !== null && (!(error instanceof ApiError) || error.problem.duty === 'ask-status')
}

function CallOutcome({ call, title }: { readonly call: UseMutationResult<Outcome, Error, Call>; readonly title: string }) {
  const { data, error, variables, mutate } = call
  const paths = usePaths()
  const problem = error instanceof ApiError ? error.problem : undefined
  const isTransaction = variables!.idempotencyKey !== undefined
  const transactionId = data?.transactionId ?? (isTransaction ? problem?.transactionId : undefined)
  return (
    <Section title={title} aside={data?.transactionId && <Status status="VALID" />}>
      {isTransaction && isUnknown(error) ? (
        <Alert className="bad" color="red" title="The outcome is unknown" style={{ overflowWrap: 'anywhere' }}>
          <Text size="sm" mb="xs">
            The transaction may have been committed ({problem?.detail ?? 'the response was lost'}). Sending this call again
            commits it at most once, whereas Submit creates another transaction.
          </Text>
          <Button variant="default" size="xs" onClick={() => mutate(variables!)}>
            Send it again
          </Button>
        </Alert>
      ) : (
        error && <ErrorMessage error={error} />
      )}
      <Facts
        facts={{
          Transaction: typeof transactionId === 'string' && (
            <To href={paths.transaction(transactionId)}>
              <Data>{transactionId}</Data>
            </To>
          ),
          Result: data?.result && <Value value={data.result} />,
        }}
      />
      {data && !isTransaction && (
        <Note>The call was only evaluated, so nothing was saved. To save its changes, choose Submit.</Note>
      )}
    </Section>
  )
}

/** A field whose value is passed as JSON, or the label of a text that is passed as it is. */
type Parameter = Field | string

function fieldsOf(chosen: ContractFunction | undefined, schemas: unknown) {
  const reader = new SchemaReader(schemas)
  const { parameters = [], transient = [], isJson } = chosen ?? {}
  const declared = parameters.slice(0, MAX_FIELDS).map(({ name, schema, isOptional }): Parameter => {
    // Leaving out one of several arguments would shift the others.
    const isOnly = parameters.length === 1
    const field = reader.field(name, schema, !(isJson && isOptional && isOnly))
    if (field.shape.kind === 'object' && isOnly) return { ...field, name: 'Arguments' }
    return isJson || field.shape.kind === 'object' || field.shape.kind === 'array' ? field : name
  })
  const transientKeys = transient.slice(0, MAX_FIELDS).map(({ name, schema, required }) => reader.field(name, schema, required))
  return { declared, transientKeys }
}
