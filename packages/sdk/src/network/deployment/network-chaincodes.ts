import { isDeepStrictEqual } from 'node:util'
import { NetworkError } from '@heddle/api/internal/ports/network-errors'
import type { Environment } from '@heddle/api/utilities'
import { KeyedMutex, Mutex } from '@heddle/api/utilities'
import { awaitAll } from '@heddle/core/internal/concurrency/await-all'
import type { ChaincodeConfig, ChaincodeDefinition, NetworkConfig } from '@heddle/core/internal/config/definition'
import { isDataLoss } from '../../admin/chaincode/check-upgrade.ts'
import { checkEndorsement, checkSame, type Definition, parametersOf } from '../../admin/chaincode/definition-parameters.ts'
import type { DeploymentPeers } from '../../admin/chaincode/deploy-chaincode.ts'
import { type DeploymentResult, deployChaincode, isRepetition, logChanges } from '../../admin/chaincode/deploy-chaincode.ts'
import { LifecycleClient } from '../../admin/chaincode/lifecycle-client.ts'
import { readinessAt, remotePeers } from '../../admin/chaincode/remote-peers.ts'
import type { SettingChange } from '../../admin/chaincode/upgrade.ts'
import type { ChannelConnection } from '../../admin/connection.ts'
import { isSameCode } from '../../compose/plugins/chaincode-source.ts'
import { resolveChaincode } from '../../config/resolve-config.ts'
import type { NodeDisks } from '../../nodes/node-disks.ts'
import { committedDefinition, mostAdvancedPeer } from '../channels/channel-peers.ts'
import type { ChannelRegistry } from '../channels/channel-registry.ts'
import type { NodeRegistry } from '../hosting/node-registry.ts'
import type { Topology } from '../hosting/topology.ts'
import type { OrganizationRegistry } from '../identities/organization-registry.ts'
import type { Generation } from '../revert/generation.ts'
import { localPeers } from './local-peers.ts'
import { keepLocalSettings, localSettingsOf, recordedSettings, recordLocalSettings } from './local-settings.ts'

export interface NetworkChaincodesDeps {
  readonly config: NetworkConfig
  readonly topology: Topology
  readonly environment: Environment
  readonly nodes: NodeRegistry
  readonly disks: NodeDisks
  readonly channels: ChannelRegistry
  readonly organizations: OrganizationRegistry
  readonly connect: (channel: string) => ChannelConnection
  readonly generation: Generation
}

/** The result of deploying one configured chaincode to one channel. */
export interface DeployedChaincode extends DeploymentResult {
  readonly channel: string
  readonly name: string
  readonly version: string
}

/** Tracks which chaincodes are installed on the peers of a network, and deploys their definitions to the channels. */
export class NetworkChaincodes {
  private readonly deps: NetworkChaincodesDeps
  /** The most recently installed chaincodes, by channel and name. */
  private readonly installed = new Map<string, Map<string, ChaincodeConfig>>()
  /**
   * Other code that a channel may need: a version that is being replaced, and the code of a failed deployment, whose
   * commit transaction may still be ordered.
   */
  private retained: readonly ChaincodeConfig[] = []
  private readonly deployments = new KeyedMutex()
  private readonly recording = new Mutex()

  constructor(deps: NetworkChaincodesDeps) {
    this.deps = deps
  }

  /** Returns the most recently installed version of each chaincode of a channel. */
  of(channel: string): readonly ChaincodeConfig[] {
    return [...(this.installed.get(channel)?.values() ?? [])]
  }

  /** Returns all code that a peer of the channel may need. */
  code(channel: string): readonly ChaincodeConfig[] {
    return [...this.of(channel), ...this.retained.filter(({ channels }) => channels.includes(channel))]
  }

  /**
   * Installs a chaincode on the peers that run it.
   *
   * @throws NetworkError NETWORK_CHAINCODE_NOT_DEPLOYED
   */
  async install(chaincode: ChaincodeConfig): Promise<void> {
    this.checkCode(chaincode)
    for (const channel of chaincode.channels) {
      const installed = this.installed.get(channel) ?? new Map<string, ChaincodeConfig>()
      this.installed.set(channel, installed.set(chaincode.name, chaincode))
    }
    const peers = [...this.deps.nodes.peers.values()].filter((peer) => peer.chaincodes.needs(chaincode))
    await awaitAll(peers.map((peer) => peer.chaincodes.install(chaincode)))
  }

  /** Has each peer of this process record the settings of the chaincodes that it runs, for upgrades after a restart. */
  recordSettings(): Promise<void> {
    const { nodes, disks, config } = this.deps
    return this.recording.run(async () => {
      const installed = [...this.installed.keys()].flatMap((channel) => this.of(channel))
      // A member of a consortium installs a configured chaincode only when it joins a channel.
      const all = [...config.chaincodes.filter(({ name }) => !installed.some((each) => each.name === name)), ...installed]
      await awaitAll([...nodes.peers.keys()].map((peer) => recordLocalSettings(disks, peer, all, config)))
    })
  }

