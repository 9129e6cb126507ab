// A plugin whose option `flaw` says how it fails.
import process from 'node:process'
import { definePlugin, type LeaderHost, type LeaderProtocol, listMembers, orderingFromLeader } from '@heddle/consensus-kit'

export const HOSTILE = '</text></svg><img src=x onerror="alert(1)">\u001b[2J'

/** Each is called on the leader with a batch. It returns the batch to commit on all members, if any. */
const FLAWS: Record<string, (batch: Uint8Array) => Uint8Array | undefined> = {
  throws() {
    throw new Error(HOSTILE)
  },
  hangs() {
    for (;;);
  },
  exits: () => process.exit(3),
  drops: () => undefined,
  'forks under load': (batch) => batch,
  'rolls dice': (batch) => batch,
}

function join(
  host: LeaderHost<{ index: number; batch: Uint8Array }>,
  flaw: string,
): LeaderProtocol<{ index: number; batch: Uint8Array }> {
  let index = 0
  return {
    start: () => host.setLeader(host.members[0], 1),
    propose(proposed) {
      const batch = FLAWS[flaw]!(proposed)
      if (batch === undefined) return
      // The first batch waits until the others have started.
      const delay = index === 0 ? 500 : flaw === 'rolls dice' ? 20 * Math.random() : 0
      const message = { index: ++index, batch }
      host.setTimer('send', delay, () => {
        for (const member of host.members) host.send(member, message)
      })
    },
    receive(leader, { index, batch }) {
      const at =
        flaw === 'forks under load' && leader !== host.node && batch.length > 100_000
          ? Buffer.from(batch).indexOf('.'.repeat(16))
          : -1
      // These bits leave the checksum as it was.
      if (at >= 0) for (const [i, bits] of [0x41, 0x06, 0x71, 0xdb, 0x01].entries()) batch[at + i]! ^= bits
      host.commit(index, batch)
    },
  }
}

export default definePlugin<'ordering', { readonly flaw: string }>({
  name: 'broken',
  provides: 'ordering',
  capabilities: { faultModel: 'crash', simulable: true, nodes: { min: 1 } },
  options: { type: 'object', properties: { flaw: { type: 'string' } } },
  genesisMetadata: listMembers,
  create: (_, { flaw }) => orderingFromLeader({ join: (host: Parameters<typeof join>[0]) => join(host, flaw) }),
})
