import { definePlugin, listMembers, orderingFromLeader } from '@heddle/consensus-kit'
import type { Message, State } from './messages.ts'
import { Paxos } from './paxos.ts'

/** The bug of the tutorial: a new leader fetches what its voters have committed, and takes everything else for undecided. */
class FirstAttempt extends Paxos {
  protected override inherited(): undefined {
    return undefined
  }
}

export default definePlugin<'ordering'>({
  name: 'first-attempt',
  provides: 'ordering',
  capabilities: { faultModel: 'crash', simulable: true, nodes: { min: 3 } },
  genesisMetadata: listMembers,
  create: () => orderingFromLeader<Message, State>({ join: (host) => new FirstAttempt(host) }),
})
