import { EnvelopeView } from '@heddle/api/ledger'
import { type Logger, silentLogger } from '@heddle/api/utilities'
import { type ChannelHost, definePlugin, type OrderingService } from '@heddle/consensus-kit'
import { type QuorumMessage, quorumWire } from '@heddle/consensus-kit/quorum'
import { createNetwork, type Network } from '@heddle/sdk'
import { MemoryMetrics } from '@heddle/sdk/testing'
import { plainEnvelope, until } from '@heddle/testkit'
import bft, { type BftOptions } from '../../src/index.ts'

export const WAIT_TIMEOUT_MS = 100_000
/** Short timeouts for tests that wait for a leader change. No envelope expires, however slow the machine is. */
export const QUICK: BftOptions = { roundTimeout: 400, heartbeat: 20, outcomeTimeout: 300_000 }
/** For tests in which the leader must not change. */
export const STEADY: BftOptions = { roundTimeout: 300_000, heartbeat: 20, censorshipTimeout: 600_000 }

export interface BftStatus {
  readonly node: number
  readonly role: 'leader' | 'follower' | 'none'
  readonly leaderNode: string | null
  readonly round: number
  readonly quorum: number
  readonly pending: number
  readonly buffered: { readonly messages: number; readonly bytes: number }
}

/** The plugin on one running orderer, with what it counts and logs. */
export interface Probe {
  readonly host: ChannelHost
  readonly service: OrderingService
  readonly metrics: MemoryMetrics
  readonly errors: { readonly fields: object; readonly message: string }[]
}

const counter = {
  async invoke(stub: { getState(key: string): Promise<Uint8Array>; putState(key: string, value: Uint8Array): unknown }) {
    const next = String(Number(Buffer.from(await stub.getState('count')).toString()) + 1)
    await stub.putState('count', Buffer.from(next))
    return next
  },
}

/** A network in this process whose orderers run the BFT plugin with real certificates, and can be observed and disturbed. */
export class BftNetwork {
  network!: Network
  /** Returns whether a message between orderers is lost. The `type` of a vote is its step. */
  isLost: (from: string, to: string, about: { readonly type: string; readonly message: QuorumMessage }) => boolean = () => false
  private readonly probes = new Map<string, Probe>()
  /** The number of the last envelope, which is also its transaction ID. */
  nonces = 0

  static async start(
    options: BftOptions,
    config: Partial<Parameters<typeof createNetwork>[0]> = {},
    running = new BftNetwork(),
  ): Promise<BftNetwork> {
    const use = definePlugin<'ordering', BftOptions>({
      ...bft,
      async create(context, given) {
        const consenter = await bft.create(context, given)
        return { ...consenter, join: (host) => running.join(host, consenter.join) }
      },
    })
    const chaincodes = { counter: { chaincode: counter } }
    running.network = await createNetwork({
      organizations: ['Org1'],
      orderers: 4,
      ordering: { use, options: { ...options } },
      chaincodes,
      ...config,
    })
    return running
  }

  get names(): string[] {
    return this.network.orderers.filter(({ running }) => running).map(({ name }) => name)
  }

  probe(name: string): Probe {
    return this.probes.get(name)!
  }

  status(name: string): BftStatus {
    return this.network.orderer(name).status().channels[0]!.consensus as unknown as BftStatus
  }

  async leader(): Promise<string> {
    const find = () => this.names.find((name) => this.status(name).role === 'leader')
    await until(WAIT_TIMEOUT_MS, () => find() !== undefined, 'a leader')
    return find() ?? this.leader()
  }

  /** Increments a counter through the gateway, and returns its new value. */
  async count(): Promise<number> {
    return Number(Buffer.from((await this.network.gateway('Org1').contract('counter').submit('add')) as Uint8Array).toString())
  }

  async envelope(text: string): Promise<Uint8Array> {
    const { identity, mspId, signer } = this.network.organization('Org1').identity('client')
    return plainEnvelope({ identity, mspId, sign: (data) => signer!.sign(data) }, 'main', ++this.nonces, text, 0)
  }

  /** Sends an envelope to one orderer only, and returns the number of its block. */
  async broadcast(name: string, envelope: Uint8Array): Promise<number> {
    return (await this.network.orderer(name).api.broadcast('main', new EnvelopeView(envelope))).blockNumber
  }

  /** Waits until all running orderers have the same height, and returns it. */
  async leveled(): Promise<number> {
    const heights = () => this.names.map((name) => this.network.orderer(name).height('main')!)
    await until(
      WAIT_TIMEOUT_MS,
      () => new Set(heights()).size === 1,
      () => `equal heights: ${heights()}`,
    )
    return heights()[0]!
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.network.stop()
  }

  private join(host: ChannelHost, join: (host: ChannelHost) => OrderingService): OrderingService {
    const metrics = new MemoryMetrics()
    const errors: Probe['errors'] = []
    const logger: Logger = {
      ...silentLogger,
      error: (fields, message) => void errors.push({ fields, message }),
      child: () => logger,
    }
    const overrides: Partial<ChannelHost> = {
      environment: { ...host.environment, metrics, logger },
      send: (to, bytes, urgent) => {
        const message = quorumWire.decode(host.genesisHash, bytes)
        if (message === undefined) throw new Error('the plugin sent a message that cannot be decoded')
        if (!this.isLost(host.node, to, { type: message.type === 'vote' ? message.step : message.type, message }))
          host.send(to, bytes, urgent)
      },
    }
    const observed = new Proxy({} as ChannelHost, {
      get(_, name) {
        const member: unknown = Reflect.get(name in overrides ? overrides : host, name)
        return typeof member === 'function' ? member.bind(host) : member
      },
    })
    const service = join(observed)
    this.probes.set(host.node, { host, service, metrics, errors })
    return service
  }
}
