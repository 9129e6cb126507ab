import { HeddleError } from '@heddle/api'
import { NetworkError } from '@heddle/api/internal/ports/network-errors'
import type { Block } from '@heddle/api/ledger'
import { utf8Bytes } from '@heddle/api/ledger'
import { Config, ConfigUpdate } from '@heddle/api/model'
import type { ChannelConfig } from '@heddle/core/internal/channel/config/channel-config'
import type { BatchLimits, PolicyDefinition } from '@heddle/core/internal/channel/genesis/definition'
import { computeConfigUpdate } from '@heddle/core/internal/channel/update/compute-update'
import { forced } from '@heddle/core/internal/channel/update/force'
import type { ChaincodeDefinition, OrganizationDefinition } from '@heddle/core/internal/config/definition'
import { configuredPackageId } from '@heddle/core/internal/lifecycle/packages/configured-package'
import { NodeError } from '@heddle/core/internal/node/errors'
import type { PeerChannel } from '@heddle/core/internal/node/peer/peer-channel'
import { supersedes } from '@heddle/identity-x509/internal/msp/revocation-list'
import { parametersOf } from '../../admin/chaincode/definition-parameters.ts'
import { LifecycleClient } from '../../admin/chaincode/lifecycle-client.ts'
import type { SettingChange } from '../../admin/chaincode/upgrade.ts'
import { checkOptions } from '../../admin/check-options.ts'
import { signUpdate, submitUpdate, updateEnvelope } from '../../admin/config-update.ts'
import { checkEditedConfig, checkOrdererRemovable } from '../../channel-config/check-lock-out.ts'
import {
  addCapability,
  addOrganization,
  revokeCertificates,
  setAcls,
  setBatchSize,
  setBatchTimeout,
  setPolicy,
} from '../../channel-config/edit-config.ts'
import { resolveOrganization } from '../../config/resolve-config.ts'
import type { MigrateOptions, MigrationResult } from '../../features/migration/steps/types.ts'
import type { ReplayResult } from '../../inspect/replay/replay-transaction.ts'
import type { Member, OrganizationIdentities } from '../../pki/identities.ts'
import { committedDefinition, mostAdvancedPeer, waitForHeight } from '../channels/channel-peers.ts'
import type { NetworkComponents } from '../components.ts'
import { noneRunning } from '../connections/network-connection.ts'
import { administratorOf, checkNodeKeys } from '../identities/check-node-keys.ts'
import type { ReplayOptions } from './replay.ts'

export type NetworkChannelDeps = Pick<
  NetworkComponents,
  | 'config'
  | 'topology'
  | 'connect'
  | 'directory'
  | 'setups'
  | 'scope'
  | 'environment'
  | 'nodes'
  | 'channels'
  | 'organizations'
  | 'chaincodes'
  | 'gateways'
  | 'launcher'
  | 'generation'
>

const MIGRATE_OPTIONS = [
  'ordering',
  'orderers',
  'configuration',
  'dryRun',
  'abort',
  'allowWeakerFaultModel',
  'signedBy',
  'signatures',
  'timeout',
  'onProgress',
] satisfies (keyof MigrateOptions)[]

/** Options of a channel config update. */
export interface UpdateOptions {
  /**
   * The organizations whose administrators sign the update. Default: every organization of the channel, including the
   * orderer organizations, whose keys this process has.
   */
  readonly signedBy?: readonly string[]
  /**
   * Applies the update even if too few of the consenters that it leaves respond now. The channel then orders nothing until enough of them
   * run. It also adds a capability whose plugin some node may lack. Default: false.
   */
  readonly force?: boolean
}

/** The result of a committed config update. */
export interface UpdateResult {
  /** The number of the config block. The update applies on the orderers and on every peer that has committed this block. */
  readonly blockNumber: number
  /** The running peers that had still not committed the block a few seconds after the first peer did. It is normally empty. */
  readonly behind: readonly string[]
}

/**
 * A channel of a running network, returned by `Network.channel`. It reads the channel's blocks and config, updates the
 * config, and deploys chaincode.
 *
 * Reads use the running peer of this process that has committed the most blocks, and throw NodeError NODE_STOPPED if
 * there is none. Changes need only the administrators' keys, so they also work in a process without nodes (`only: []`).
 */
export class NetworkChannel {
  readonly name: string
  private readonly deps: NetworkChannelDeps

  /** @internal */
  constructor(deps: NetworkChannelDeps, name: string) {
    this.deps = deps
    this.name = name
  }

  /** The current channel config. */
  get config(): ChannelConfig {
    return this.peer().config
  }

  /** The number of committed blocks, including the genesis block. */
  get height(): number {
    return this.peer().committed
  }

