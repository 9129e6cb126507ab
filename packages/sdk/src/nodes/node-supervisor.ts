import { HeddleError } from '@heddle/api'
import type { Signer } from '@heddle/api/identity'
import { RetrierToken } from '@heddle/api/internal/concurrency/retrier'
import { ConfigError } from '@heddle/api/internal/config/errors'
import { DataFolder } from '@heddle/api/internal/files/data-folder'
import type { Token } from '@heddle/api/internal/ports/tokens'
import type { Transport } from '@heddle/api/transport'
import type { Container } from '@heddle/core'
import { Tokens } from '@heddle/core'
import type { NodeScope } from '@heddle/core/internal/compose/container'
import { Context } from '@heddle/core/internal/compose/context'
import type { Provider } from '@heddle/core/internal/compose/provider'
import { Scope } from '@heddle/core/internal/compose/scope'
import { awaitAll } from '@heddle/core/internal/concurrency/await-all'
import { keepAlive } from '@heddle/core/internal/concurrency/keep-alive'
import { NodeError } from '@heddle/core/internal/node/errors'
import { RotatingSignerToken } from '../compose/node-defaults.ts'
import { ProcessContext } from '../compose/process-context.ts'
import type { ChannelRecord } from '../directory/channel-record.ts'
import type { ChannelObserver } from '../features/status/channel-observer.ts'
import { ChannelObserverToken } from '../features/status/channel-observer.ts'
import { ClosedRepairToken } from '../features/upkeep/closed-repair.ts'
import { DiskWatch, DiskWatchToken } from '../features/upkeep/disk-watch.ts'
import { isStateBehind, SelfRestart } from '../features/upkeep/self-restart.ts'
import { delegateTls, signerOf } from '../pki/external-key.ts'
import type { Member } from '../pki/identities.ts'
import type { NodeDeps } from './node-deps.ts'
import { NodeDepsToken, SupervisionToken } from './node-deps.ts'
import { NodeLifecycle } from './node-lifecycle.ts'

/** Starts and stops a peer or orderer of this process. It outlives restarts: each start opens a new node scope. */
export abstract class NodeSupervisor<N extends { stop(): Promise<void> }, D extends NodeDeps = NodeDeps> {
  readonly name: string
  readonly mspId: string
  readonly disk: DiskWatch
  protected readonly deps: D
  protected readonly lifecycle: NodeLifecycle
  protected readonly selfRestart: SelfRestart
  protected readonly channelScopes = new Map<string, Scope>()
  /** Undefined while the node is stopped. */
  protected scope: Scope | undefined
  /** Undefined until the node has started. Its channels open afterwards. */
  protected current: N | undefined
  /** What the node is doing, as in `opening channel main`. It is reported only during a start. */
  protected activity = ''
  private startingScope: Scope | undefined
  private readonly info: NodeScope
  private credentials: Member
  private rotateSigner: ((member: Member) => void) | undefined
  private openedTransport: Transport | undefined
  private isDropped = false
  /** Counts the calls of `stop`, after which a restart that was in progress must not be repeated. */
  private stops = 0
  private restarting = Promise.resolve()

  constructor(deps: D, name: string, role: NodeScope['role'], member: Member) {
    this.deps = deps
    this.name = name
    this.mspId = member.mspId
    this.info = { name, role, mspId: member.mspId }
    this.credentials = member
    this.lifecycle = new NodeLifecycle(name)
    const { folder } = deps.scope.get(Context.Config)
    const environment = { clock: deps.scope.get(Tokens.Clock), logger: deps.scope.get(Tokens.Logger).child({ node: name }) }
    this.disk = new DiskWatch(folder === undefined ? undefined : new DataFolder(folder).node(name), environment)
    this.selfRestart = new SelfRestart(environment, () => this.restart())
  }

  /** Calls `openScope` and `ownNode`, starts the node, sets `current` and opens the channels. */
  protected abstract run(scope: Scope): Promise<void>

  /** Runs first when the node stops. */
  protected abstract beforeStop(): Promise<void> | void

  /** Adds the node's own services to its scope, or to that of a channel. */
  protected addServices(_container: Container, _scope: Scope, _kind: 'node' | 'channel'): void {}

