import { Mutex } from '@heddle/api/utilities'
import { type ChannelHost, definePlugin, findConsenter, type OrderingService, type Submission } from '@heddle/consensus-kit'

/** The smallest plugin for a BFT channel: its only consenter is the quorum, and each envelope gets its own block. */
export const singleConsenter = definePlugin<'ordering'>({
  name: 'single-consenter',
  provides: 'ordering',
  capabilities: { consensusType: 'BFT', faultModel: 'byzantine', simulable: false, nodes: { min: 1, max: 1 } },
  create: () => ({
    faultModels: ['byzantine'],
    async start() {},
    async stop() {},
    join,
    validateMetadata() {},
    isConsenter: (config, identity) => findConsenter(config, identity) !== undefined,
  }),
})

function join(host: ChannelHost): OrderingService {
  const mutex = new Mutex()
  const order = ({ envelope }: Submission, isConfig: boolean) =>
    mutex.run(async () => {
      const batch = { envelopes: [envelope], isConfig }
      const consenterMetadata = new Uint8Array(0)
      await host.verify(batch)
      const signature = await host.signBlock(host.draft(host.tip, batch, consenterMetadata))
      const { number, durable } = host.decide({ batch, consenterMetadata, signatures: [signature] })
      await durable
      return { blockNumber: number }
    })
  return {
    async start() {},
    async stop() {},
    submit: (submission) => order(submission, false),
    configure: (submission) => order(submission, true),
    receive() {},
    adopted() {},
    status: () => ({}),
    failed: Promise.withResolvers<never>().promise,
  }
}
