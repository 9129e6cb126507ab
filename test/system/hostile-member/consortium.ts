// Three organizations that keep their own keys. Each runs its own network with real listeners, so they meet only over TCP.
import { join } from 'node:path'
import type { PeerChannelHost } from '@heddle/api/dissemination'
import { type FabricServices, serveFabric } from '@heddle/fabric'
import {
  type ChaincodeStub,
  defineChaincode,
  type Network,
  type NetworkConfig,
  type Peer,
  prepareNetwork,
  resolveConfig,
  startNetwork,
  Tokens,
} from '@heddle/sdk'
import { exportBundle, foundChannel, joinChannel } from '@heddle/sdk/admin'
import { freePorts } from '@heddle/testkit'
import type { Plan } from './plan.ts'

/** Mallory is a member of the first channel only. */
export const SHARED = 'shared'
export const PRIVATE = 'private'
export const CHANNELS = [SHARED, PRIVATE] as const
export const CHAINCODE = 'notes'
/** A collection of the two honest members. */
export const COLLECTION = 'prices'

/** An eighth of the default, so that an attack exceeds it sooner. */
export const REQUEST_MEMORY_BYTES = 128 * 1024 * 1024

/** The number of orderers. Mallory has one only under BFT, where five consenters tolerate it. */
const ORDERERS = {
  solo: { Buyer: 1, Seller: 0, Mallory: 0 },
  kafka: { Buyer: 2, Seller: 0, Mallory: 0 },
  raft: { Buyer: 2, Seller: 1, Mallory: 0 },
  bft: { Buyer: 2, Seller: 2, Mallory: 1 },
} as const

const notes = (member: Member) =>
  defineChaincode({
    async put(stub, key = '') {
      if (member.endorsing === 'errors') throw new Error('refused')
      if (member.endorsing === 'silence') await new Promise(() => {})
      const value = member.endorsing === 'honest' ? '{"a":"set"}' : 'false'
      await stub.putState(key, stub.getTransient().get('value') ?? Buffer.from(value))
    },
    append: async (stub, key = '') => stub.putState(key, `${await stub.getState(key)}+`),
    async scan(stub) {
      for await (const _ of stub.getStateByRange('', ''));
    },
    hide: (stub, key = '') => stub.putPrivateData(COLLECTION, key, stub.getTransient().get('value')!),
    reveal: (stub, key = '') => stub.getPrivateData(COLLECTION, key),
    fill: async (_, bytes = '') => Buffer.alloc(Number(bytes)),
    get: (stub, key = '') => stub.getState(key),
    async query(stub: ChaincodeStub, text = '') {
      await (await stub.getQueryResult(text)).next()
    },
  })

export class Member {
  readonly name: 'Buyer' | 'Seller' | 'Mallory'
  readonly mspId: string
  readonly folder: string
  /** The transport addresses of its nodes, by name. */
  readonly nodes = new Map<string, { readonly host: string; readonly port: number }>()
  /** Its peer's channels, as a dissemination plugin sees them. */
  readonly hosts = new Map<string, PeerChannelHost>()
  /** How its peer answers proposals. */
  endorsing: 'honest' | 'false results' | 'errors' | 'silence' = 'honest'
  network!: Network
  services!: FabricServices
  private readonly plan: Plan
  private caPort = 0

  constructor(name: Member['name'], root: string, plan: Plan) {
    this.name = name
    this.mspId = `${name}MSP`
    this.folder = join(root, name)
    this.plan = plan
  }

  get peer(): Peer {
    return this.network.peers[0]!
  }

  get config(): NetworkConfig {
    const { name } = this
    const { ordering, dissemination } = this.plan
    const orderers = ORDERERS[ordering][name]
    const collection = { name: COLLECTION, policy: "OR('BuyerMSP.member', 'SellerMSP.member')", memberOnlyRead: true }
    const isServing = name === 'Buyer'
    return resolveConfig(
      {
        consortium: true,
        organizations: [
          { name, clients: ['client', 'stolen'], ...(isServing && { ca: { address: `127.0.0.1:${this.caPort}` } }) },
        ],
        ...(orderers > 0 && { orderers: { organization: name, nodes: orderers } }),
        ordering,
        dissemination,
        nodes: Object.fromEntries([...this.nodes].map(([node, { host, port }]) => [node, `${host}:${port}`])),
        chaincodes: {
          [CHAINCODE]: { chaincode: notes(this), collections: [{ ...collection, requiredPeerCount: 1, maxPeerCount: 2 }] },
        },
        ...(isServing && { peerServices: { rest: { use: 'rest', options: { anonymous: 'client', port: 0 } } } }),
        storage: { folder: this.folder },
        log: { level: this.plan.logLevel },
      },
      { from: 'code', base: import.meta.url },
    )
  }

  async prepare(): Promise<void> {
    const labels = ['peer0', ...Array.from({ length: ORDERERS[this.plan.ordering][this.name] }, (_, i) => `orderer${i}`)]
    const ports = await freePorts(labels.length + 1)
    for (const [i, label] of labels.entries())
      this.nodes.set(`${label}.${this.name.toLowerCase()}`, { host: '127.0.0.1', port: ports[i]! })
    this.caPort = ports.at(-1)!
    await prepareNetwork(this.config)
  }

  async start(): Promise<void> {
    this.network = await startNetwork(this.config, {
      overrides: {
        node: (container, { role }) => {
          if (role !== 'peer') return
          container.wrap(Tokens.Dissemination, (inner) => ({
            join: (host) => {
              this.hosts.set(host.channel, host)
              return inner.join(host)
            },
          }))
        },
      },
    })
    this.services = await serveFabric(this.network, { limits: { memory: REQUEST_MEMORY_BYTES } })
  }

  async stop(): Promise<void> {
    await this.services.stop()
    await this.network.stop()
  }
}

export interface Consortium {
  readonly honest: readonly [buyer: Member, seller: Member]
  readonly mallory: Member
}

/** Founds both channels, starts every node and deploys the chaincode. */
export async function startConsortium(root: string, plan: Plan): Promise<Consortium> {
  const honest = [new Member('Buyer', root, plan), new Member('Seller', root, plan)] as const
  const mallory = new Member('Mallory', root, plan)
  const all = [mallory, ...honest]
  for (const member of all) await member.prepare()
  for (const [name, members] of Object.entries({ [SHARED]: all, [PRIVATE]: honest })) {
    const bundles = await Promise.all(members.map(({ config }) => exportBundle(config)))
    const genesis = await foundChannel({ name, bundles, ordering: plan.ordering, base: import.meta.url })
    for (const { config } of members) await joinChannel(config, genesis)
  }
  await Promise.all(all.map((member) => member.start()))
  for (const { network } of all) await network.deploy()
  return { honest, mallory }
}
