// A network whose peers differ in everything that must not affect results: state database, chaincode runtime and times
// of failure.
import { cpSync, existsSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import type { PluginContext, SignaturePool } from '@heddle/api/identity'
import type { Clock, Environment, PluginKind } from '@heddle/api/utilities'
import {
  createNetwork,
  KeyEndorsementPolicy,
  loadPlugin,
  type Network,
  type NetworkOptions,
  systemClock,
  Tokens,
} from '@heddle/sdk'
import { fileDisk } from '@heddle/sdk/testing'
import type { Rules } from './check-chain.ts'
import { Machine } from './machine.ts'
import { COLLECTIONS } from './script.ts'

export const CHANNELS = ['main', 'side'] as const
export const ORGANIZATIONS = ['Org1', 'Org2', 'Org3'] as const

const ENDORSEMENT = {
  desk: "OR('Org1MSP.peer', 'Org2MSP.peer', 'Org3MSP.peer')",
  vault: "AND('Org1MSP.peer', 'Org2MSP.peer')",
} as const

function keyPolicy(mspIds: readonly string[]): [string, readonly string[]] {
  const policy = new KeyEndorsementPolicy()
  policy.addOrgs('PEER', ...mspIds)
  return [Buffer.from(policy.getPolicy()).toString('base64'), mspIds]
}

export const RULES: Rules = {
  endorsement: new Map([
    ['desk', [['Org1MSP'], ['Org2MSP'], ['Org3MSP']]],
    ['vault', [['Org1MSP', 'Org2MSP']]],
  ]),
  policies: new Map([keyPolicy(['Org1MSP']), keyPolicy(['Org3MSP']), keyPolicy(['Org1MSP', 'Org3MSP'])]),
}

/** A peer's state database and chaincode runtime. */
export interface PeerKind {
  readonly stateDb: 'memory' | 'level'
  readonly runtime: 'inline' | 'worker'
}

/** Database servers on which some peers keep their state. */
export interface StateServers {
  readonly stateDbByPeer: NonNullable<NetworkOptions['stateDbByPeer']>
  /** For each server, the function that kills and restarts it. */
  readonly crashes: readonly (() => Promise<void> | void)[]
}

export interface NetworkPlan {
  readonly servers?: StateServers | undefined
  /** Undefined for an in-memory network. */
  readonly folder: string | undefined
  readonly peers: Readonly<Record<string, PeerKind>>
  readonly batches: Readonly<Record<(typeof CHANNELS)[number], { readonly maxMessageCount: number }>>
  /** Three orderers use Raft. */
  readonly orderers: 1 | 3
  /** The node with a slow disk, if any. */
  readonly slow: string | undefined
}

/** The extra duration of a sync on a slow disk. */
const SLOW_SYNC_MS = 15

/** A system clock that is occasionally set forward or backward. */
class JumpyClock implements Clock {
  offset = 0
  readonly now = (): number => systemClock.now() + this.offset
  readonly monotonic = systemClock.monotonic
  readonly setTimer = systemClock.setTimer
}

export class TestNetwork {
  readonly plan: NetworkPlan
  readonly clock = new JumpyClock()
  readonly machines = new Map<string, Machine>()
  /** The version of the chaincodes on all channels. */
  version = 1
  /**
   * Whether chaincode was upgraded or a peer was added since the last `settle`. A peer may then lack the approval or
   * the definition.
   */
  isChanging = false
  /** Whether an upgrade may be incomplete. */
  private isUpgrading = false
  private running: Network | undefined
  /** The last known height of each peer. */
  private readonly peerHeights = new Map<string, number>()

  constructor(plan: NetworkPlan) {
    this.plan = plan
  }

  get network(): Network {
    return this.running!
  }

  async start(): Promise<void> {
    const { folder, peers, batches, orderers, servers } = this.plan
    const before = this.running?.peers
    this.running = await createNetwork({
      organizations: ORGANIZATIONS.map((name) => {
        const own = before?.filter(({ organization }) => organization === name)
        // The organization's name is appended to each peer name. Full names would create new, empty peers.
        return own === undefined ? name : { name, peers: own.map((peer) => peer.name.split('.')[0]!) }
      }),
      base: import.meta.url,
      // After the first start, the ledger's config applies.
      channels: before === undefined ? { main: { batch: batches.main }, side: { batch: batches.side } } : { main: {}, side: {} },
      orderers,
      ...(orderers === 1 ? {} : { ordering: '@heddle/consensus-raft' }),
      chaincodes: { desk: this.chaincode('desk'), vault: this.chaincode('vault') },
      log: { level: 'silent' },
      clock: this.clock,
      dissemination: { use: 'deliver', options: { minBackOff: 2, maxBackOff: 20 } },
      ...(folder === undefined ? {} : { storage: { folder }, stateDb: 'level' }),
      stateDbByPeer: servers?.stateDbByPeer ?? {},
      overrides: {
        node: async (container, { name, role, mspId }) => {
          if (folder !== undefined) container.registerInstance(Tokens.Disk, this.machine(folder, name).boot())
          const kind = peers[name]
          if (role !== 'peer' || kind === undefined) return
          const context = (): PluginContext => ({
            node: name,
            mspId,
            identity: new Uint8Array(0),
            environment: container.resolve<Environment>(Tokens.Environment),
            signatures: container.resolve<SignaturePool>(Tokens.SignaturePool),
            base: import.meta.url,
          })
          const other = async <K extends PluginKind>(plugin: K, use: string) =>
            (await loadPlugin(plugin, { use, options: {} }, import.meta.url)).create(context())
          if (servers === undefined)
            container.register(Tokens.StateDBProvider, { useFactory: () => other('stateDb', kind.stateDb) } as never)
          container.register(Tokens.ChaincodeRuntime, { useFactory: () => other('chaincodeRuntime', kind.runtime) } as never)
        },
      },
    })
  }

  chaincode(name: keyof typeof ENDORSEMENT) {
    const { version } = this
    const anyOf = (mspIds: readonly string[]): string => `OR(${mspIds.map((mspId) => `'${mspId}.member'`).join()})`
    const collections = Object.entries(COLLECTIONS).map(([collection, { members, blockToLive, endorser }]) => ({
      name: collection,
      policy: anyOf(members),
      blockToLive,
      // The model lets every client read and write, so that peers outside a collection are exercised too.
      memberOnlyRead: false,
      memberOnlyWrite: false,
      ...(endorser === undefined ? {} : { endorsementPolicy: { signaturePolicy: anyOf([endorser]) } }),
    }))
    return {
      collections,
      module: './chaincode.ts',
      export: `v${version}`,
      version: String(version),
      endorsement: ENDORSEMENT[name],
    }
  }

  /** Upgrades both chaincodes on all channels. */
  async upgrade(): Promise<void> {
    this.version++
    this.isUpgrading = true
    this.isChanging = true
    await this.deploy()
  }

  async addPeer(organization: string, name: string): Promise<void> {
    this.isChanging = true
    await this.network.organization(organization).addPeer(name)
  }

  private async deploy(): Promise<void> {
    for (const channel of CHANNELS)
      for (const name of ['desk', 'vault'] as const) await this.network.channel(channel).deploy(name, this.chaincode(name))
  }

  /** Returns the lowest and highest height of the peers, using the last known height of those that are down. */
  heights(channel: string): { readonly min: number; readonly max: number } {
    const heights = this.network.peers.map((peer) => {
      const position = `${peer.name}/${channel}`
      if (peer.running) {
        try {
          this.peerHeights.set(position, peer.height(channel))
        } catch {
          // The peer has not joined the channel yet.
        }
      }
      return this.peerHeights.get(position) ?? 0
    })
    return { min: Math.min(...heights), max: Math.max(...heights) }
  }

  /** Resets what is known about the peers, after a revert. */
  forget(): void {
    this.isUpgrading = false
    this.peerHeights.clear()
  }

  /** Cuts a node's power at one of its next disk operations, and then restarts it. */
  async crash(name: string, steps: number, wait: () => Promise<void>): Promise<void> {
    const orderer = this.network.orderers.find((each) => each.name === name)
    const node = orderer ?? this.network.peer(name)
    const machine = this.machines.get(name)
    machine?.failAfter(steps)
    await wait()
    machine?.failAfter(0)
    if (machine === undefined) await orderer?.kill()
    await node.stop().catch(() => {})
    await wait()
    await node.start()
  }

  /** Starts all nodes and waits until every peer has caught up with the orderers. */
  async settle(): Promise<void> {
    const { network } = this
    for (const node of [...network.orderers, ...network.peers]) if (!node.running) await node.start()
    // Part of the upgrade may have failed, and organizations that were down have not approved it.
    if (this.isUpgrading) await this.deploy()
    this.isUpgrading = false
    for (const channel of CHANNELS) {
      const height = Math.max(...network.orderers.map((orderer) => orderer.height(channel) ?? 0))
      await Promise.all(network.peers.map((peer) => peer.reach(channel, height)))
    }
    this.isChanging = false
  }

  /** Returns the folders of a peer's state databases. */
  states(peer: string): readonly string[] {
    return CHANNELS.map((channel) => join(this.plan.folder!, 'nodes', peer, 'ledgers', channel, 'state'))
  }

  copyStates(peer: string, to: string): void {
    for (const [i, from] of this.states(peer).entries())
      if (existsSync(from)) cpSync(from, join(to, peer, String(i)), { recursive: true })
  }

  /** Removes the state databases of a stopped peer, or replaces them with older copies. */
  replaceStates(peer: string, from: string | undefined): void {
    for (const [i, position] of this.states(peer).entries()) {
      rmSync(position, { recursive: true, force: true })
      const older = from === undefined ? '' : join(from, peer, String(i))
      if (older !== '' && existsSync(older)) cpSync(older, position, { recursive: true })
    }
  }

  private machine(folder: string, name: string): Machine {
    let machine = this.machines.get(name)
    if (machine === undefined) {
      machine = new Machine(() => fileDisk(join(folder, 'nodes', name)), name === this.plan.slow ? SLOW_SYNC_MS : 0)
      this.machines.set(name, machine)
    }
    return machine
  }
}
