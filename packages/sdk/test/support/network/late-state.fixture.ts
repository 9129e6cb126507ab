import { definePlugin } from '@heddle/sdk'
import { MemoryStateDB } from '@heddle/storage/internal/state-db/memory/memory-state-db'

/** Returns an in-memory state database plugin. On the given peer, commits after the genesis block wait for `disk`. */
export function lateState(peer: string, disk: () => Promise<void>) {
  class LateStateDB extends MemoryStateDB {
    override async commit(...args: Parameters<MemoryStateDB['commit']>) {
      if (args[1].blockNumber > 0) await disk()
      return super.commit(...args)
    }
  }
  return definePlugin<'stateDb'>({
    name: 'late-state',
    provides: 'stateDb',
    capabilities: { durable: false, snapshot: true, richQuery: false },
    create: ({ node }) => ({
      open: async () => (node === peer ? new LateStateDB() : new MemoryStateDB()),
      close: async () => {},
    }),
  })
}
