import type { OrderingService, PluginContext } from '@heddle/api'
import type { OrderingCapabilities } from '@heddle/api/internal/ports/consenter'
import { coreToken } from '@heddle/api/internal/ports/tokens'
import type { ChannelHost, Consenter, OrderingConfig, Tip } from '@heddle/api/ordering-service'
import { OrderError } from '@heddle/api/ordering-service'
import { Mutex } from '@heddle/api/utilities'
import { awaitAll } from '@heddle/core/internal/concurrency/await-all'
import type { OrderingSetup } from '../compose/plugins/ordering-setup.ts'
import type { OrderingSetups } from '../compose/plugins/ordering-setups.ts'

export const ConsenterSetToken = coreToken<ConsenterSet>('ConsenterSet')

interface RunningPlugin {
  readonly setup: OrderingSetup
  readonly capabilities: OrderingCapabilities
  readonly folders: readonly string[]
  readonly consenter: Consenter
}

/** The ordering plugins of one orderer. Each call goes to the plugin for the consensus type of the channel concerned. */
export class ConsenterSet implements Consenter {
  private readonly running = new Map<string, RunningPlugin>()
  private readonly mutex = new Mutex()
  /** A plugin that is starting. `stop` does not wait for it, because its start may wait for other nodes. */
  private starting: Consenter | undefined
  private isStopped = false

  constructor(
    private readonly setups: OrderingSetups,
    private readonly context: PluginContext,
  ) {}

  /** Starts the plugins that this orderer is meant to run. One that is not configured may be missing; its channels then wait. */
  async start(): Promise<void> {
    const { setups, context } = this
    for (const setup of setups.all) {
      if (!setups.includes(setup.consensusType, context.node)) continue
      try {
        await this.open(setup.consensusType)
      } catch (err) {
        if (setup === setups.preferred) throw err
        context.environment.logger.warn(
          { err, plugin: setup.name },
          'failed to start an ordering plugin other than the configured one',
        )
      }
    }
  }

  async stop(): Promise<void> {
    this.isStopped = true
    const consenters = [...this.running.values()].map(({ consenter }) => consenter)
    await awaitAll([...consenters, ...(this.starting === undefined ? [] : [this.starting])].map((each) => each.stop()))
  }

  /**
   * Returns the plugin for a consensus type, and starts it if necessary.
   *
   * @throws OrderError ORDER_CONFIG_REFUSED if this orderer is not meant to run it; PluginError
   */
  open(consensusType: string): Promise<Consenter> {
    return this.mutex.run(async () => {
      const { setups, context } = this
      const setup = setups.get(consensusType)
      if (setup === undefined || !setups.includes(consensusType, context.node)) throw this.notConfigured(consensusType)
      const known = this.running.get(consensusType)
      if (known?.setup === setup) return known.consenter
      // It served an earlier epoch or a failed attempt, possibly with other options.
      this.running.delete(consensusType)
      await known?.consenter.stop()
      const plugin = await setups.load(setup)
      const consenter = await plugin.create(context)
      this.starting = consenter
      try {
        await consenter.start()
      } catch (error) {
        await consenter.stop().catch(() => {})
        throw error
      } finally {
        this.starting = undefined
      }
      if (this.isStopped) await consenter.stop()
      else this.running.set(consensusType, { setup, capabilities: plugin.capabilities, folders: plugin.nodeFolders(), consenter })
      return consenter
    })
  }

  /** Returns whether this orderer runs the plugin for a consensus type. */
  runs(consensusType: string): boolean {
    const known = this.running.get(consensusType)
    return known !== undefined && known.setup === this.setups.get(consensusType)
  }

  /** The entries of the node's folder that the running plugins declare. */
  get folders(): readonly string[] {
    return [...this.running.values()].flatMap(({ folders }) => folders)
  }

  capabilitiesOf(consensusType: string): OrderingCapabilities | undefined {
    return this.running.get(consensusType)?.capabilities
  }

  join(host: ChannelHost): OrderingService {
    return this.consenter(host.config).join(host)
  }

  validateMetadata(previous: OrderingConfig | undefined, next: OrderingConfig): void {
    this.consenter(next).validateMetadata(previous, next)
  }

  /** Without the plugin, any orderer may be a consenter. */
  isConsenter(config: OrderingConfig, identity: Uint8Array): boolean {
    return this.running.get(config.consensusType)?.consenter.isConsenter(config, identity) ?? true
  }

  generationOf(config: OrderingConfig, tip: Tip): number | undefined {
    return this.running.get(config.consensusType)?.consenter.generationOf?.(config, tip)
  }

  /** Defined only if every plugin can forget a channel. */
  get forget(): Consenter['forget'] & {} {
    const consenters = [...this.running.values()].map(({ consenter }) => consenter)
    if (consenters.some((each) => each.forget === undefined)) return undefined as never
    return (channel) => awaitAll(consenters.map((each) => each.forget!(channel)))
  }

  private consenter({ consensusType }: OrderingConfig): Consenter {
    if (this.runs(consensusType)) return this.running.get(consensusType)!.consenter
    const { node } = this.context
    throw new OrderError('ORDER_UNAVAILABLE', `${node} does not run ${consensusType}`, { node, consensusType })
  }

  private notConfigured(consensusType: string): OrderError {
    const { node } = this.context
    const message = `${node} is not configured to run ${consensusType}; restart it with that plugin under 'ordering'`
    return new OrderError('ORDER_CONFIG_REFUSED', message, { node, consensusType })
  }
}
