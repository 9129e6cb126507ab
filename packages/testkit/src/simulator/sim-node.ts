import { inspect } from 'node:util'
import type { IdentityProvider, Signer } from '@heddle/api/identity'
import type { Block } from '@heddle/api/ledger'
import type { Transport } from '@heddle/api/transport'
import type { Environment, Logger, LogLevel, Plugin } from '@heddle/api/utilities'
import { noMetrics } from '@heddle/api/utilities'
import type { Consenter } from '@heddle/consensus-kit'
import { BlockFileStore, type ChannelConfig, type OrderingHost, openOrdererChannel } from '@heddle/sdk/testing'
import { keyedHashProvider, keyedHashSigner } from '../ordering-conformance/keyed-hash-identity.ts'
import type { SimContext } from './context.ts'
import { CHANNEL, faultCounter, LEDGERS } from './names.ts'
import { NodeClock } from './node-clock.ts'
import { RecordingStore } from './recording-store.ts'
import type { Owner } from './scheduler.ts'
import { SimDisk } from './sim-disk.ts'
import { SimIndex } from './sim-index.ts'

/** One run of a node's process, from start to crash. */
export interface Incarnation extends Owner {
  alive: boolean
  pausedUntil: number
  transport: Transport
}

export type NodeState = 'down' | 'starting' | 'up' | 'stopping' | 'broken'

/** The hooks with which a subject configures its nodes. */
export interface NodeHooks {
  /** Replaces the subject's plugin, for example with one that uses a simulated broker shared by the nodes. */
  // biome-ignore lint/suspicious/noExplicitAny: a simulator takes plugins of all option types
  readonly plugin?: Plugin<'ordering', any>
  /** Returns the plugin options of one node. Default: those of the plan. */
  optionsOf?(node: SimNode): unknown
  /** Returns the names of the channel's orderers under a config. Default: all nodes. */
  members?(config: ChannelConfig): readonly string[]
}

/** Wraps the parts of each incarnation through which an adversary corrupts a node, or a measurement delays it. */
export interface Interposer {
  transport(node: SimNode, inner: Transport): Transport
  signer(node: SimNode, inner: Signer): Signer
  consenter?(node: SimNode, inner: Consenter): Consenter
  provider?(node: SimNode, inner: IdentityProvider): IdentityProvider
}

/** What a node needs from the world, and the events that it reports to it. */
export interface NodeContext extends SimContext {
  readonly subject: Required<Pick<NodeHooks, 'plugin'>>
  readonly hooks: NodeHooks
  readonly interposer: Interposer | undefined
  node(name: string): SimNode | undefined
  started(node: SimNode): void
  startFailed(node: SimNode, error: Error): void
  stored(node: SimNode, blocks: readonly Block[]): void
  halted(node: SimNode, error: Error): void
  stopFailed(node: SimNode, error: Error): void
  ending(node: SimNode): void
}

/** An orderer: core's production code on a simulated disk, clock and network. */
export class SimNode {
  readonly name: string
  readonly index: number
  /** Whether the adversary controls the node. */
  readonly faulty: boolean
  /** Whether this is the second copy of a faulty node. */
  readonly isTwin: boolean
  /** The node's name in the simulated network and in the transcript. It differs from `name` only for a twin. */
  readonly address: string
  readonly disk: SimDisk
  readonly blockIndex: SimIndex
  readonly clock: NodeClock
  state: NodeState = 'down'
  incarnation: Incarnation | undefined
  host: OrderingHost | undefined
  consenter: Consenter | undefined
  /** The injected fault, if any, that explains a halt or a failed start. */
  injectedFault: string | undefined
  /** Whether its disk was lost or damaged and it has not yet caught up. */
  impaired = false
  /** Called when the node sends a message whose content must be durable. A fault can wait for this. */
  onPromise: ((what: 'vote' | 'entry') => void) | undefined
  /** Whether the node starts as `heddle restore` leaves it. This lasts until its plugin completes the recovery. */
  isRestored = false
  incarnations = 0
  signer: Signer
  private readonly world: NodeContext
  private renewals = 0
  private store: BlockFileStore | undefined

  constructor(world: NodeContext, index: number, isTwin = false) {
    this.world = world
    this.index = index
    this.name = `orderer${index}`
    const { plan, scheduler, rng } = world
    this.faulty = plan.byzantine?.faulty.includes(index) ?? false
    this.isTwin = isTwin
    this.address = isTwin ? `${this.name}'` : this.name
    this.disk = new SimDisk(scheduler, plan.disks[index]!, rng.fork(`disk of ${this.address}`), this.address)
    this.disk.onFault = (kind) => {
      this.injectedFault = kind
      world.count(faultCounter(kind))
    }
    this.blockIndex = new SimIndex(rng.fork(`index of ${this.address}`))
    this.clock = new NodeClock(scheduler, plan.clocks[index]!)
    this.signer = this.signerOf(0)
  }

  /** The node's SerializedIdentity. */
  get identity(): Uint8Array {
    return this.signer.identity
  }

  /** The identity that the node will have after `renew`. */
  get nextIdentity(): Uint8Array {
    return this.signerOf(this.renewals + 1).identity
  }

  /** Issues a new certificate, which the next incarnation uses. */
  renew(): void {
    this.signer = this.signerOf(++this.renewals)
  }

