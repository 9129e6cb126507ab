import { Buffer } from 'node:buffer'
import { isDeepStrictEqual } from 'node:util'
import { type Address, formatAddress } from '@heddle/api/internal/model/address'
import { serializeIdentity } from '@heddle/api/internal/model/messages/identities'
import type { Logger } from '@heddle/api/utilities'
import type { ChannelConfig } from '@heddle/core/internal/channel/config/channel-config'
import { traceLists } from '@heddle/core/internal/channel/config/earlier-lists'
import { listProblems, withEarlierLists } from '@heddle/core/internal/channel/config/listed-nodes'
import { memberOf } from '@heddle/core/internal/channel/policy/signed-data'
import { commonNameOf, type LedgerNode, nodeKey, nodesOf, qualifiedName, sameNodeIn } from './channel-nodes.ts'
import type { ChannelRecord } from './channel-record.ts'
import { MAX_FORMER_ADDRESSES } from './limits.ts'

type Role = LedgerNode['role']

/** A node that the configuration of this process names, or that was added to it at run time. */
export interface ConfiguredNode {
  readonly name: string
  readonly mspId: string
  readonly role: Role
  /** PEM. Undefined if the data folder does not have it. */
  readonly certificate: string | undefined
  readonly address: Address | undefined
  readonly service?: Address | undefined
}

/** A peer or orderer, in this process or in another. */
export interface DirectoryNode {
  /** Unique in this process. If two organizations use one name, one of the nodes has `@MSPID` appended. */
  readonly name: string
  readonly mspId: string
  readonly role: Role
}

export interface NetworkDirectoryDeps {
  /** Whether nodes can be in other processes. If not, the directory ignores the nodes that channel configs name. */
  readonly isDistributed: boolean
  /** Returns the configured nodes, or only those that the configuration allows on a channel. */
  readonly configured: (channel?: string) => readonly Pick<ConfiguredNode, 'name' | 'mspId' | 'role'>[]
  readonly describe: (name: string) => ConfiguredNode | undefined
  readonly records: ReadonlyMap<string, ChannelRecord>
  readonly logger: Logger
}

interface Entry extends DirectoryNode {
  readonly commonName: string
  readonly configured: ConfiguredNode | undefined
  /** What each channel says about the node. */
  readonly listings: Map<string, LedgerNode>
  /** By channel, the addresses that it listed earlier, the latest first. */
  readonly former: Map<string, readonly Address[]>
  /** By channel, the address that the node itself has stated. */
  readonly announced: Map<string, Address>
}

interface ChannelView {
  /** The latest config of each local node by its name, and of any other source under the empty name. */
  readonly sources: Map<string, ChannelConfig>
  /** By local node, the nodes that its bridge has found. */
  readonly found: Map<string, readonly LedgerNode[]>
  current: ChannelConfig | undefined
  /** See `traceLists`. */
  traced?: ChannelConfig | undefined
  nodes: readonly Entry[]
  /** The configured nodes that a config has named. Those that the current config does not name were removed. */
  readonly everListed: Set<string>
}

interface NodeLists extends Readonly<Record<'peers' | 'orderers' | 'preferredOrderers', readonly DirectoryNode[]>> {
  /** The names in the channel's record when the lists were made. */
  readonly record: Readonly<Record<'peers' | 'orderers', ReadonlySet<string>>>
}

const NO_NAMES: ReadonlySet<string> = new Set()

/**
 * The nodes of each channel, with their organizations, identities and addresses. It follows the newest config of each channel that this
 * process has seen. The network's configuration adds the nodes that no config has listed, as on channels without lists.
 */
export class NetworkDirectory {
  private readonly views = new Map<string, ChannelView>()
  private readonly byName = new Map<string, Entry>()
  private readonly byKey = new Map<string, Entry>()
  private readonly cachedLists = new Map<string, NodeLists>()
  private readonly listeners = new Set<(channel: string) => void>()

  constructor(private readonly deps: NetworkDirectoryDeps) {}

  /**
   * Takes note of a channel config. The one with the highest sequence counts, so a node that replays its ledger does not return to old
   * addresses and members. The caller must have verified the config, or have it from an administrator.
   *
   * @param node the local node whose ledger has the config, if any
   */
  follow(config: ChannelConfig, node = ''): void {
    if (!this.deps.isDistributed) return
    const { channel } = config
    const view: ChannelView = this.views.get(channel) ?? {
      sources: new Map(),
      found: new Map(),
      current: undefined,
      nodes: [],
      everListed: new Set(),
    }
    this.views.set(channel, view)
    view.traced = traceLists(view.traced, config)
    const isNewSource = !view.sources.has(node)
    if (node !== '' || config.sequence > (view.sources.get('')?.sequence ?? -1)) view.sources.set(node, config)
    if (this.update(channel, view) || isNewSource) this.changed(channel)
  }

