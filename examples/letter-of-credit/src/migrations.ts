import { ConfigEnvelope, ConsensusType, HeaderType } from '@heddle/api/model'
import { loadPlugin, type Network, type NetworkConfig } from '@heddle/sdk'
import { type OrdererDefinition } from '@heddle/sdk/types'
import type { Reporter } from './reporter.ts'

/** The number of orderers needed to tolerate one fault, by fault model. */
const ORDERERS = { none: 1, crash: 3, byzantine: 4 } as const
const STEPS_BETWEEN_MIGRATIONS = 5

/** Returns the number of orderers with which a plugin tolerates one fault. */
export async function orderersFor(use: string, config: NetworkConfig): Promise<number> {
  const { capabilities } = await loadPlugin('ordering', { use, options: {} }, config.base)
  const { min, max = Number.POSITIVE_INFINITY } = capabilities.nodes
  return Math.min(Math.max(ORDERERS[capabilities.faultModel], min), max)
}

/** Moves the channel to one plugin after another while the scenario runs. */
export class Migrations {
  /** For how many milliseconds each migration paused writes. */
  readonly pauses: number[] = []
  private readonly network: Network
  private readonly channel: string
  private readonly remaining: string[]
  private readonly reporter: Reporter
  private steps = 0

  constructor(network: Network, channel: string, plugins: readonly string[], reporter: Reporter) {
    this.network = network
    this.channel = channel
    this.remaining = [...plugins]
    this.reporter = reporter
  }

  async afterStep(): Promise<void> {
    if (++this.steps % STEPS_BETWEEN_MIGRATIONS === 0) await this.next()
  }

  /** Runs the migrations for which the scenario was too short. */
  async finish(): Promise<void> {
    while (this.remaining.length > 0) await this.next()
  }

  /** Counts the config blocks in the ledger that changed the consensus type. */
  async count(): Promise<number> {
    const types: string[] = []
    for await (const block of this.network.channel(this.channel).blocks()) {
      const envelope = block.envelope(0)
      if (envelope.type !== HeaderType.CONFIG) continue
      const orderer = ConfigEnvelope.decode(envelope.data).config!.channelGroup!.groups.get('Orderer')!
      types.push(ConsensusType.decode(orderer.values.get('ConsensusType')!.value).type)
    }
    return types.filter((type, index) => index > 0 && type !== types[index - 1]).length
  }

  private async next(): Promise<void> {
    const ordering = this.remaining.shift()
    if (ordering === undefined) return
    const { config } = this.network
    const { name: organization, mspId, group } = config.orderers[0]!
    const orderers: OrdererDefinition = { organization, mspId, group, nodes: await orderersFor(ordering, config) }
    const channel = this.network.channel(this.channel)
    const { plan, handoverBlock, writePauseMs } = await channel.migrate({ ordering, orderers, allowWeakerFaultModel: true })
    if (writePauseMs === undefined) return this.reporter.note(`${plan.to.plugin} already orders the channel`)
    this.pauses.push(Math.round(writePauseMs))
    this.reporter.note(
      `migrated to ${plan.to.plugin} (orderers: ${plan.to.orderers.length}) at block ${handoverBlock}; writes paused for ${this.pauses.at(-1)} ms`,
    )
  }
}