  /** Starts a new incarnation and reports the result to the world. */
  start(): void {
    if (this.state !== 'down') return
    this.state = 'starting'
    this.injectedFault = undefined
    const { network, scheduler } = this.world
    this.incarnations++
    const owner: Incarnation = { alive: true, pausedUntil: 0, id: this.index, transport: undefined as never }
    owner.transport = network.connect({ name: this.address, identity: this.identity }, owner)
    this.incarnation = owner
    scheduler.trace.record(this.address, `starts (life ${this.incarnations})`)
    this.open(owner).then(
      () => {
        if (owner.alive) this.world.started(this)
      },
      (error: unknown) => {
        if (owner.alive) this.world.startFailed(this, error instanceof Error ? error : new Error(String(error)))
      },
    )
  }

  /** Ends the incarnation immediately. With `power`, unsynced data may be lost. */
  end(power: boolean): void {
    const { incarnation } = this
    if (incarnation === undefined) return
    this.world.ending(this)
    incarnation.alive = false
    void incarnation.transport.stop()
    this.incarnation = undefined
    this.host = undefined
    this.consenter = undefined
    this.store = undefined
    this.state = 'down'
    this.onPromise = undefined
    if (power) this.disk.crash()
    else this.disk.kill()
    this.blockIndex.crash()
  }

  /** Stops gracefully and then calls `done`, unless the node crashes first. */
  stop(done: () => void): void {
    const { incarnation, host } = this
    if (incarnation === undefined || host === undefined || this.state !== 'up') return
    this.state = 'stopping'
    const consenter = this.consenter!
    const store = this.store!
    const stopping = async (): Promise<void> => {
      await host.stop()
      await consenter.stop()
      await incarnation.transport.stop()
      await store.close()
    }
    stopping().then(
      () => {
        if (!incarnation.alive) return
        this.end(false)
        done()
      },
      (error: unknown) => {
        if (incarnation.alive) this.world.stopFailed(this, error as Error)
      },
    )
  }

  /** Yields the blocks in the node's store. */
  async *blocks(from = 0) {
    for (let number = from; number < (this.store?.height ?? 0); number++) yield (await this.store!.get(number))!
  }

  private signerOf(renewal: number): Signer {
    return keyedHashSigner('OrdererMSP', 'orderer', renewal === 0 ? this.name : `${this.name}-${renewal}`)
  }

  private async open(incarnation: Incarnation): Promise<void> {
    const world = this.world
    const { plan, checker, hooks, interposer } = world
    const random = world.rng.fork(`${this.address} in life ${this.incarnations}`)
    const environment: Environment = {
      clock: this.clock.mount(incarnation, random.int(0, 1_000_000)),
      random,
      disk: this.disk.mount(incarnation),
      transport: interposer?.transport(this, incarnation.transport) ?? incarnation.transport,
      logger: traceLogger(world, this.address),
      metrics: noMetrics,
    }
    const location = {
      disk: environment.disk,
      folder: `${LEDGERS}/${CHANNEL}/blocks`,
      random,
      logger: environment.logger,
      index: this.blockIndex.mount(incarnation),
    }
    const store = await BlockFileStore.open(location, { segmentBytes: world.segmentBytes })
    if (!incarnation.alive) return
    this.store = store
    if (!this.faulty) {
      const durableBefore = checker.durable(this.name)
      checker.reopened(this.name, store.height)
      for await (const block of this.blocks(Math.max(0, Math.min(durableBefore, store.height) - 3)))
        checker.compare(this.name, block)
    }
    const recording = new RecordingStore(store, (blocks) => {
      if (incarnation.alive) world.stored(this, blocks)
    })
    if (store.height === 0) await recording.append(world.genesis)
    await incarnation.transport.start()
    const plugin = hooks.plugin ?? world.subject.plugin
    const context = { node: this.name, mspId: 'OrdererMSP', identity: this.identity, environment, signatures: undefined as never }
    const consenter = await plugin.create(context, hooks.optionsOf?.(this) ?? plan.options)
    await consenter.start()
    const clear = async (): Promise<void> => {
      if (incarnation.alive) this.isRestored = false
    }
    const host = await openOrdererChannel({
      recovery: this.isRestored ? { isRestored: true, lost: undefined, clear } : undefined,
      channel: CHANNEL,
      store: recording,
      consenter: interposer?.consenter?.(this, consenter) ?? consenter,
      provider: interposer?.provider?.(this, keyedHashProvider) ?? keyedHashProvider,
      signer: interposer?.signer(this, this.signer) ?? this.signer,
      environment,
      identityOf: (name) => world.node(name)?.identity,
      members: (config) => hooks.members?.(config) ?? world.names,
    })
    if (!incarnation.alive) return
    this.consenter = consenter
    this.host = host
    host.failed.catch((error) => {
      if (incarnation.alive) world.halted(this, error)
    })
    await host.start()
  }
}

/** Returns a logger that writes lines of level `info` and above to the transcript. */
function traceLogger(world: NodeContext, name: string): Logger {
  const { trace } = world.scheduler
  const line =
    (level: string) =>
    (fields: object, message: string): void =>
      trace.log(name, () => `${level}: ${message} ${fieldsText(fields)}`)
  const silent = (): void => {}
  const logger: Logger = {
    trace: silent,
    debug: silent,
    info: line('info'),
    warn: line('warn'),
    error: line('error'),
    fatal: line('fatal'),
    child: () => logger,
    isEnabled: (level: LogLevel) => trace.hasListener && level !== 'trace' && level !== 'debug',
  }
  return logger
}

/** It must not throw, because it runs only in a recorded run, which would then differ from the others. */
function fieldsText(fields: object): string {
  const textOf = (value: unknown): string =>
    value instanceof Error
      ? ((value as { code?: string }).code ?? value.name)
      : inspect(value, { breakLength: Number.POSITIVE_INFINITY })
  try {
    return Object.entries(fields)
      .map(([key, value]) => `${key}=${textOf(value)}`)
      .join(' ')
  } catch {
    return '<unreadable fields>'
  }
}