  /** Forgets what a local node has contributed, when it leaves a channel or its join block is rejected. */
  unfollow(channel: string, node: string): void {
    const view = this.views.get(channel)
    if (view?.sources.delete(node) !== true) return
    // It may have been verified against that node's config.
    if (view.sources.get('')?.sequence !== 0) view.sources.delete('')
    view.traced = [...view.sources.values()].reduce<ChannelConfig | undefined>(traceLists, undefined)
    this.update(channel, view)
    this.changed(channel)
  }

  /** Replaces the nodes that a local node has found on a channel by other means than its config. */
  setFound(channel: string, finder: string, nodes: readonly LedgerNode[]): void {
    const view = this.views.get(channel)
    if (view === undefined) return
    view.found.set(finder, nodes)
    this.relist(channel, view)
    this.changed(channel)
  }

  /** Returns what a channel's config says about a node, or else what was found of it. */
  listing(name: string, channel: string): LedgerNode | undefined {
    return this.byName.get(name)?.listings.get(channel)
  }

  /** Returns the name that a listed or found node has in this process. */
  nameOf(node: LedgerNode): string {
    return (this.byKey.get(nodeKey(this.asConfigured(node))) ?? node).name
  }

  /** Returns the newest config of a channel. Undefined in a network that has only one process. */
  config(channel: string): ChannelConfig | undefined {
    return this.views.get(channel)?.current
  }

  /** Returns the older config from which the config blocks must be read to learn a list of nodes that the newest config lacks. */
  gapAfter(channel: string): ChannelConfig | undefined {
    const { traced, current } = this.views.get(channel) ?? {}
    return traced !== undefined && traced.sequence < (current?.sequence ?? 0) ? traced : undefined
  }

  /** Returns a config with the lists of nodes that it lacks, as far as this process knows them. */
  withLists(config: ChannelConfig): ChannelConfig {
    const { traced } = this.views.get(config.channel) ?? {}
    return traced === undefined ? config : withEarlierLists(config, traced, ![0, 1].includes(config.sequence - traced.sequence))
  }

  /** The channels of which there is a config. */
  get channels(): readonly string[] {
    return [...this.views.keys()]
  }

  /** Returns whether a local node is on a channel, or is joining it. */
  isOnChannel(node: string, channel: string): boolean {
    const record = this.deps.records.get(channel)
    return (
      this.views.get(channel)?.sources.has(node) === true ||
      record?.peers.has(node) === true ||
      record?.orderers.has(node) === true
    )
  }

  peers(channel: string): readonly DirectoryNode[] {
    return this.lists(channel).peers
  }

  /** Returns the orderers of a channel, including those that only follow its chain. */
  orderers(channel: string): readonly DirectoryNode[] {
    return this.lists(channel).orderers
  }

  /**
   * Returns the orderers to send transactions to and to get blocks from. If the channel has consenters, the followers of other
   * organizations are left out: one organization could otherwise list enough dead ones to delay every failover.
   */
  preferredOrderers(channel: string): readonly DirectoryNode[] {
    return this.lists(channel).preferredOrderers
  }

  /** Returns the names of the consenters in a config, which need not be in effect yet. Unknown ones have their listed names. */
  consenters(config: ChannelConfig): readonly string[] {
    this.addConfigured()
    return nodesOf(config).flatMap((node) => (node.isConsenter ? this.nameOf(node) : []))
  }

  /** Returns the names of the nodes that order a channel now: its consenters, or all its orderers if the consensus has no consenter set. */
  orderingNodes(channel: string): readonly string[] {
    const consenters = this.consenters(this.config(channel)!)
    return consenters.length > 0 ? consenters : this.orderers(channel).map(({ name }) => name)
  }

  get(name: string): DirectoryNode | undefined {
    return this.entry(name)
  }

  /**
   * Returns the nodes that a certificate with this common name could identify, in order of precedence. No member can make a node a
   * consenter or a configured node alone, so those come first.
   *
   * @param keys the fingerprints of the keys that the certificate's owner has proved. A node that is known by one precedes all others.
   */
  withCommonName(commonName: string, channel?: string, keys: readonly string[] = []): readonly DirectoryNode[] {
    this.addConfigured()
    const weight = ({ name, configured, listings }: Entry): number => {
      const relevant = [...listings].flatMap(([each, node]) => (each === (channel ?? each) ? node : []))
      if (configured !== undefined || relevant.some(({ isConsenter }) => isConsenter)) return 3
      return relevant.length === 0 ? 0 : name === commonName ? 2 : 1
    }
    const all = [...this.byName.values()]
    const byKey = all.filter(({ listings }) => [...listings.values()].some(({ key }) => key !== undefined && keys.includes(key)))
    return [...new Set([...byKey, ...all.filter((each) => each.commonName === commonName).sort((a, b) => weight(b) - weight(a))])]
  }