  /**
   * Returns a committed block with its validation codes, or undefined if `number` is at or above the height.
   *
   * @throws PrunedError
   */
  block(number: number): Promise<Block | undefined> {
    return this.peer().ledger.blockUnlessPruned(number)
  }

  /**
   * Yields the committed blocks from number `from` on. With a signal it follows new commits until the signal aborts;
   * without one it ends at the last block.
   */
  blocks(from = 0, signal?: AbortSignal): AsyncIterable<Block> {
    return this.peer().ledger.blocks(from, signal)
  }

  /**
   * Runs a committed transaction again, valid or not, with its creator, time and arguments, on the state that it read. It compares the
   * result with the ledger, and writes nothing.
   *
   * @throws ReplayError; VerifyError if `ledger` cannot be read; ChaincodeError if the code cannot be loaded
   */
  async replay(transactionId: string, options: ReplayOptions = {}): Promise<ReplayResult> {
    checkOptions(options, ['chaincodes', 'transient', 'ledger', 'peer', 'timeout'])
    if (this.deps.nodes.peers.size === 0)
      throw new NodeError('NODE_STOPPED', 'a replay needs a peer in this process; use `heddle tx replay`', { channel: this.name })
    return (await import('./replay.ts')).replayOnPeer(this.deps, this.peer(), transactionId, options)
  }

  /** Resolves when every running peer of this process has reached the channel's current height. */
  async synchronize(): Promise<void> {
    const { height, deps } = this
    await Promise.all(deps.nodes.channelPeers(this.name).map((peer) => peer.committer.reach(height)))
  }

  /**
   * Updates the channel config. Updates of one channel run in the order of the calls.
   *
   * Resolves when every running peer has committed the update. Peers that have not done so a few seconds after the
   * first one are listed in `behind`; what they endorse in the meantime is validated against the new config.
   *
   * @param edit receives a copy of the current config and returns the new one, for example `(config) =>
   * setBatchTimeout(config, 500)`. Its second argument is the decoded config, which has each organization's current list of nodes.
   * @throws ConfigUpdateError or OrderError if the update is invalid, lacks signatures or cannot be ordered. Only after an error with
   * the duty `ask-status` may it yet be committed.
   * @throws NetworkError NETWORK_BAD_ARGUMENT; NETWORK_PEERS_STUCK if the update was ordered but no peer commits it
   */
  async update(edit: (config: Config, current: ChannelConfig) => Config, options: UpdateOptions = {}): Promise<UpdateResult> {
    const generation = this.deps.generation.current
    checkOptions(options, ['signedBy', 'force'])
    return this.deps.channels.updateMutex.run(this.name, async () => {
      const submit = await this.prepareUpdate(edit, options, generation)
      return this.waitForPeers(await submit())
    })
  }

  /**
   * Moves the channel to another ordering plugin, and keeps its ledger. It starts the new orderers, waits until they have the chain,
   * checks that the plugin can start, enters maintenance mode, hands over at a config block and leaves maintenance mode. Peers answer
   * queries throughout; in maintenance mode, submits fail with the retryable SUBMIT_UNAVAILABLE.
   *
   * ```ts
   * await network.channel('main').migrate({ ordering: 'raft', orderers: 3 })
   * ```
   *
   * After a crash or an error, call it again to resume. Migrations of one network run one at a time.
   *
   * @throws ConfigError or PluginError if the target is invalid, cannot be loaded, or does not suit the number of orderers
   * @throws NetworkError NETWORK_MIGRATION_REFUSED or NETWORK_MIGRATION_NOT_CONFIRMED before writes are paused, and
   * NETWORK_MIGRATION_INTERRUPTED afterward
   */
  async migrate<O = never>(given: MigrateOptions<O> = {}): Promise<MigrationResult> {
    const options = given as MigrateOptions
    const { deps, name } = this
    checkOptions(options, MIGRATE_OPTIONS)
    const { migrateChannel } = await import('../../features/migration/network/migrate-channel.ts')
    const run = () => deps.channels.updateMutex.run(name, () => migrateChannel(deps, name, options))
    return deps.channels.migrationMutex.run(run)
  }

