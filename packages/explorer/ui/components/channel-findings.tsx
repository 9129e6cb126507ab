import type { ChannelStatus } from '@heddle/core'
import { Alert, Code, Text } from '@mantine/core'

/** What is wrong with a channel, and what to do about it. It shows nothing for a channel without findings. */
export function ChannelFindings({ status: { canCommit, nodesAgree, findings } }: { readonly status: ChannelStatus }) {
  if (findings.length === 0) return null
  const title = [
    canCommit ? 'The channel can commit transactions.' : 'The channel cannot commit transactions.',
    nodesAgree ? '' : 'Its nodes disagree.',
  ].join(' ')
  return (
    <Alert
      color={canCommit && nodesAgree ? 'yellow' : 'red'}
      title={title}
      mb="md"
      styles={{ title: { color: 'var(--mantine-color-text)' } }}
    >
      {findings.map(({ nodes, problem, remedy, isClaim }) => (
        <Text key={`${nodes} ${problem}`} size="sm">
          <b>
            {nodes.join(', ')}: {problem}
            {isClaim && ' (claimed by another organization)'}
          </b>
          {' — '}
          {/* Commands are between backticks. */}
          {remedy.split('`').map((part, i) => (i % 2 === 0 ? part : <Code key={part}>{part}</Code>))}
        </Text>
      ))}
    </Alert>
  )
}