  /** Deploys the definitions of all configured chaincodes, whether their peers run in this process or in others. */
  async deployConfigured(): Promise<readonly DeployedChaincode[]> {
    const { config } = this.deps
    const deployed: DeployedChaincode[] = []
    for (const chaincode of config.chaincodes)
      for (const channel of chaincode.channels) {
        const result = await this.define(channel, chaincode)
        deployed.push({ channel, name: chaincode.name, version: chaincode.version, ...result })
      }
    return deployed
  }

  /** Installs a chaincode and deploys its definition. Deployments of one chaincode run in the order of the calls. */
  deploy(channel: string, name: string, definition: ChaincodeDefinition): Promise<DeploymentResult> {
    const generation = this.deps.generation.current
    const connection = this.deps.connect(channel)
    return this.deployments.run(`${channel}/${name}`, () => this.installAndDefine(connection, name, definition, generation))
  }

  /** Deploys the definition of an installed chaincode, and logs what that changes. */
  async define(
    channel: string,
    chaincode: ChaincodeConfig,
    localChanges: readonly SettingChange[] = [],
    connection = this.deps.connect(channel),
  ): Promise<DeploymentResult> {
    const { environment, config } = this.deps
    const peers = this.peersOf(channel, chaincode, connection)
    peers.checkPolicies = async () => {
      if (peers.config !== undefined) return checkEndorsement(chaincode, peers.config, config)
      await peers.complete({
        failure: "failed to read the channel's config",
        isDone: async () => false,
        isOptional: () => false,
        run: async () => checkEndorsement(chaincode, await connection.config(), config),
      })
    }
    const result = await deployChaincode(channel, chaincode, peers, environment.logger)
    const changes = [...(result.changes ?? []), ...localChanges]
    logChanges(environment.logger, { channel, chaincode: chaincode.name }, changes)
    return changes.length === 0 ? result : { ...result, changes }
  }

  /** Returns the installed chaincodes for a network snapshot. */
  image() {
    return { installed: copy(this.installed), retained: this.retained }
  }

  restore(image: ReturnType<NetworkChaincodes['image']>): void {
    this.installed.clear()
    this.retained = image.retained
    for (const [channel, installed] of copy(image.installed)) this.installed.set(channel, installed)
  }

  /** Peers identify code by name and version, so different code or settings under the same version would silently not apply. */
  private checkCode(chaincode: ChaincodeConfig): void {
    const { name, version } = chaincode
    const { nodes, config } = this.deps
    // A process without peers takes its own configuration for theirs.
    const running =
      nodes.peers.size > 0
        ? [...nodes.peers.values()].map((peer) => peer.chaincodes.find(name, version))
        : config.chaincodes.filter((each) => each.name === name && each.version === version)
    for (const known of running) {
      if (known === undefined || (isSameCode(known, chaincode) && hasSameSettings(known, chaincode))) continue
      throw new NetworkError(
        'NETWORK_CHAINCODE_NOT_DEPLOYED',
        isSameCode(known, chaincode)
          ? `the peers already run version '${version}' of chaincode ${name} with another runtime, timeout or indexes; give it a new version`
          : `the peers already run other code as version '${version}' of chaincode ${name}; give the new code a new version`,
        { chaincode: name, version },
      )
    }
  }

  private async installAndDefine(
    connection: ChannelConnection,
    name: string,
    definition: ChaincodeDefinition = {},
    generation: number,
  ): Promise<DeploymentResult> {
    const { channel } = connection
    const committed = await this.committed(channel, name)
    const { chaincode: next, changes } = await this.resolve(channel, name, definition, committed)
    const isRepeated =
      definition.sequence === undefined &&
      committed !== undefined &&
      (await isRepetition(next, committed, this.peersOf(channel, next).approvers()))
    const chaincode = isRepeated ? { ...next, sequence: committed.sequence } : next
    this.deps.generation.assertStill(generation)
    const replaced = this.installed.get(channel)?.get(name)
    let isInstalled = false
    let result: DeploymentResult
    if (replaced !== undefined) this.retained = [...this.retained, replaced]
    try {
      await this.install(chaincode)
      isInstalled = true
      result = await this.define(channel, chaincode, changes, connection)
    } catch (error) {
      // A revert has already restored the installed chaincodes.
      this.deps.generation.assertStill(generation)
      // An organization that joins later must install and approve the committed version.
      if (!(await this.isCommitted(channel, chaincode))) {
        const installed = this.installed.get(channel)
        if (replaced === undefined) installed?.delete(name)
        else installed?.set(name, replaced)
        // Refused code was never approved, and its author will want to use the version again.
        if (isDataLoss(error))
          await awaitAll([...this.deps.nodes.peers.values()].map((peer) => peer.chaincodes.uninstall(chaincode)))
        else if (isInstalled) this.retained = [...this.retained, chaincode]
      } else await this.recordSettings()
      throw error
    }
    this.retained = this.retained.filter((each) => each.name !== name || !each.channels.includes(channel))
    if (replaced !== undefined) this.retire(replaced)
    await this.recordSettings()
    return result
  }