  /** Computes, checks and signs an update. Returns the function that submits it and resolves with the number of its block. */
  private async prepareUpdate(
    edit: (config: Config, current: ChannelConfig) => Config,
    { signedBy, force }: UpdateOptions,
    generation: number,
  ): Promise<() => Promise<number>> {
    const { deps } = this
    deps.generation.assertStill(generation)
    const bad = (what: string) => new NetworkError('NETWORK_BAD_ARGUMENT', `update requires a function that ${what}`)
    if (typeof edit !== 'function') throw bad(`edits the configuration, not ${typeof edit}`)
    const connection = deps.connect(this.name)
    const current = await connection.config()
    // The edit gets a copy, because the nodes use the original.
    const edited = edit(Config.decode(Config.encode(current.config)), current)
    if (typeof edited !== 'object' || edited === null) throw bad('returns the edited configuration, but it returned nothing')
    if ('then' in edited) throw bad('returns the edited configuration, but it returned a promise')
    const computed = computeConfigUpdate(this.name, current.config, edited)
    const update = ConfigUpdate.encode(force === true ? forced(computed) : computed)
    checkEditedConfig(current, edited, deps.organizations.provider, this.orderers)
    const signers = deps.organizations.updateSigners(current, signedBy)
    if (signers[0] === undefined)
      throw new NetworkError('NETWORK_UNKNOWN_NAME', 'no organization is available to sign the config update', {})
    const signed = await signUpdate({ update, signatures: [] }, signers, connection.random)
    const envelope = await updateEnvelope(signed, signers[0], connection)
    deps.generation.assertStill(generation)
    return () => submitUpdate(connection, current, envelope)
  }

  private async waitForPeers(blockNumber: number): Promise<UpdateResult> {
    return { blockNumber, behind: await this.deps.connect(this.name).waitForPeers(blockNumber) }
  }

  /** Changes the limits at which the orderers cut a block. Limits that are omitted keep their values. */
  setBatchSize(limits: Partial<BatchLimits>, options?: UpdateOptions): Promise<UpdateResult> {
    return this.update((config) => setBatchSize(config, limits), options)
  }

  /**
   * Sets how long the orderers wait for more transactions before they cut a block.
   *
   * @param timeout in milliseconds
   */
  setBatchTimeout(timeout: number, options?: UpdateOptions): Promise<UpdateResult> {
    return this.update((config) => setBatchTimeout(config, timeout), options)
  }

  /**
   * Adds or replaces a policy.
   *
   * @param path the policy's absolute path, such as `/Channel/Application/Writers`
   */
  setPolicy(path: string, policy: PolicyDefinition, options?: UpdateOptions): Promise<UpdateResult> {
    return this.update((config) => setPolicy(config, path, policy), options)
  }

  /** Sets the policies that control access to resources, for example `{ 'event/Block': '/Channel/Application/Readers' }`. */
  setAcls(acls: Readonly<Record<string, string>>, options?: UpdateOptions): Promise<UpdateResult> {
    return this.update((config) => setAcls(config, acls), options)
  }

  /**
   * Adds a name to `/Channel/Capabilities`. The capability of a plugin's signature format can never be removed, and the ledger cannot return
   * to Fabric afterward. The orderer refuses it on a channel that is shared with Fabric and, without `force`, unless every node has the plugin.
   */
  addCapability(name: string, options?: UpdateOptions): Promise<UpdateResult> {
    return this.update((config) => addCapability(config, name), options)
  }

  /**
   * Revokes all certificates of an identity, effective from the block of this update. Throws as {@link
   * NetworkChannel.update}.
   *
   * If the update is rejected, nothing is revoked. If no orderer responds or the outcome is unknown, the CA keeps the
   * revocation, and the organization's next revocation list includes it.
   *
   * @param name the identity's name within the organization
   * @throws NetworkError NETWORK_UNKNOWN_NAME
   */
  async revoke(organization: string, name: string, options: UpdateOptions = {}): Promise<UpdateResult> {
    const { deps } = this
    const generation = deps.generation.current
    const identities = deps.organizations.get(organization)
    const member = identities.find(name)
    if (member === undefined)
      throw new NetworkError('NETWORK_UNKNOWN_NAME', `${organization} has no identity '${name}'`, { name })
    checkOptions(options, ['signedBy', 'force'])
    // All channels share one revocation list, so no other update may read it while this revocation could still be
    // undone.
    const revoke = () =>
      deps.organizations.revocationMutex.run(organization, () => this.submitRevocation(identities, member, options, generation))
    return deps.channels.updateMutex.run(this.name, async () => this.waitForPeers(await revoke()))
  }

  /** Returns the number of the config block that carries the revocation. */
  private async submitRevocation(
    identities: OrganizationIdentities,
    member: Member,
    options: UpdateOptions,
    generation: number,
  ): Promise<number> {
    const { deps } = this
    deps.generation.assertStill(generation)
    // This check precedes the CA's record, or every later list would revoke the orderer too.
    checkOrdererRemovable(member.identity, this.orderers, await deps.connect(this.name).config())
    // The revocation is saved first: a channel must not know of one that the CA could lose in a crash.
    const revocation = await identities.revoke(member.name, () => deps.organizations.store.save())
    const list = utf8Bytes(revocation.list)
    const edit = (config: Config): Config =>
      revokeCertificates(config, identities.mspId, list, (older) => supersedes(list, older))
    let submit: (() => Promise<number>) | undefined
    try {
      submit = await this.prepareUpdate(edit, options, generation)
      return await submit()
    } catch (error) {
      const isRejected = submit === undefined || (error instanceof HeddleError && error.duty === 'fix-input')
      if (isRejected && deps.generation.current === generation) {
        revocation.undo()
        await deps.organizations.store.save()
      }
      throw error
    }
  }

