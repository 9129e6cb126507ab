import type { ChannelView } from '@heddle/rest'
import type { AssessedNode } from '@heddle/sdk/types'
import { Badge, Box, Group, Paper, Text } from '@mantine/core'
import { Data } from './fields.tsx'
import { Note } from './value.tsx'

interface NetworkDiagramProps {
  readonly channel: ChannelView
  readonly nodes: readonly AssessedNode[]
  /** Whether the peer that has described the nodes no longer answers. */
  readonly isOutdated: boolean
}

/** The ordering service and the organizations of a channel, with the height of each node. A ledger folder knows no nodes. */
export function NetworkDiagram({ channel, nodes, isOutdated }: NetworkDiagramProps) {
  const list = (role: AssessedNode['role'], mspId: string) =>
    nodes
      .filter((node) => node.role === role && node.mspId === mspId)
      .map((node) => <NodeCard key={node.name} node={node} isOutdated={isOutdated} />)
  return (
    <Box>
      <Paper withBorder p="sm" w="fit-content" maw="100%" mx="auto" bg="var(--page)">
        <Group justify="center" gap="xs">
          <Text fw={600} size="sm">
            Ordering service
          </Text>
          <Badge tt="none">{channel.consensus}</Badge>
        </Group>
        <Group justify="center" align="start" mt="xs">
          {channel.ordererOrganizations.map((mspId) => (
            <Organization key={mspId} mspId={mspId} nodes={list('orderer', mspId)} />
          ))}
        </Group>
      </Paper>
      <div className="wire" />
      <div className="bus">channel {channel.name}</div>
      <Group justify="center" align="start" gap="0 var(--mantine-spacing-md)">
        {channel.organizations.map((mspId) => (
          <div key={mspId}>
            <div className="wire" />
            <Paper withBorder p="sm" bg="var(--page)">
              <Organization mspId={mspId} nodes={list('peer', mspId)} />
            </Paper>
          </div>
        ))}
      </Group>
    </Box>
  )
}

function Organization({ mspId, nodes }: { readonly mspId: string; readonly nodes: readonly React.ReactNode[] }) {
  return (
    <div>
      <Text ta="center" fw={600}>
        <Data>{mspId}</Data>
      </Text>
      <Group justify="center" gap="xs" mt={nodes.length > 0 ? 6 : 0}>
        {nodes}
      </Group>
    </div>
  )
}

function NodeCard({ node, isOutdated }: { readonly node: AssessedNode; readonly isOutdated: boolean }) {
  const { name, height, behind, isLeader, problem, isClaim } = node
  const reported = height === undefined ? 'down' : (problem ?? (behind === 0 ? 'in sync' : `${behind} behind`))
  const state = isOutdated ? 'unknown' : isClaim ? `${reported} (claimed)` : reported
  const isGood = !isOutdated && height !== undefined && problem === undefined
  return (
    <Paper withBorder px="sm" py={6} data-node={name}>
      <Group gap={6}>
        <Data>{name}</Data>
        {isLeader && !isOutdated && <Badge size="xs">leader</Badge>}
      </Group>
      <Group gap={6} justify="space-between" mt={4}>
        <Note>
          {height === undefined ? 'no answer' : `${isOutdated ? 'last height' : 'height'} ${height.toLocaleString('en')}`}
        </Note>
        <span className={`status ${isGood ? 'good' : 'bad'}`}>{state}</span>
      </Group>
    </Paper>
  )
}
