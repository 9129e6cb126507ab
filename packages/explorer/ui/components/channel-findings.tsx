import type { ChannelStatus } from '@heddle/sdk/types'
import { Alert, Code, Text } from '@mantine/core'

/** What is wrong with a channel, and what to do about it. It shows nothing for a channel without findings or caveats. */
export function ChannelFindings({ status }: { readonly status: ChannelStatus }) {
  const { canCommit, chaincodes, caveats, nodesAgree, findings } = status
  if (findings.length + caveats.length === 0) return null
  const isPartial = chaincodes.some((each) => [each, ...each.collections].some(({ canCommit }) => !canCommit))
  const title = [
    canCommit
      ? `The channel can commit ${isPartial ? 'only some ' : ''}transactions.`
      : 'The channel cannot commit transactions.',
    nodesAgree ? '' : 'Its nodes disagree.',
  ].join(' ')
  return (
    <Alert
      color={canCommit && !isPartial && nodesAgree ? 'yellow' : 'red'}
      title={title}
      mb="md"
      styles={{ title: { color: 'var(--mantine-color-text)' } }}
    >
      {canCommit && caveats.length > 0 && <Text size="sm">However, {caveats.join('; ')}.</Text>}
      {findings.map(({ nodes, problem, reason, remedy, isClaim }) => (
        <Text key={`${nodes} ${problem}`} size="sm">
          <b>
            {nodes.join(', ')}: {problem}
            {isClaim && ' (claimed by another organization)'}
          </b>
          {reason !== undefined && ` (${reason})`}
          {' — '}
          {/* Commands are between backticks. */}
          {remedy.split('`').map((part, i) => (i % 2 === 0 ? part : <Code key={part}>{part}</Code>))}
        </Text>
      ))}
    </Alert>
  )
}
