import { definePlugin, listMembers, orderingFromLeader } from '@heddle/consensus-kit'
import type { Message, State } from './messages.ts'
import { Paxos } from './paxos.ts'

/** Crash-fault-tolerant ordering with Paxos: 2f + 1 orderers tolerate f that are down. */
export default definePlugin<'ordering'>({
  name: 'paxos',
  provides: 'ordering',
  capabilities: { faultModel: 'crash', simulable: true, nodes: { min: 1 } },
  genesisMetadata: listMembers,
  create: () => orderingFromLeader<Message, State>({ join: (host) => new Paxos(host) }),
})
