import { definePlugin } from '@heddle/consensus-kit'
import {
  type BftOptions,
  bftMetadata,
  bftOptionsSchema,
  MAX_CONSENTERS,
  MIN_CONSENTERS,
  orderingFromQuorum,
} from '@heddle/consensus-kit/quorum'
import { readFormerRecord } from './former-log.ts'
import { type Lock, Qbft, STEPS, type Step } from './qbft.ts'

export { BftError, type BftOptions, type BftTimeouts, bftMetadata, DEFAULT_TIMEOUTS } from '@heddle/consensus-kit/quorum'

/** The folder on an orderer's disk with the vote logs of all its channels. */
const VOTES_FOLDER = 'bft'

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
  options: bftOptionsSchema,
  nodeFolders: () => [VOTES_FOLDER],
  genesisMetadata: (_, options) => bftMetadata(options),
  check: (_, options) => void bftMetadata(options),
  create: (_, options) =>
    orderingFromQuorum<Step, Lock>({
      ...options,
      steps: STEPS,
      join: (host) => new Qbft(host),
      formerLog: { folder: VOTES_FOLDER, read: readFormerRecord },
    }),
})

export default bft
