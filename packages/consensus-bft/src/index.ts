import { definePlugin, findConsenter, resolveBatching } from '@heddle/consensus-kit'
import { checkConfig } from './config-rules.ts'
import { VOTES_FOLDER } from './driver/vote-log.ts'
import { MIN_CONSENTERS } from './limits.ts'
import { MAX_CONSENTERS } from './messages/codec.ts'
import { type BftOptions, bftMetadata, optionsSchema, resolveTimeouts } from './options.ts'
import { BftOrdering } from './ordering/bft-ordering.ts'

export { BftError } from './errors.ts'
export { type BftOptions, type BftTimeouts, bftMetadata, DEFAULT_TIMEOUTS } from './options.ts'

/**
 * Byzantine-fault-tolerant ordering with QBFT, embedded in the ordering nodes. A channel with 3f + 1 consenters keeps one
 * chain, and keeps extending it, while f of them behave arbitrarily. On the ledger it appears as Fabric's `BFT`.
 */
export const bft = definePlugin<'ordering', BftOptions>({
  name: '@heddle/consensus-bft',
  provides: 'ordering',
  capabilities: {
    consensusType: 'BFT',
    faultModel: 'byzantine',
    simulable: true,
    nodes: { min: MIN_CONSENTERS, max: MAX_CONSENTERS },
  },
  options: optionsSchema,
  nodeFolders: () => [VOTES_FOLDER],
  genesisMetadata: (_, options) => bftMetadata(options),
  create(_, options) {
    resolveTimeouts(options)
    const batching = resolveBatching(options)
    return {
      async start() {},
      async stop() {},
      join: (host) => new BftOrdering(host, batching),
      validateMetadata: checkConfig,
      isConsenter: (config, identity) => findConsenter(config, identity) !== undefined,
    }
  },
})

export default bft