  /** Returns a node's SerializedIdentity on a channel. Of the listed and the configured one, a valid one is preferred. */
  identityOf(name: string, channel: string): Uint8Array | undefined {
    const entry = this.entry(name)
    const listing = entry?.listings.get(channel)
    const certificate = this.deps.describe(name)?.certificate
    if (entry === undefined || certificate === undefined || listing?.isConsenter === true) return listing?.identity
    const configured = serializeIdentity(entry.mspId, certificate)
    if (listing === undefined || Buffer.compare(listing.identity, configured) === 0) return configured
    return memberOf(this.config(channel)!.membership, configured) === undefined ? listing.identity : configured
  }

  /**
   * Returns the addresses at which a node may be, the most likely first. Trying a wrong one is harmless, because the certificate
   * identifies the node. Former addresses remain, since an organization may publish a move before it makes it.
   */
  addressesOf(name: string): readonly Address[] {
    const entry = this.entry(name)
    if (entry === undefined) return []
    const former = [...entry.former.values()].flat()
    const listed = [...entry.listings.values()].map(({ address }) => address)
    const configured = entry.configured?.address
    // A configured address that no channel has listed is newer than the ledger, or is a route such as a tunnel.
    const isListed = (address: Address): boolean =>
      [...listed, ...former].some((each) => formatAddress(each) === formatAddress(address))
    const override = configured === undefined || isListed(configured) ? undefined : configured
    // Peers may not reach the cluster port of a consenter from Fabric's config, whose service then passes the connection on.
    const services = [...entry.listings.values()].map(({ isUnlisted, service }) => isUnlisted && service)
    return distinct([override, ...entry.announced.values(), ...listed, configured, ...services, ...former])
  }

  /** Returns where a node serves Fabric's gRPC protocols, according to a channel config. */
  serviceOf(name: string): Address | undefined {
    return [...(this.entry(name)?.listings.values() ?? [])].find(({ service }) => service !== undefined)?.service
  }

  /** Records the address that an authenticated node has stated as its own on a channel. */
  announce(name: string, channel: string, address: Address): void {
    this.entry(name)?.announced.set(channel, address)
  }

  /** Calls the listener when the config of a channel, or the set of local nodes on it, has changed. Returns a function that unsubscribes. */
  onChange(listener: (channel: string) => void): () => void {
    this.listeners.add(listener)
    return () => this.listeners.delete(listener)
  }

  /** A gateway asks for each transaction, so the lists stay the same objects until a config or the channel's record changes. */
  private lists(channel: string): NodeLists {
    const { peers = NO_NAMES, orderers = NO_NAMES } = this.deps.records.get(channel) ?? {}
    const known = this.cachedLists.get(channel)
    if (known !== undefined && isSameSet(known.record.peers, peers) && isSameSet(known.record.orderers, orderers)) return known
    const lists = this.newLists(channel, { peers: new Set(peers), orderers: new Set(orderers) })
    if (this.config(channel) !== undefined) this.cachedLists.set(channel, lists)
    return lists
  }

  private newLists(channel: string, record: NodeLists['record']): NodeLists {
    const config = this.config(channel)
    const isMember = ({ mspId }: DirectoryNode): boolean => config!.organizations.application.some((each) => each.mspId === mspId)
    // A peer in another process may have joined without this process knowing.
    const possible =
      config === undefined ? [] : this.deps.configured(channel).filter((each) => each.role === 'peer' && isMember(each))
    const peers = this.nodes(channel, 'peer', [...record.peers, ...possible.map(({ name }) => name)])
    const orderers = this.nodes(channel, 'orderer', record.orderers)
    const isConsenter = ({ listings }: Entry): boolean => listings.get(channel)?.isConsenter === true
    const isPreferred = (each: Entry): boolean => isConsenter(each) || each.configured !== undefined
    return { record, peers, orderers, preferredOrderers: orderers.some(isConsenter) ? orderers.filter(isPreferred) : orderers }
  }

  private nodes(channel: string, role: Role, configured: Iterable<string>): readonly Entry[] {
    const view = this.views.get(channel)
    const found = new Set<Entry>()
    for (const name of configured) {
      const entry = this.entry(name)
      if (entry !== undefined && (entry.listings.has(channel) || view?.everListed.has(name) !== true)) found.add(entry)
    }
    for (const entry of view?.nodes ?? []) if (entry.role === role) found.add(entry)
    return [...found]
  }

