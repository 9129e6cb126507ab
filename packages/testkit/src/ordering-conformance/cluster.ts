import { type Block } from '@heddle/api/ledger'
import { type Config, ConfigUpdate } from '@heddle/api/model'
import type { Environment, LocalNodes, Plugin } from '@heddle/api/utilities'
import { noMetrics, seededRandom, silentLogger, systemClock } from '@heddle/api/utilities'
import type { Consenter, Ordered, OrderingConfig, OrderingService } from '@heddle/consensus-kit'
import { consenterMapping, type GenesisNode, orderingFromLog } from '@heddle/consensus-kit'
import { loadPlugin } from '@heddle/sdk'
import {
  type BatchLimits,
  BlockFileStore,
  channelConfigFrom,
  computeConfigUpdate,
  configUpdateEnvelope,
  genesisBlock,
  InProcessHub,
  localNodes,
  memoryDisk,
  type OrderingHost,
  openOrdererChannel,
  setBatchSize,
  setConsensusType,
  setConsenterMapping,
  setMaintenance,
  signConfigUpdate,
} from '@heddle/sdk/testing'
import { intercepted } from '../intercepted.ts'
import { MemoryLogs } from '../ordered-log-conformance/memory-log.ts'
import { awaiting } from '../wait.ts'
import { watched } from '../watched.ts'
import { CrashDisk } from './crash-disk.ts'
import { keyedHashMsp, keyedHashProvider, keyedHashSigner } from './keyed-hash-identity.ts'
import { plainEnvelope } from './plain-envelope.ts'

export const CHANNEL = 'conformance'

/** One hour, so that nothing a test observes can have waited for the batch timeout. */
const BATCH_TIMEOUT_MS = 3_600_000

/** The consensus type of the plugin that the one under test exchanges a chain with. */
const PARTNER = 'conformance-partner'

/** Every node runs both plugins, and accepts any handover. */
const MIGRATION = { runs: () => true, isOrderer: () => true, isNewcomer: () => false, checkTakeover: async () => {} }

export interface ClusterOptions {
  readonly plugin: Plugin<'ordering', never>
  readonly options: unknown
  readonly nodes: number
  readonly metadata: Uint8Array
  readonly batchSize?: Partial<BatchLimits>
  readonly batchTimeout?: number
  /** Gives the nodes a second plugin to migrate from and to, and selects the plugin of the genesis block. */
  readonly startsWith?: 'subject' | 'partner'
}

/** Describes the orderers of a cluster for its genesis block. */
export function genesisNodes(names: readonly string[]): GenesisNode[] {
  return names.map((name) => ({ name, mspId: 'OrdererMSP', identity: keyedHashSigner('OrdererMSP', 'orderer', name).identity }))
}

/** An orderer that can stop, crash and restart. */
export class ClusterNode {
  readonly name: string
  /** The service that the plugin under test has created last. */
  service: OrderingService | undefined
  private readonly cluster: Cluster
  private disk = new CrashDisk()
  /** Receives the next submission on its way from the host to the plugin. */
  private onSubmission: ((proceed: () => void) => void) | undefined
  private running: { host: OrderingHost; consenter: Consenter; store: BlockFileStore; environment: Environment } | undefined

  constructor(cluster: Cluster, name: string) {
    this.cluster = cluster
    this.name = name
  }

  get host(): OrderingHost {
    if (this.running === undefined) throw new Error(`${this.name} is down`)
    return this.running.host
  }

  get consenter(): Consenter {
    return this.running!.consenter
  }

  /** Starts the node as after the restore of a backup that has only the genesis block. */
  restore(): Promise<void> {
    this.disk = new CrashDisk()
    return this.start(true)
  }

  async start(isRestored = false): Promise<void> {
    const { plugin, options, genesis, hub, names } = this.cluster
    const signer = keyedHashSigner('OrdererMSP', 'orderer', this.name)
    const random = seededRandom(`${this.name} ${this.cluster.starts++}`)
    const transport = hub.connect({ name: this.name, identity: signer.identity })
    const environment: Environment = {
      clock: systemClock,
      random,
      disk: this.disk.mount(),
      transport,
      logger: silentLogger,
      metrics: noMetrics,
    }
    const place = { disk: environment.disk, folder: `ledgers/${CHANNEL}/blocks`, random, logger: silentLogger }
    const store = await BlockFileStore.open(place)
    if (store.height === 0) await store.append(genesis)
    await transport.start()
    const context = {
      node: this.name,
      mspId: 'OrdererMSP',
      identity: signer.identity,
      environment,
      signatures: undefined as never,
      ...(this.cluster.local === undefined ? {} : { local: this.cluster.local }),
    }
    const created = await plugin.create(context, options as never)
    // A network refuses a consenter that cannot serve its plugin's fault model. The options of a test need not fit a schema.
    const { name, provides, api, capabilities } = plugin
    await (
      await loadPlugin('ordering', { use: { name, provides, api, capabilities, create: () => created }, options: {} })
    ).create(context)
    const consenter = this.gated(watched(created, 'plugin.'))
    await consenter.start()
    const host = await openOrdererChannel({
      channel: CHANNEL,
      store,
      ...(this.cluster.partnerLogs === undefined
        ? { consenter }
        : { consenter: withPartner(consenter, this.cluster.partnerLogs), migration: MIGRATION }),
      provider: keyedHashProvider,
      signer,
      environment,
      members: () => names,
      ...(isRestored && { recovery: { isRestored, lost: undefined, clear: async () => {} } }),
    })
    this.running = { host, consenter, store, environment }
    await host.start()
  }

