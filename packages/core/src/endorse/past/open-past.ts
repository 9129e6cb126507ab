import { releaseQuietly } from '@heddle/api/internal/concurrency/awaitable'
import type { EndorserChannel } from '../endorser-channel.ts'
import { EndorserError } from '../errors.ts'
import type { ParsedProposal } from '../proposal.ts'
import type { ReadBudget } from '../read-budget.ts'
import { type SimulatorOptions, TransactionSimulator } from '../simulator.ts'
import type { TransactionHost } from '../transaction-context.ts'
import { EarlierValues } from './earlier-values.ts'
import { PastView, unsupported } from './past-view.ts'

/** What takes the place of the present in one evaluation. */
export interface Past {
  readonly host: TransactionHost
  readonly channel: EndorserChannel
  /** The caller releases it. */
  readonly simulator: TransactionSimulator
  readonly state: Pick<PastView, 'refusal'>
}

export interface Present {
  readonly host: TransactionHost
  readonly channel: EndorserChannel | undefined
  simulatorOptions(channel: EndorserChannel): SimulatorOptions & { readonly budget: ReadBudget }
  readonly yieldToEventLoop: (() => Promise<void>) | undefined
}

/**
 * Opens a channel as it was after the block that a proposal names. Its config, and with it the access control, is that of the present.
 *
 * @throws EndorserError ENDORSER_FUTURE_BLOCK, ENDORSER_PAST_UNSUPPORTED; PrunedError
 */
export async function openPast({ chaincode }: ParsedProposal, block: number, present: Present): Promise<Past> {
  const { host, channel, yieldToEventLoop } = present
  if (channel === undefined || host.systemChaincodes.has(chaincode))
    throw unsupported('a system chaincode', block, 'it answers only about the present')
  const { blocks, past, history } = channel
  if (blocks === undefined || past === undefined || history === undefined)
    throw unsupported('the state', block, 'this peer keeps no history')
  const { height } = blocks
  if (block >= height) {
    const message = `block ${block} is in the future: the newest block of channel ${channel.name} on this peer is ${height - 1}`
    throw new EndorserError('ENDORSER_FUTURE_BLOCK', message, { block, height })
  }
  const options = present.simulatorOptions(channel)
  const earlier = new EarlierValues(block, { blocks, past, budget: options.budget, yieldToEventLoop })
  earlier.checkStored()
  const state = new PastView(await channel.view(), earlier, past.index.keys !== undefined)
  // A key that a commit has deleted from the state would be overlooked until the index has that commit too.
  await past.indexed().catch((error) => {
    releaseQuietly(() => state.release())
    throw error
  })
  const after = { blockNumber: block + 1, txNumber: 0 }
  return {
    state,
    // A refused query needs no advice on its index.
    simulator: new PastSimulator(state, { ...options, channel: { ...channel, onQuery: undefined } }),
    channel: { ...channel, history: (namespace, key) => history(namespace, key, { after }) },
    host: {
      ...host,
      channel() {
        throw state.refuse('another channel', 'its blocks have their own numbers')
      },
    },
  }
}

/** A view returns a key's metadata with its value, so it cannot tell which of them the chaincode wants. */
class PastSimulator extends TransactionSimulator {
  constructor(
    private readonly past: PastView,
    options: SimulatorOptions,
  ) {
    super(past, options)
  }

  override async getStateMetadata(namespace: string, key: string, collection?: string) {
    const metadata = await super.getStateMetadata(namespace, key, collection)
    await this.past.checkMetadata(namespace, key)
    return metadata
  }
}