  /** Returns whether the newest config has changed. */
  private update(channel: string, view: ChannelView): boolean {
    let newest: ChannelConfig | undefined
    for (const [source, config] of view.sources)
      if (config.sequence > (newest?.sequence ?? -1) || (source !== '' && config.sequence === newest?.sequence)) newest = config
    newest &&= this.withLists(newest)
    const content = (config: ChannelConfig | undefined) => config && [config.configBytes, config.organizations]
    if (newest !== undefined && isDeepStrictEqual(content(newest), content(view.current))) return false
    view.current = newest
    for (const problem of newest === undefined ? [] : listProblems(newest.config))
      this.deps.logger.warn({ channel, ...problem }, 'ignoring part of the nodes that an organization lists')
    this.relist(channel, view)
    return true
  }

  private relist(channel: string, view: ChannelView): void {
    const { current } = view
    this.cachedLists.clear()
    this.addConfigured()
    const found = [...view.found.values()].flat().filter(({ mspId }) => current?.membership.mspIds.includes(mspId))
    const nodes = Map.groupBy(
      [...(current ? nodesOf(current) : []), ...found].map((node) => this.asConfigured(node)),
      nodeKey,
    )
    for (const entry of view.nodes) if (!nodes.has(nodeKey(entry))) this.unlist(entry, channel)
    view.nodes = [...nodes.values()].map(([node]) => this.list(node!, channel))
    // A consenter that is removed from the consensus may go on as a follower, unless its organization lists its nodes.
    const lists = new Set(current?.organizations.orderer.flatMap(({ mspId, nodes }) => (nodes.length > 0 ? mspId : [])))
    for (const { name, mspId, role, configured, listings } of view.nodes)
      if (configured !== undefined && (role === 'peer' ? !listings.get(channel)!.isUnlisted : lists.has(mspId)))
        view.everListed.add(name)
  }

  /** Gives a node that a key identifies the common name of the configured node at its address. */
  private asConfigured(node: LedgerNode): LedgerNode {
    if (node.key === undefined) return node
    const all = [...this.byName.values()].flatMap(({ configured, commonName }) =>
      configured ? { ...configured, commonName } : [],
    )
    return { ...node, commonName: (sameNodeIn(all, node) ?? node).commonName }
  }

  private list(node: LedgerNode, channel: string): Entry {
    const entry = this.byKey.get(nodeKey(node)) ?? this.add({ ...node, name: this.freeName(node) }, undefined)
    const previous = entry.listings.get(channel)?.address
    if (previous !== undefined && formatAddress(previous) !== formatAddress(node.address)) {
      const former = distinct([entry.announced.get(channel), previous, ...(entry.former.get(channel) ?? [])])
      entry.former.set(channel, former.slice(0, MAX_FORMER_ADDRESSES))
      entry.announced.delete(channel)
    }
    entry.listings.set(channel, node)
    return entry
  }

  private unlist(entry: Entry, channel: string): void {
    entry.listings.delete(channel)
    if (entry.listings.size > 0 || entry.configured !== undefined) return
    this.byName.delete(entry.name)
    this.byKey.delete(nodeKey(entry))
  }

  private freeName(node: LedgerNode): string {
    let name = node.name
    while (this.byName.has(name)) name = qualifiedName({ ...node, name })
    return name
  }

  private entry(name: string): Entry | undefined {
    const known = this.byName.get(name)
    // A node that was added at run time may have been dropped since, and its name given to another organization.
    if (known !== undefined && this.deps.isDistributed) return known
    const configured = this.deps.describe(name)
    if (configured === undefined) return undefined
    if (known?.mspId === configured.mspId) return known
    const { certificate } = configured
    const commonName = this.deps.isDistributed && certificate !== undefined ? commonNameOf(certificate) : undefined
    return this.add({ ...configured, commonName: commonName ?? name }, configured)
  }

  /** Configured nodes get their names before any listed node. */
  private addConfigured(): void {
    for (const { name } of this.deps.configured()) this.entry(name)
  }

  private add(
    { name, mspId, role, commonName }: DirectoryNode & { readonly commonName: string },
    configured: ConfiguredNode | undefined,
  ): Entry {
    const entry: Entry = {
      name,
      mspId,
      role,
      commonName,
      configured,
      listings: new Map(),
      former: new Map(),
      announced: new Map(),
    }
    this.byName.set(name, entry)
    this.byKey.set(nodeKey(entry), entry)
    return entry
  }

  private changed(channel: string): void {
    for (const listener of [...this.listeners]) listener(channel)
  }
}

function isSameSet(a: ReadonlySet<string>, b: ReadonlySet<string>): boolean {
  return a.size === b.size && [...a].every((name) => b.has(name))
}

function distinct(addresses: readonly (Address | undefined)[]): Address[] {
  const byText = new Map<string, Address>()
  for (const address of addresses)
    if (address !== undefined && !byText.has(formatAddress(address))) byText.set(formatAddress(address), address)
  return [...byText.values()]
}
