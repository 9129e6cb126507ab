import { HeddleError } from '@heddle/api'
import type { Block } from '@heddle/api/ledger'
import { Onboarding } from './onboarding.ts'
import type { OrdererComponents, ParticipationInfo } from './participation.ts'

export interface OnboardingChannelsDeps {
  /** Returns the names of the other orderers that may have a channel. */
  readonly others: (channel: string) => readonly string[]
  /** Called when all blocks up to the join block are durable. It activates the channel, unless the signal has aborted. */
  readonly onComplete: (channel: string, genesis: Block, signal: AbortSignal) => Promise<void>
  /** Called when the join block is rejected. It removes the channel's data, unless the signal has aborted. */
  readonly onRejected: (channel: string, signal: AbortSignal) => Promise<void>
}

interface Entry {
  readonly relation: ParticipationInfo['consensusRelation']
  readonly onboarding: Onboarding
  readonly abort: AbortController
  /** Resolves when fetching has ended. */
  fetched: Promise<unknown>
  /** Resolves when the completion or rejection callback has also finished. */
  done: Promise<void>
  failed: boolean
}

/** The channels that an orderer is joining with a config block after the genesis block, and those for which this failed. */
export class OnboardingChannels {
  private readonly deps: OnboardingChannelsDeps
  private readonly entries = new Map<string, Entry>()

  constructor(deps: OnboardingChannelsDeps) {
    this.deps = deps
  }

  get names(): readonly string[] {
    return [...this.entries.keys()]
  }

  info(channel: string): ParticipationInfo | undefined {
    const entry = this.entries.get(channel)
    if (entry === undefined) return undefined
    const { relation, onboarding, failed } = entry
    return {
      name: channel,
      consensusRelation: relation,
      status: failed ? 'failed' : 'onboarding',
      height: failed ? 0 : onboarding.height,
    }
  }

  /** Fetches the blocks in the background, resuming an earlier attempt if there was one. */
  start(components: OrdererComponents, joinBlock: Block, relation: ParticipationInfo['consensusRelation']): void {
    const channel = joinBlock.envelope(0).channelId
    const blocks = components.blockStores
    const { environment } = components
    const onboarding = new Onboarding({
      channel,
      joinBlock,
      blocks: { open: (name) => blocks.open(name), remove: async (name) => blocks.remove?.(name) },
      others: this.deps.others(channel),
      environment,
      provider: components.provider,
      signer: components.signer,
    })
    const abort = new AbortController()
    const { signal } = abort
    const fetched = onboarding.run(signal)
    const entry: Entry = { relation, onboarding, abort, fetched: fetched.catch(() => {}), done: Promise.resolve(), failed: false }
    this.entries.set(channel, entry)
    const logger = environment.logger.child({ subsystem: 'order', channel })
    entry.done = fetched
      .then(async (genesis) => {
        if (genesis === undefined) return
        await this.deps.onComplete(channel, genesis, signal)
        if (this.entries.get(channel) === entry) this.entries.delete(channel)
      })
      .catch(async (err: unknown) => {
        if (signal.aborted) return
        entry.failed = true
        logger.error({ err, block: joinBlock.number }, 'failed to join channel')
        components.onHalt(err)
        if (err instanceof HeddleError && JOIN_REJECTIONS.has(err.code)) await this.deps.onRejected(channel, signal)
      })
      .catch((err: unknown) => logger.error({ err }, 'failed to remove the data of a rejected channel'))
  }

  /** Stops fetching a channel's blocks. Those already fetched are kept. */
  async cancel(channel: string): Promise<void> {
    const entry = this.entries.get(channel)
    entry?.abort.abort()
    await entry?.fetched
    this.entries.delete(channel)
  }

  /** Stops all fetching. It resumes at the node's next start. */
  async stop(): Promise<void> {
    const entries = [...this.entries.values()]
    for (const { abort } of entries) abort.abort()
    await Promise.all(entries.map(({ done }) => done))
    this.entries.clear()
  }
}

/** Any other error is an infrastructure failure: the fetched blocks are valid, and the next start resumes from them. */
const JOIN_REJECTIONS: ReadonlySet<string> = new Set(['ORDER_JOIN_BLOCK_REFUSED', 'NETWORK_CHANNEL_KNOWN'])