  /** The node's current certificate and key. */
  get member(): Member {
    return this.credentials
  }

  /** Undefined while the node is stopped. */
  get node(): N | undefined {
    return this.current
  }

  /** Whether the node is neither running nor starting. */
  get isStopped(): boolean {
    return this.scope === undefined
  }

  /** Undefined while the node is stopped. */
  get transport(): Transport | undefined {
    return this.current === undefined ? undefined : this.openedTransport
  }

  /** Undefined while the node is stopped. */
  get signer(): Signer | undefined {
    return this.scope?.find(Tokens.Signer)
  }

  /** Returns a component of one of the node's channels, if it exists. */
  find<T>(channel: string, token: Token<T>): T | undefined {
    return this.channelScopes.get(channel)?.find(token)
  }

  /** The observers of the channels that the node serves. */
  get observers(): readonly ChannelObserver[] {
    return this.current === undefined
      ? []
      : [...this.channelScopes.values()].flatMap((scope) => scope.find(ChannelObserverToken) ?? [])
  }

  /** Why the node is waiting for a backend; undefined if it is not. */
  get notReadyReason(): string | undefined {
    return this.scope?.find(RetrierToken)?.notReadyReason
  }

  /** What the node is doing to start; undefined if it is stopped or has started. */
  get starting(): string | undefined {
    const { failure } = this.selfRestart
    if (this.scope === undefined) return failure && `trying to restart, which has failed: ${failure}`
    for (const scope of this.channelScopes.values())
      if (scope.find(ClosedRepairToken)) return scope.get(ClosedRepairToken).activity
    return this.scope === this.startingScope ? this.activity : undefined
  }

  /** Uses another certificate for signatures and new connections. Open connections continue. */
  rotate(member: Member): void {
    this.credentials = member
    this.rotateSigner?.(member)
    this.deps.scope.get(ProcessContext.Resources).wire?.rotate(member)
    this.deps.scope.get(ProcessContext.Hub).rotate(member)
  }

  /** Prevents any further start. The node is no longer part of the network, which would therefore not stop it. */
  drop(): void {
    this.isDropped = true
  }

  start(): Promise<void> {
    return this.lifecycle.start(() => this.startUp())
  }

  async stop(): Promise<void> {
    this.stops++
    this.selfRestart.cancel()
    await awaitAll([this.disk.cancel(), this.lifecycle.stop(() => this.shutDown()), this.restarting])
  }

  /** Stops the node and starts it again, unless `stop` is called meanwhile. */
  protected restart(): Promise<void> {
    // A store whose write has failed may fail to close too.
    this.lifecycle.stop(() => this.shutDown()).catch(() => {})
    const started = this.start()
    this.restarting = started.catch(() => {})
    return started
  }

  /**
   * Restarts the node if a channel has halted because of a failure of the system, or because the state database has lost data.
   *
   * @param scope the node's when it opened the channel
   */
  protected onHalt(scope: Scope, error: unknown): void {
    if (this.scope !== scope) return
    this.disk.resumeAfter(error, scope.get(Tokens.Disk), () => this.restart())
    if (isStateBehind(error)) this.selfRestart.request('the state database has lost data')
  }

  protected async openScope(scope: Scope, providers: readonly Provider[]): Promise<void> {
    const { member, info } = this
    scope.set(Tokens.NodeName, this.name).set(Context.Node, info).set(ProcessContext.Member, member).set(NodeDepsToken, this.deps)
    scope.set(DiskWatchToken, this.disk)
    await scope.open(providers, (container) => {
      this.addServices(container, scope, 'node')
      return this.deps.overrides.node?.(container, info)
    })
    this.openedTransport = scope.get(Tokens.Transport)
    const signer = scope.get(RotatingSignerToken)
    const provider = scope.get(Tokens.IdentityProvider)
    this.rotateSigner = (next) => signer.rotate(signerOf(provider, next))
    // The certificate may have been renewed while the scope was opening.
    if (this.member !== member) this.rotate(this.member)
    if (member.isKeyExternal === true) await this.useExternalKey(scope)
  }

