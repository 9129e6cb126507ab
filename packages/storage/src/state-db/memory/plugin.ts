import type { Plugin } from '@heddle/api'
import { MemoryStateDB } from './memory-state-db.ts'

/** In-memory world state. It is rebuilt from the blocks at each start. */
export const memoryStateDb: Plugin<'stateDb', Record<string, never>> = {
  name: '@heddle/storage/memory',
  provides: 'stateDb',
  api: 1,
  capabilities: { durable: false, snapshot: true, richQuery: true },
  options: { type: 'object', additionalProperties: false, properties: {} },
  create: () => ({ open: async () => new MemoryStateDB(), close: async () => {} }),
}