  /**
   * Adds an organization to the channel. This creates its identities if it is new to the network, updates the channel
   * config, starts and joins those of its peers that belong to this process, and through them approves the channel's chaincodes. Throws as {@link
   * NetworkChannel.update}.
   *
   * @param definition for an organization that the network already has, its name
   */
  async addOrganization(definition: string | OrganizationDefinition, options?: UpdateOptions): Promise<void> {
    const { deps, name } = this
    const generation = deps.generation.current
    const connection = deps.connect(name)
    const organization = resolveOrganization(definition, {
      organizations: deps.organizations.configs,
      orderers: deps.setups.orderers,
    })
    const identities = await deps.organizations.add(organization)
    const mspConfig = await deps.organizations.mspConfig(organization)
    deps.generation.assertStill(generation)
    deps.channels.checkNodeKeys(this.config, organization.peers)
    checkNodeKeys(name, this.config.capabilities.channel, 'existing', administratorOf(identities))
    await this.update((config) => addOrganization(config, { name: organization.group, mspConfig }), options)
    deps.generation.assertStill(generation)
    await deps.launcher.joinOrganization(name, organization)
    // Without peers here its approvals cannot be endorsed. It has to approve where its peers run.
    if (!organization.peers.some((peer) => deps.nodes.peers.has(peer))) return
    const { height } = this
    const isOwn = ({ mspId }: PeerChannel): boolean => mspId === identities.mspId
    await Promise.all(deps.nodes.channelPeers(name).map((peer) => (isOwn(peer) ? peer.committer.reach(height) : undefined)))
    const approver = new LifecycleClient(connection, identities.mspId)
    for (const chaincode of deps.chaincodes.of(name)) {
      if (chaincode.organizations?.includes(organization.name) === false) continue
      const committed = await committedDefinition(() => deps.nodes.channelPeers(name), chaincode.name)
      if (committed === undefined) continue
      const parameters = parametersOf(chaincode, committed.sequence, committed)
      if (!(await approver.hasApproved(parameters)))
        await approver.approve(parameters, configuredPackageId(chaincode.name, chaincode.version))
    }
    await waitForHeight(deps.nodes.channelPeers(name), this.height)
  }

  /**
   * Deploys or upgrades a chaincode: installs the code, approves the definition for each organization, and commits it.
   * An upgrade keeps every setting that it does not name. New code, and a new runtime, timeout or indexes, need a new
   * version. Deployments of one chaincode run in the order of the calls. Without a `sequence`, a definition that the channel already has
   * is not committed again. Peers in other processes run the code that their own configuration names under the version.
   *
   * A typed contract that cannot be shown to fit the data of the deployed version is refused, unless `acceptDataLoss` is set.
   * Transactions continue during an upgrade. Those that are endorsed before the definition commits and ordered after it
   * fail with an MVCC conflict and can be proposed again.
   *
   * @returns the settings that the upgrade has changed, each marked if it weakens a protection. In a consortium, `awaiting` names the
   * members whose approvals the definition still needs.
   * @throws ConfigError if the definition is invalid or conflicts with the committed one
   * @throws NetworkError NETWORK_CHAINCODE_NOT_DEPLOYED if it is rejected; NETWORK_DEPLOY_UNAVAILABLE if required nodes
   * are down; NETWORK_DEPLOY_OUTCOME_UNKNOWN
   */
  async deploy(
    name: string,
    definition: ChaincodeDefinition,
  ): Promise<{ readonly changes: readonly SettingChange[]; readonly awaiting?: readonly string[] }> {
    const { changes = [], awaiting } = await this.deps.chaincodes.deploy(this.name, name, definition)
    return { changes, ...(awaiting && { awaiting }) }
  }

  /** The serialized identities of the orderers that this process knows. */
  private get orderers(): readonly Uint8Array[] {
    const { setups, organizations } = this.deps
    return setups.orderers.flatMap(({ name, nodes }) =>
      nodes.flatMap((node) => organizations.byName.get(name)?.find(node)?.identity ?? []),
    )
  }

  /** The most advanced running peer. */
  private peer(): PeerChannel {
    const best = mostAdvancedPeer(this.deps.nodes.channelPeers(this.name))
    if (best === undefined) throw noneRunning(this.deps.scope, 'peer', this.name)
    return best
  }
}