  async stop(): Promise<void> {
    const { running } = this
    if (running === undefined) return
    this.running = undefined
    await running.host.stop()
    await running.consenter.stop()
    await running.environment.transport.stop()
    await running.store.close()
  }

  /** Simulates a power failure: unsynced data is lost and there is no graceful shutdown. */
  async crash(): Promise<void> {
    const { running } = this
    if (running === undefined) return
    this.running = undefined
    await this.disk.crash()
    // Clean up what remains of the process. It can no longer write.
    await running.environment.transport.stop()
    await running.host.stop().catch(() => {})
    await running.consenter.stop().catch(() => {})
    await running.store.close().catch(() => {})
  }

  /** Returns the durable blocks from the genesis block to `to`, waiting for them if necessary. */
  async blocks(to: number): Promise<Block[]> {
    const blocks: Block[] = []
    const read = async (): Promise<Block[]> => {
      for await (const block of this.host.deliver(0, undefined, to)) blocks.push(block)
      return blocks
    }
    return awaiting(() => `${this.name} to store block ${to}; it has ${blocks.length} blocks`, read())
  }

  /** Runs the checks that precede a migration to the plugin under test. */
  async preflight(signal: AbortSignal = new AbortController().signal): Promise<void> {
    const { consenter, host } = this.running!
    const config = channelConfigFrom(CHANNEL, this.cluster.handedOver(host.config.config, 'subject'), keyedHashProvider).ordering
    consenter.validateMetadata(undefined, config)
    await consenter.preflight?.({ channel: CHANNEL, config, members: this.cluster.names }, signal)
  }

  submit(envelope: Uint8Array, signal?: AbortSignal): Promise<Ordered> {
    const reason = (): string => this.service?.notReadyReason ?? 'the plugin says that it is ready'
    return awaiting(
      () => `${this.name} to acknowledge or reject an envelope (${reason()})`,
      this.host.broadcast(envelope, signal),
    )
  }

  /**
   * Submits an envelope, and holds it after the host has accepted it under the current config. Resolves with the function that passes it
   * to the plugin at once, and returns the client's outcome.
   */
  async hold(envelope: Uint8Array, signal?: AbortSignal): Promise<() => Promise<Ordered>> {
    const held = new Promise<() => void>((resolve) => (this.onSubmission = resolve))
    const outcome = this.submit(envelope, signal)
    const proceed = await Promise.race([held, outcome.then(() => held)])
    return () => {
      proceed()
      return outcome
    }
  }

  private gated(consenter: Consenter): Consenter {
    const gate = (name: keyof OrderingService, call: () => unknown): unknown => {
      const { onSubmission } = this
      if (onSubmission === undefined || (name !== 'submit' && name !== 'configure')) return call()
      this.onSubmission = undefined
      return new Promise((resolve) => onSubmission(() => resolve((async () => call())())))
    }
    return intercepted(consenter, (name, call) => {
      if (name !== 'join') return call()
      this.service = call() as OrderingService
      return intercepted(this.service, gate)
    })
  }
}

/** The in-process orderers of one channel, with keyed-hash identities. */
export class Cluster {
  readonly plugin: Plugin<'ordering', never>
  readonly options: unknown
  readonly nodes: readonly ClusterNode[]
  readonly names: readonly string[]
  readonly genesis: Block
  readonly hub = new InProcessHub()
  /** Undefined for a single node, so that no shared disk preserves what it loses in a crash. */
  readonly local: LocalNodes | undefined
  /** The logs of the partner plugin. Undefined if the cluster cannot migrate. */
  readonly partnerLogs: MemoryLogs | undefined
  starts = 0
  private readonly metadata: Uint8Array
  private nonces = 0
  private readonly client = keyedHashSigner('ClientMSP', 'client', 'one')
  private readonly admin = keyedHashSigner('OrdererMSP', 'admin', 'one')

