import { randomBytes } from 'node:crypto'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type Signer } from '@heddle/api/identity'
import { type Block, EnvelopeView } from '@heddle/api/ledger'
import { Config, ConfigUpdate } from '@heddle/api/model'
import { defineChaincode, type Network, type NetworkConfig, prepareNetwork, startNetwork } from '@heddle/sdk'
import { exportBundle, foundChannel, joinChannel, nodeListEdit } from '@heddle/sdk/admin'
import { computeConfigUpdate, configUpdateEnvelope, hostOf, signConfigUpdate } from '@heddle/sdk/host'
import { freePorts } from '@heddle/testkit'
import { vi } from 'vitest'
import { resolveConfig } from '../../../src/config/resolve-config.ts'

export const CHANNEL = 'main'
export const eventually = <T>(check: () => T | Promise<T>): Promise<T> => vi.waitFor(check, { timeout: 90_000, interval: 100 })

const notes = defineChaincode({
  put: (stub, key = '') => stub.putState(key, Buffer.from('set')),
  get: (stub, key = '') => stub.getState(key),
  hide: (stub, key = '') => stub.putPrivateData('shared', key, stub.getTransient().get('value')!),
  reveal: (stub, key = '') => stub.getPrivateData('shared', key),
})

/** One organization with its own configuration and data folder. All of its nodes run in one network, which others reach over TCP. */
export class Member {
  /** Addresses by node label, such as `peer0`. */
  readonly nodes = new Map<string, string>()
  private running: Network | undefined

  constructor(
    readonly name: string,
    private readonly folder: string,
    private readonly ordering: string,
  ) {}

  get network(): Network {
    return this.running!
  }

  get contract() {
    return this.network.gateway(this.name).channel(CHANNEL).contract('notes')
  }

  get config(): NetworkConfig {
    const { name } = this
    const labels = (role: string) => [...this.nodes.keys()].filter((label) => label.startsWith(role))
    const policy = "OR('BuyerMSP.member', 'SellerMSP.member')"
    const definition = {
      consortium: true,
      organizations: labels('peer').length === 0 ? [] : [{ name, peers: labels('peer') }],
      ...(labels('orderer').length === 0 ? {} : { orderers: { organization: name, nodes: labels('orderer') } }),
      ordering: this.ordering,
      nodes: Object.fromEntries([...this.nodes].map(([label, address]) => [`${label}.${name.toLowerCase()}`, address])),
      chaincodes: {
        notes: {
          chaincode: notes,
          endorsement: "AND('BuyerMSP.peer', 'SellerMSP.peer')",
          collections: [{ name: 'shared', policy, requiredPeerCount: 1, maxPeerCount: 2 }],
        },
      },
      storage: { folder: this.folder },
      log: { level: 'silent' as const },
    }
    return resolveConfig(definition, { from: 'code', base: import.meta.url })
  }

  /** Gives nodes new addresses, which adds those that are new. It takes effect at the next start. */
  async place(...labels: readonly string[]): Promise<void> {
    const ports = await freePorts(labels.length)
    for (const [i, label] of labels.entries()) this.nodes.set(label, `127.0.0.1:${ports[i]}`)
  }

  async bundle() {
    await prepareNetwork(this.config)
    return exportBundle(this.config)
  }

  async start(config = this.config): Promise<void> {
    await this.stop()
    this.running = await startNetwork(config)
  }

  async stop(): Promise<void> {
    await this.running?.stop()
    this.running = undefined
  }

  /** Returns the nodes that this organization's first peer knows, and whether each responds. */
  async sees(): Promise<Record<string, boolean>> {
    const nodes = await this.network.peers[0]!.host.nodes(CHANNEL)
    return Object.fromEntries(nodes.map(({ name, height }) => [name, height !== undefined]))
  }
}

/** Returns the envelope of a config update that the administrators of some members have signed. */
export async function signedUpdate(
  config: Config,
  edit: (config: Config) => Config,
  signers: readonly Member[],
): Promise<Uint8Array> {
  const update = ConfigUpdate.encode(computeConfigUpdate(CHANNEL, config, edit(Config.decode(Config.encode(config)))))
  const admins = signers.map(({ name, network }): Signer => {
    const { mspId, identity, signer } = network.organization(name).identity('admin')
    return { mspId, identity, sign: async (message) => signer!.sign(message) }
  })
  const signatures = await Promise.all(admins.map((admin) => signConfigUpdate(update, admin, randomBytes(24))))
  return configUpdateEnvelope(update, signatures, admins[0]!, {
    timestamp: Date.now(),
    nonce: randomBytes(24),
  })
}

export class Consortium implements AsyncDisposable {
  genesis!: Block
  private readonly members: Member[] = []

  private constructor(
    private readonly root: string,
    private readonly ordering: string,
  ) {}

  static async create(ordering = 'raft'): Promise<Consortium> {
    return new Consortium(await mkdtemp(join(tmpdir(), 'heddle-consortium-')), ordering)
  }

  async member(name: string, ...nodes: readonly string[]): Promise<Member> {
    const member = new Member(name, join(this.root, name), this.ordering)
    this.members.push(member)
    await member.place(...nodes)
    return member
  }

  /** Founds the channel with the members so far, starts them and deploys the chaincode. */
  async found(): Promise<void> {
    const { members } = this
    const bundles = await Promise.all(members.map((member) => member.bundle()))
    this.genesis = await foundChannel({ name: CHANNEL, bundles, ordering: this.ordering, base: import.meta.url })
    for (const member of members) await joinChannel(member.config, this.genesis)
    await Promise.all(members.map((member) => member.start()))
    await Promise.all(members.filter(({ network }) => network.peers.length > 0).map(({ network }) => network.deploy()))
  }

  /** Publishes a member's nodes with its signature alone. */
  async publish(member: Member, through = member): Promise<Block> {
    return this.update(await nodeListEdit(member.config, CHANNEL), [member], through)
  }

  /** Orders a config update, and returns its block once a peer of `through` has it. */
  async update(edit: (config: Config) => Config, signers: readonly Member[], through = signers[0]!): Promise<Block> {
    const channel = through.network.channel(CHANNEL)
    const { config, sequence } = channel.config
    const bytes = await signedUpdate(config, edit, signers)
    const peer = through.network.peers[0]!
    await eventually(async () => {
      if (channel.config.sequence > sequence) return
      const nodes = await peer.host.nodes(CHANNEL)
      const { name } = nodes.find(({ isLeader }) => isLeader) ?? nodes.find(({ role }) => role === 'orderer')!
      const orderer = await hostOf(through.network).remoteOrderer(
        name,
        CHANNEL,
        through.network.organization(through.name).identity('admin'),
      )
      await peer.reach(CHANNEL, (await orderer.broadcast(new EnvelopeView(bytes))).blockNumber + 1)
    })
    return (await peer.block(CHANNEL, peer.height(CHANNEL) - 1))!
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.members.map((member) => member.stop()))
    await rm(this.root, { recursive: true })
  }
}
