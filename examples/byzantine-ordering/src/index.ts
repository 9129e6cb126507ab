import { definePlugin } from '@heddle/consensus-kit'
import { type BftOptions, bftMetadata, bftOptionsSchema, orderingFromQuorum } from '@heddle/consensus-kit/quorum'
import { STEPS, type State, type Step, Tendermint } from './tendermint.ts'

/** Byzantine-fault-tolerant ordering with Tendermint: 3f + 1 orderers tolerate f that lie. */
export default definePlugin<'ordering', BftOptions>({
  name: 'tendermint',
  provides: 'ordering',
  capabilities: { faultModel: 'byzantine', simulable: true, nodes: { min: 4 } },
  options: bftOptionsSchema,
  genesisMetadata: (_, options) => bftMetadata(options),
  create: (_, options) => orderingFromQuorum<Step, State>({ ...options, steps: STEPS, join: (host) => new Tendermint(host) }),
})
