// A plugin whose option `flaw` says how it fails.
import process from 'node:process'
import { definePlugin, type LeaderHost, listMembers, orderingFromLeader } from '@heddle/consensus-kit'

export const HOSTILE = '</text></svg><img src=x onerror="alert(1)">\u001b[2J'

const FLAWS: Record<string, () => void> = {
  throws() {
    throw new Error(HOSTILE)
  },
  hangs() {
    for (;;);
  },
  exits: () => process.exit(3),
  drops() {},
}

export default definePlugin<'ordering', { readonly flaw: string }>({
  name: 'broken',
  provides: 'ordering',
  capabilities: { faultModel: 'crash', simulable: true, nodes: { min: 1 } },
  options: { type: 'object', properties: { flaw: { type: 'string' } } },
  genesisMetadata: listMembers,
  create: (_, { flaw }) =>
    orderingFromLeader({
      join: (host: LeaderHost) => ({ start: () => host.setLeader(host.members[0], 1), propose: FLAWS[flaw]! }),
    }),
})