  /** Resolves a definition. If it is an upgrade, the code and the local settings that it does not name are the current ones. */
  private async resolve(channel: string, name: string, definition: ChaincodeDefinition, committed: Definition | undefined) {
    const { config, channels, nodes, disks } = this.deps
    const current = committed && this.installed.get(channel)?.get(name)
    const version = definition.version ?? committed?.version
    const namesCode = [definition.chaincode, definition.module, definition.project, definition.server].some(
      (each) => each !== undefined,
    )
    // After an upgrade to a package, the configured code is no longer the current one.
    const code = !namesCode && current?.version === committed?.version ? current : undefined
    const kept = {
      ...(code && {
        chaincode: code.chaincode,
        module: code.module,
        export: code.export,
        project: code.project,
        server: code.server,
      }),
      version,
      sequence: (committed?.sequence ?? 0) + 1,
      organizations: current?.organizations,
    }
    const given = Object.entries(kept)
      .concat(Object.entries(definition))
      .filter(([, value]) => value !== undefined)
    const named = resolveChaincode(name, { ...Object.fromEntries(given), channels: [channel] }, channels.members, config.base)
    // A package cannot be given a runtime.
    const keepsPackage = code !== undefined && definition.runtime === undefined
    const unnamed = keepsPackage ? [...named.unnamed!, 'code' as const] : named.unnamed!
    // Another channel may already run this version.
    const loaded = current ?? [...nodes.peers.values()].flatMap((peer) => peer.chaincodes.find(name, named.version) ?? [])[0]
    const recorded = async () => committed && (await recordedSettings(disks, nodes.peers.keys())).get(name)
    return keepLocalSettings({ ...named, unnamed }, loaded ? await localSettingsOf(loaded, config) : await recorded(), config)
  }

  private committed(channel: string, name: string): Promise<Definition | undefined> {
    const { nodes } = this.deps
    if (this.deps.topology.hasAllNodes) return committedDefinition(() => nodes.channelPeers(channel), name)
    return this.peersOf(channel, { name }).definition()
  }

  /** Returns whether exactly this definition is committed. */
  private async isCommitted(channel: string, chaincode: ChaincodeConfig): Promise<boolean> {
    try {
      const committed = await this.committed(channel, chaincode.name)
      if (committed === undefined) return false
      checkSame(channel, parametersOf(chaincode, committed.sequence, committed), chaincode.sequence, committed)
      return true
    } catch {
      return false
    }
  }

  /** Unloads a replaced version, unless another channel uses it. */
  private retire(chaincode: ChaincodeConfig): void {
    const { name, version } = chaincode
    if ([...this.installed.values()].some((installed) => installed.get(name)?.version === version)) return
    for (const peer of this.deps.nodes.peers.values()) peer.chaincodes.retire(chaincode)
  }

  /**
   * Returns how a deployment reaches the peers, and who approves: the organizations whose administrator keys this process has. One without
   * peers on the channel approves on its own, and the channel's policy decides whether the rest suffice.
   */
  private peersOf(
    channel: string,
    chaincode: Pick<ChaincodeConfig, 'name'> & Partial<ChaincodeConfig>,
    connection = this.deps.connect(channel),
  ): DeploymentPeers {
    const { topology, nodes, channels, organizations, environment } = this.deps
    const clientOf = ({ mspId }: { readonly mspId: string }) => new LifecycleClient(connection, mspId)
    if (topology.hasAllNodes) {
      const peers = () => nodes.channelPeers(channel)
      const canApprove = ({ mspId }: { readonly mspId: string }): boolean =>
        peers().some((peer) => peer.mspId === mspId) &&
        mostAdvancedPeer(peers())!.config.organizations.application.some((each) => each.mspId === mspId)
      const approvers = () => [...organizations.byName.values()].filter(canApprove).map(clientOf)
      return localPeers(channel, chaincode, peers, approvers, this.deps.config.folder === undefined)
    }
    const names = channels.members.find(({ name }) => name === channel)!.organizations
    const hasPeers = (mspId: string): boolean => channels.directory.peers(channel).some((peer) => peer.mspId === mspId)
    const own = organizations.configs.filter(
      ({ name, mspId }) => names.includes(name) && hasPeers(mspId) && organizations.get(name).hasAdminKey,
    )
    // A missing listener is a mistake in the configuration, which must not be retried as an outage.
    for (const { mspId } of own) connection.lifecycle(mspId)
    const runners = own.filter(({ name }) => chaincode.organizations?.includes(name) ?? true).map(({ mspId }) => mspId)
    const peers = remotePeers(channel, chaincode, own.map(clientOf), runners, environment)
    if (topology.isConsortium) peers.readiness = (committer, parameters) => readinessAt(connection, committer, parameters)
    return peers
  }
}

function hasSameSettings(one: ChaincodeConfig, other: ChaincodeConfig): boolean {
  return (['runtime', 'timeout', 'indexes'] as const).every((key) => isDeepStrictEqual(one[key], other[key]))
}

function copy(installed: ReadonlyMap<string, ReadonlyMap<string, ChaincodeConfig>>): Map<string, Map<string, ChaincodeConfig>> {
  return new Map([...installed].map(([channel, chaincodes]) => [channel, new Map(chaincodes)]))
}
