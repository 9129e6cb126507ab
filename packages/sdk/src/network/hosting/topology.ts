import { ConfigError } from '@heddle/api/internal/config/errors'
import type { NetworkConfig } from '@heddle/core/internal/config/definition'
import { addressOf } from '../../config/node-address.ts'
import type { KeyEnvironment } from '../../pki/identities.ts'
import type { IdentityStore } from '../../pki/identity-store.ts'
import { openIdentities } from '../../pki/local-identity-store.ts'
import { openPreparedIdentities } from '../../pki/prepared-identity-store.ts'
import { pluginKeyType } from '../identities/member-key-type.ts'
import { readServiceRegistry } from '../identities/service-registry.ts'
import { unknownName } from '../unknown-name.ts'

/**
 * Which part of a network runs in this process. It follows from the option `only`, and from `consortium` and `nodes` in the configuration.
 *
 * | Process | `hasAllNodes` | `ownsFolder` | `isClient` |
 * | --- | --- | --- | --- |
 * | A whole network | yes | yes | no |
 * | One member of a consortium | no | yes | no |
 * | Some nodes of a prepared folder | no | no | no |
 * | A client or an operator's tool | no | no | yes |
 */
export class Topology {
  /** Whether the configuration has only one of the organizations, and the ledgers name the others. */
  readonly isConsortium: boolean
  /** Whether the nodes have addresses, and call each other through a transport plugin. */
  readonly isDistributed: boolean
  /** Whether this process creates identities and genesis blocks, and holds the lock of the data folder. */
  readonly ownsFolder: boolean
  /** The nodes and certificate authorities of this process; undefined for all of the network. */
  private readonly only: readonly string[] | undefined

  /** @throws NetworkError NETWORK_UNKNOWN_NAME; ConfigError CONFIG_CONTRADICTION */
  constructor(
    private readonly config: NetworkConfig,
    private readonly selected: readonly string[] | undefined,
  ) {
    this.isConsortium = config.consortium
    this.isDistributed = config.nodes.length > 0
    this.ownsFolder = selected === undefined
    this.only = selected ?? (this.isConsortium ? [...config.nodes, ...config.authorities].map(({ name }) => name) : undefined)
    if (selected !== undefined) this.check(selected)
  }

  get hasAllNodes(): boolean {
    return this.only === undefined
  }

  /** The name of this process in metrics: its nodes if they were selected, or else its network. */
  get processName(): string {
    return this.selected?.join() ?? this.config.name
  }

  /** Whether the process runs no peer and no orderer, although there may be some elsewhere. */
  get isClient(): boolean {
    return this.only !== undefined && !this.config.nodes.some(({ name }) => this.runs(name))
  }

  /** Whether other processes start from the data folder, so that it needs `public/` and a folder for each node. */
  get isPrepared(): boolean {
    return this.isDistributed || this.isConsortium
  }

  /** Returns whether this process starts a node or a certificate authority. */
  runs(name: string): boolean {
    return this.only?.includes(name) ?? true
  }

  /** Returns whether a node is in this process. Without addresses, all are. */
  isLocal(node: string): boolean {
    return this.only?.includes(node) ?? (!this.isDistributed || addressOf(this.config, node) !== undefined)
  }

  /** A process of single nodes uses the operations port of one of them, because all on a machine would compete for the network's. */
  get operations(): NetworkConfig['operations'] {
    const { operations, nodes, authorities } = this.config
    if (this.hasAllNodes) return operations
    if (this.isConsortium && operations !== undefined && nodes.every(({ name }) => this.runs(name))) return operations
    return [...nodes, ...authorities].find(({ name, operations: own }) => this.runs(name) && own !== undefined)?.operations
  }

  /**
   * Opens the keys and certificates that this process may use.
   *
   * @throws NetworkError NETWORK_NOT_PREPARED, NETWORK_DATA_CORRUPT
   */
  async openIdentities(environment: KeyEnvironment): Promise<IdentityStore> {
    const { config, selected } = this
    return selected === undefined
      ? openIdentities(config, { ...environment, keyType: await pluginKeyType(config) }, readServiceRegistry)
      : openPreparedIdentities(config, environment, selected, readServiceRegistry)
  }

  private check(selected: readonly string[]): void {
    const { orderers, organizations, authorities } = this.config
    const nodes = [...orderers.flatMap((each) => each.nodes), ...organizations.flatMap((each) => each.peers)]
    const names = [...nodes, ...authorities.map(({ name }) => name)]
    for (const name of selected) if (!names.includes(name)) throw unknownName('node', name, names)
    if (this.isPrepared) return
    const message = "nodes in separate processes need addresses; give each node one under 'nodes'"
    throw new ConfigError('CONFIG_CONTRADICTION', message, { problems: [{ path: 'nodes', message }] })
  }
}