  /** Delegates to a TLS key, and starts the transport with it. A key that cannot be used therefore fails the start. */
  private async useExternalKey(scope: Scope): Promise<void> {
    const { member } = this
    const tls = await delegateTls(member, scope.get(Tokens.Signer))
    // A renewal in the meantime has brought its own delegation.
    if (this.member === member) this.rotate({ ...member, tls })
    scope.assertOpen()
    await this.deps.scope.get(ProcessContext.Resources).wire?.start(this.name)
  }

  /** Makes the scope stop the node first, then the channel scopes, and then its own components. */
  protected ownNode(scope: Scope, node: N): void {
    scope.own('channels', () => awaitAll([...this.channelScopes.values()].map((channel) => channel.stop())))
    scope.own(this.info.role, () => node.stop())
  }

  /** Returns a new, unopened scope for a channel. */
  protected addChannelScope(parent: Scope, { name, genesis }: ChannelRecord): Scope {
    const scope = new Scope('channel', `${name} of ${this.name}`, parent).set(Tokens.ChannelName, name)
    if (genesis !== undefined) scope.set(Context.Genesis, genesis)
    scope.set(SupervisionToken, {
      restart: () => this.restartForRepair(parent),
      halted: (error) => this.onHalt(parent, error),
      report: (activity) => {
        parent.assertOpen()
        this.activity = activity
      },
    })
    this.channelScopes.set(name, scope)
    this.activity = `opening channel ${name}`
    return scope
  }

  /** @param scope the node's when it opened the channel */
  private restartForRepair(scope: Scope): void {
    if (this.scope !== scope) return
    const { logger } = scope.get(Tokens.Environment)
    const { stops } = this
    this.restart().catch((err: unknown) => {
      if (this.stops !== stops) return
      logger.error({ err }, 'failed to restart the node; trying again')
      this.selfRestart.request('a repair needs another start')
    })
  }

  protected async openChannelScope(scope: Scope, channel: string, providers: readonly Provider[]): Promise<void> {
    await scope.open(providers, (container) => {
      this.addServices(container, scope, 'channel')
      return this.deps.overrides.channel?.(container, { channel, node: this.info })
    })
  }

  protected async shutDown(): Promise<void> {
    const { scope } = this
    this.scope = undefined
    this.current = undefined
    if (scope === undefined) return
    scope.close()
    // Components wait for their calls when they stop, and an outage would keep those calls pending.
    scope.find(RetrierToken)?.stop()
    await this.beforeStop()
    await scope.stop()
  }

  private async startUp(): Promise<void> {
    if (this.scope !== undefined) return
    const { scope: network } = this.deps
    network.assertOpen()
    if (this.isDropped) {
      const message = `${this.name} is no longer a node of the network: a migration retired it, or the network was reverted to a snapshot`
      throw new NodeError('NODE_STOPPED', message, { node: this.name })
    }
    const scope = new Scope('node', this.name, network)
    this.scope = scope
    this.startingScope = scope
    this.channelScopes.clear()
    try {
      this.activity = 'waiting for disk space'
      await this.disk.waitForRoom()
      scope.assertOpen()
      this.activity = 'starting its plugins'
      await keepAlive(network.get(Tokens.Clock), this.run(scope))
    } catch (error) {
      await this.shutDown().catch(() => {})
      // A concurrent stop may have finished before the last components were created.
      await this.lifecycle.stopped
      for (const each of [...this.channelScopes.values(), scope]) await each.stop().catch(() => {})
      throw explainLeftoverData(error, network)
    } finally {
      this.startingScope = undefined
    }
  }
}

/** A network in memory starts from genesis each time, but a durable plugin still holds the data of the previous one. */
function explainLeftoverData(error: unknown, network: Scope): unknown {
  if (network.get(Context.Config).folder !== undefined || !(error instanceof HeddleError)) return error
  const { stateDb, blockStore } = network.get(Context.Plugins)
  const plugin = { PEER_LEDGER_STATE_AHEAD: stateDb, NODE_WRONG_GENESIS: blockStore }[error.code]
  if (plugin === undefined) return error
  const message = `the network is in memory and starts empty, but plugin ${plugin.name} kept data of an earlier one (${error.message}); give the network a data folder (storage), or the plugin an empty database`
  return new ConfigError('CONFIG_CONTRADICTION', message, { plugin: plugin.name }, { cause: error })
}