  constructor({ plugin, options, nodes, metadata, batchSize = {}, batchTimeout = BATCH_TIMEOUT_MS, startsWith }: ClusterOptions) {
    this.plugin = plugin
    this.options = options
    this.metadata = metadata
    this.partnerLogs = startsWith && new MemoryLogs(seededRandom(PARTNER))
    this.names = Array.from({ length: nodes }, (_, i) => `orderer${i}`)
    const disk = memoryDisk()
    this.local =
      nodes > 1
        ? localNodes(
            () => this.names,
            async () => disk,
          )
        : undefined
    this.genesis = genesisBlock({
      channel: CHANNEL,
      ordering: {
        ...this.consensus(startsWith ?? 'subject'),
        batchSize,
        batchTimeout,
        organizations: [{ name: 'OrdererOrg', mspConfig: keyedHashMsp('OrdererMSP') }],
      },
      application: { organizations: [{ name: 'ClientOrg', mspConfig: keyedHashMsp('ClientMSP') }] },
    })
    this.nodes = this.names.map((name) => new ClusterNode(this, name))
  }

  async start(): Promise<void> {
    await Promise.all(this.nodes.map((node) => node.start()))
  }

  async stop(): Promise<void> {
    await Promise.all(this.nodes.map((node) => node.stop()))
  }

  node(index: number): ClusterNode {
    return this.nodes[index % this.nodes.length]!
  }

  /** Waits until every node has the blocks that any node has decided, and returns the number of the last. */
  async settled(): Promise<number> {
    const last = Math.max(...this.nodes.map(({ host }) => host.height)) - 1
    await Promise.all(this.nodes.map((node) => node.blocks(last)))
    return last
  }

  /** Returns an envelope whose content is `text`, padded to `size` bytes. */
  envelope(text: string, size = 0): Promise<Uint8Array> {
    return plainEnvelope(this.client, CHANNEL, ++this.nonces, text, size)
  }

  envelopes(count: number, prefix = 'tx'): Promise<Uint8Array[]> {
    return Promise.all(Array.from({ length: count }, (_, i) => this.envelope(`${prefix}${i}`)))
  }

  /** Returns a config update computed from a node's current config. */
  configUpdate(node: ClusterNode, maxMessageCount: number, limits: Partial<BatchLimits> = {}): Promise<Uint8Array> {
    return this.signedUpdate(node, (config) => setBatchSize(config, { ...limits, maxMessageCount }))
  }

  maintenanceUpdate(node: ClusterNode, on: boolean): Promise<Uint8Array> {
    return this.signedUpdate(node, (config) => setMaintenance(config, on))
  }

  handoverUpdate(node: ClusterNode, to: 'subject' | 'partner'): Promise<Uint8Array> {
    return this.signedUpdate(node, (config) => this.handedOver(config, to))
  }

  handedOver(config: Config, to: 'subject' | 'partner'): Config {
    const { type, metadata, consenters } = this.consensus(to)
    return setConsenterMapping(setConsensusType(config, type, metadata), consenters)
  }

  private consensus(of: 'subject' | 'partner') {
    if (of === 'partner') return { type: PARTNER, metadata: Buffer.from('not the metadata of any other plugin'), consenters: [] }
    const { name, capabilities } = this.plugin
    const consenters = capabilities.faultModel === 'byzantine' ? consenterMapping(genesisNodes(this.names)) : []
    return { type: capabilities.consensusType ?? name, metadata: this.metadata, consenters }
  }

  private async signedUpdate(node: ClusterNode, edit: (config: Config) => Config): Promise<Uint8Array> {
    const { config } = node.host.config
    const nonce = Buffer.from(`config ${++this.nonces}`.padEnd(24))
    const update = computeConfigUpdate(CHANNEL, config, edit(config))
    const bytes = ConfigUpdate.encode(update)
    // The capability that BFT needs is a setting of the whole channel.
    const admins = [this.admin, keyedHashSigner('ClientMSP', 'admin', 'one')]
    const signatures = await Promise.all(admins.map((admin) => signConfigUpdate(bytes, admin, nonce)))
    return configUpdateEnvelope(bytes, signatures, this.admin, { timestamp: 0, nonce })
  }
}

/** Routes each call to the plugin under test or to the partner, by consensus type. The caller starts and stops `subject`. */
function withPartner(subject: Consenter, logs: MemoryLogs): Consenter {
  const partner = orderingFromLog({ provider: logs.provider() })
  const select = ({ consensusType }: OrderingConfig): Consenter => (consensusType === PARTNER ? partner : subject)
  return {
    ...partner,
    join: (host) => select(host.config).join(host),
    validateMetadata: (previous, next) => select(next).validateMetadata(previous, next),
  }
}
