import type { ConflictView, Failure, PolicyFailure, RangeView, RuleView } from '@heddle/sdk/inspect'
import { Stack, Text } from '@mantine/core'
import { usePaths } from '../api.ts'
import { indexRangeText, recordKeyOf } from '../index-key.ts'
import { Data, Identity, Key, KeyText, To, Version } from './fields.tsx'
import { Facts, Section } from './page.tsx'

export function FailureSection({ failure: { summary, conflict, policy, original } }: { readonly failure: Failure }) {
  return (
    <Section title="Why it failed">
      <Stack gap="sm">
        <Text className="bad" size="sm" p="sm" bdrs="md">
          {summary}
        </Text>
        {conflict && <Conflict conflict={conflict} />}
        {policy && <Policy policy={policy} />}
        {original && <Facts facts={{ Original: <Version at={original} /> }} />}
      </Stack>
    </Section>
  )
}

export function Range({ range: { startKey, endKey } }: { readonly range: RangeView }) {
  const ofIndex = indexRangeText(startKey, endKey)
  if (ofIndex !== undefined) return <Data length={400}>{ofIndex}</Data>
  // The range of a partial composite key ends with the highest code point, and a simple range starts at U+0001 by default.
  if (endKey === `${startKey}\u{10ffff}`)
    return (
      <>
        keys that start with <KeyText text={startKey} />
      </>
    )
  return (
    <>
      from {startKey <= '\u0001' ? 'the start' : <KeyText text={startKey} />} to{' '}
      {endKey === '' ? 'the end' : <KeyText text={endKey} />}
    </>
  )
}

function Conflict({ conflict }: { readonly conflict: ConflictView }) {
  const { read, range, winner } = conflict
  const paths = usePaths()
  const record = recordKeyOf(conflict.key)
  return (
    <Facts
      facts={{
        Record: record !== conflict.key && <Key of={{ ...conflict, key: record }} />,
        Key: <Key of={conflict} />,
        Range: range && <Range range={range} />,
        'Version read':
          read === null ? 'none: the key did not exist' : read === undefined ? 'not recorded' : <Version at={read} />,
        'Version at commit': winner.isDelete ? 'none: the key was deleted' : <Version at={winner} />,
        Winner: (
          <To href={paths.position(winner)}>
            <Data>{winner.transactionId}</Data>
          </To>
        ),
      }}
    />
  )
}

function Policy({ policy: { chaincode, collection, key, rule, rejected } }: { readonly policy: PolicyFailure }) {
  const subject = collection === undefined ? `chaincode ${chaincode}` : `collection ${collection} of ${chaincode}`
  return (
    <Facts
      facts={{
        'Policy of':
          key === undefined ? (
            <Data>{subject}</Data>
          ) : (
            <Key of={{ chaincode, collection, key, isHash: collection === undefined ? undefined : true }} />
          ),
        Requires: <Rule rule={rule} />,
        'Not counted':
          rejected.length > 0 &&
          rejected.map(({ reason, ...identity }, index) => (
            <div key={index}>
              <Identity identity={identity} />
              <Data length={400}>{reason}</Data>
            </div>
          )),
      }}
    />
  )
}

function Rule({ rule: { label, satisfied, required, rules } }: { readonly rule: RuleView }) {
  const isGate = required !== undefined
  const verdict = isGate
    ? `needs ${required}, has ${rules?.filter((each) => each.satisfied).length ?? '?'}`
    : satisfied
      ? 'endorsed'
      : 'missing'
  return (
    <>
      <Data>{label}</Data> <span className={`status ${satisfied ? 'good' : 'bad'}`}>{verdict}</span>
      {rules && (
        <ul className="rules">
          {rules.map((each, index) => (
            <li key={index}>
              <Rule rule={each} />
            </li>
          ))}
        </ul>
      )}
    </>
  )
}
