import { type BatchingConfig, batchingProperties, definePlugin, orderingFromLeader } from '@heddle/consensus-kit'

/** Options of the solo plugin. The package README describes them. */
export type SoloOptions = BatchingConfig

/**
 * Single-node ordering for development and tests. Acknowledged envelopes are on disk, but solo is not fault tolerant: nothing is
 * ordered while the node is down, and losing its disk loses the chain.
 */
export const solo = definePlugin<'ordering', SoloOptions>({
  name: '@heddle/consensus-solo',
  provides: 'ordering',
  capabilities: { consensusType: 'solo', faultModel: 'none', simulable: true, nodes: { min: 1, max: 1 } },
  options: { type: 'object', additionalProperties: false, properties: batchingProperties },
  create: (_context, options) =>
    orderingFromLeader({
      ...options,
      isStateless: true,
      // There is no other orderer that a client could turn to.
      submitTimeout: Number.POSITIVE_INFINITY,
      join: (host) => ({
        start: () => host.setLeader(host.node, 1),
        propose: (batch) => host.commit(host.lastIndex + 1, batch),
      }),
      // Solo stores nothing for a channel except its blocks.
      forget: async () => {},
    }),
})

export default solo
