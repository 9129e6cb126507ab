import type { Service } from '@heddle/api/service'
import type { Lifecycle } from '@heddle/api/utilities'
import { messageOf } from '@heddle/api/utilities'
import type { Resolver } from '@heddle/core'
import { Tokens } from '@heddle/core'
import { Context } from '@heddle/core/internal/compose/context'
import type { LoadedService } from '@heddle/core/internal/compose/plugins/network-plugins'
import { pluginStep } from '@heddle/core/internal/compose/plugins/plugin-step'
import type { Scope } from '@heddle/core/internal/compose/scope'
import type { LedgerReader } from '@heddle/core/internal/node/peer/ledger-reader'
import { CommitFeed } from './commit-feed.ts'
import type { PeerHost } from './peer-host.ts'
import type { ServiceStatus } from './service.ts'

/** Runs a service plugin for one start of a peer, as services of the container: one in the node scope and one in each channel scope. */
export class HostedService {
  private readonly ledgers = new Map<string, LedgerReader>()
  private readonly feeds = new Set<CommitFeed>()
  private service: Service | undefined

  constructor(private readonly loaded: LoadedService) {}

  /**
   * Creates the plugin's service.
   *
   * @throws PluginError PLUGIN_CREATE_FAILED
   */
  async forNode(scope: Scope, host: PeerHost): Promise<Lifecycle> {
    const { name, plugin } = this.loaded
    const context = scope.get(Context.PluginContext)
    const service = await plugin.create(context)
    this.service = service
    return {
      start: () => pluginStep(plugin, context, () => service.start({ ...host, name, channels: this.ledgers })),
      stop: async () => service.stop(),
    }
  }

  /** Shows a channel to the service and delivers its blocks, for as long as the channel is open. */
  forChannel(scope: Resolver): Lifecycle {
    const { name, plugin } = this.loaded
    const service = this.service!
    const channel = scope.resolve(Tokens.ChannelName)
    const ledger = scope.resolve(Tokens.LedgerReader)
    const environment = scope.resolve(Tokens.Environment)
    const feed = service.onCommit && new CommitFeed({ name, plugin: plugin.name, service, channel, ledger, environment })
    return {
      start: async () => {
        this.ledgers.set(channel, ledger)
        if (feed !== undefined) this.feeds.add(feed)
        feed?.start()
      },
      stop: async () => {
        await feed?.stop()
        if (feed !== undefined) this.feeds.delete(feed)
        this.ledgers.delete(channel)
      },
    }
  }

  status(): ServiceStatus {
    const { name, plugin } = this.loaded
    return { name, plugin: plugin.name, channels: [...this.feeds].map((feed) => feed.progress()), details: this.details() }
  }

  private details(): ServiceStatus['details'] {
    try {
      return this.service?.status?.() ?? {}
    } catch (error) {
      // A failing plugin must not hide the rest of the peer's status.
      return { error: messageOf(error) }
    }
  }
}
