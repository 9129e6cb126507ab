import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import type { Signer } from '@heddle/api/identity'
import { sha256 } from '@heddle/api/model'
import { createNetwork, defineChaincode, type Network, systemClock } from '@heddle/sdk'
import type { UserIdentity } from '@heddle/sdk/types'
import { createBinding } from '../../src/binding/binding.ts'
import gossip, { type GossipOptions } from '../../src/index.ts'
import { Libp2pLink } from '../../src/libp2p/libp2p-link.ts'
import { Libp2pNetwork } from '../../src/libp2p/libp2p-network.ts'
import { LINK_PROTOCOL } from '../../src/links/session.ts'
import type { FrameStream, Link, MessageVerdict, Topic } from '../../src/network.ts'
import { resolveOptions } from '../../src/options.ts'
import { LinkMessage, type Signed } from '../../src/wire/messages.ts'

export const CHANNEL = 'main'
export const VICTIM = 'peer0.org1'

const counter = defineChaincode({
  put: async (stub, key, value) => {
    await stub.putState(key!, Buffer.from(value!))
    return 'done'
  },
})

/** A peer's gossip status. */
export interface Status {
  readonly isLeader: boolean
  readonly neighbours: readonly { readonly peer: string; readonly node: string }[]
  readonly blocks: { readonly gossip: number; readonly pull: number; readonly orderer: number }
  readonly waiting: number
  readonly early: number
  readonly mesh: number
  readonly node: {
    readonly peer: string
    readonly addresses: readonly string[]
    readonly connections: number
    readonly unproven: number
    readonly knownAddresses: number
    readonly refused: Readonly<Record<string, number>>
  }
}

/** The network under attack: two organizations with two peers each, which must keep working. */
export class Target {
  readonly network: Network
  private readonly time: { ahead: number }
  private sent = 0

  private constructor(network: Network, time: { ahead: number }) {
    this.network = network
    this.time = time
  }

  static async start(options: GossipOptions = {}): Promise<Target> {
    const time = { ahead: 0 }
    const network = await createNetwork({
      clock: { ...systemClock, now: () => systemClock.now() + time.ahead },
      organizations: [
        { name: 'Org1', peers: 2 },
        { name: 'Org2', peers: 2 },
      ],
      base: import.meta.url,
      dissemination: { use: gossip, options: { transport: 'memory', antiEntropy: { interval: 100, grace: 50 }, ...options } },
      chaincodes: { counter: { chaincode: counter } },
      log: { level: 'silent' },
    })
    const target = new Target(network, time)
    await until('the peers are connected', () => network.peers.every(({ name }) => target.status(name).neighbours.length >= 3))
    return target
  }

  /** Moves the wall clock forward. */
  wait(milliseconds: number): void {
    this.time.ahead += milliseconds
  }

  status(peer = VICTIM): Status {
    const found = this.network
      .peer(peer)
      .status()
      .channels.find(({ channel }) => channel === CHANNEL)
    return found!.dissemination as unknown as Status
  }

  async submit(count: number): Promise<void> {
    const contract = this.network.gateway('Org2').contract('counter')
    for (let i = 0; i < count; i++) await contract.submit('put', `key${this.sent++}`, 'value')
  }

  /** Throws unless transactions still commit and all peers agree. */
  async isUnaffected(): Promise<void> {
    await this.submit(3)
    const { peers } = this.network
    const height = Math.max(...peers.map((peer) => peer.height(CHANNEL)))
    await Promise.all(peers.map((peer) => peer.reach(CHANNEL, height)))
    const hashes = new Set(peers.map((peer) => peer.commitHash(CHANNEL)))
    if (hashes.size !== 1) throw new Error('peers disagree')
    const halted = peers.flatMap((peer) => peer.status().channels.filter((channel) => channel.halted !== undefined))
    if (halted.length > 0) throw new Error(JSON.stringify(halted))
    await until('honest peers stay connected', () => peers.every(({ name }) => this.status(name).neighbours.length >= 3))
  }

  stop(): Promise<void> {
    return this.network.stop()
  }
}

let attackers = 0

/** A peer that can send arbitrary protocol messages. */
export class Attacker {
  readonly network: Libp2pNetwork

  private constructor(network: Libp2pNetwork) {
    this.network = network
  }

  static async start(): Promise<Attacker> {
    const { connections, mesh } = resolveOptions({}, 'attacker')
    const number = attackers++
    const seed = new Uint8Array(32).fill(number + 1)
    const listen = [`/memory/attacker-${number}`]
    return new Attacker(await Libp2pNetwork.start({ seed, listen, announce: [], connections, mesh }))
  }

  /** Returns a binding of the attacker's peer ID, signed by `user`. */
  hello(user: UserIdentity, change: Partial<{ peer: string; notAfter: number }> = {}): Promise<Signed> {
    const about = { peer: this.network.self, node: 'attacker', addresses: [], notAfter: Date.now() + 60_000, ...change }
    return createBinding(user.signer as Signer, about)
  }

  dial(target: Target, peer = VICTIM): Promise<Link> {
    return this.network.dial(target.status(peer).node.addresses[0]!, AbortSignal.timeout(60_000))
  }

  /** Connects, presents the binding and records the responses. */
  async connect(target: Target, hello: Signed, peer = VICTIM): Promise<ControlStream> {
    const link = await this.dial(target, peer)
    const stream = await link.open(LINK_PROTOCOL, AbortSignal.timeout(60_000))
    const control = new ControlStream(link, stream)
    await stream.send(LinkMessage.encode({ hello }))
    return control
  }

  /** Connects as a member that has joined the channel, and is admitted to the topic of Org1. */
  async infiltrate(target: Target, user: UserIdentity, height = 1): Promise<ControlStream & { topic: Topic }> {
    const control = await this.connect(target, await this.hello(user))
    await control.waitFor((message) => message.hello !== undefined)
    await control.send({ state: { channels: [{ channel: CHANNEL, height }] } })
    const topic = await this.topic(control.link)
    await until('the attacker is in the topic', () => topic.mesh().length > 0 && topic.unwritable().length === 0)
    return Object.assign(control, { topic })
  }

  async topic(link: Link, judge: (data: Uint8Array) => MessageVerdict = () => 'accept'): Promise<Topic> {
    const topic = await this.network.topic(`heddle/1/${CHANNEL}/Org1MSP`, {
      validate: async (_from, data) => judge(data),
      identify: sha256,
      expects: () => true,
    })
    topic.admit(link)
    return topic
  }

  /** Opens a raw stream, for example gossipsub's. */
  async raw(link: Link, protocol: string): Promise<{ send(bytes: Uint8Array): boolean; abort(error: Error): void }> {
    return (link as Libp2pLink).connection.newStream(protocol)
  }

  stop(): Promise<void> {
    return this.network.stop()
  }
}

/** The attacker's side of a control stream. */
export class ControlStream {
  readonly link: Link
  readonly stream: FrameStream
  readonly messages: LinkMessage[] = []
  closed = false
  private wake: () => void = () => {}

  constructor(link: Link, stream: FrameStream) {
    this.link = link
    this.stream = stream
    link.onClose(() => {
      this.closed = true
      this.wake()
    })
    void this.listen()
  }

  send(message: Parameters<typeof LinkMessage.encode>[0]): Promise<void> {
    return this.stream.send(LinkMessage.encode(message))
  }

  async waitFor(wanted: (message: LinkMessage) => boolean): Promise<LinkMessage> {
    for (;;) {
      const found = this.messages.find(wanted)
      if (found !== undefined) return found
      if (this.closed) throw new Error('the connection was closed')
      await new Promise<void>((resolve) => {
        this.wake = resolve
      })
    }
  }

  /** Resolves when the remote peer closes the connection. */
  async ended(): Promise<void> {
    while (!this.closed)
      await new Promise<void>((resolve) => {
        this.wake = resolve
      })
  }

  private async listen(): Promise<void> {
    try {
      for await (const frame of this.stream.frames(1 << 20)) {
        this.messages.push(LinkMessage.decode(frame))
        if (this.messages.length > 1000) this.messages.shift()
        this.wake()
      }
    } catch {
      // The remote peer closed the stream.
    }
  }
}

/** Polls until the condition holds. The generous timeout only guards against hangs. */
export async function until(what: string, holds: () => boolean, milliseconds = 120_000): Promise<void> {
  const end = performance.now() + milliseconds
  while (!holds()) {
    if (performance.now() > end) throw new Error(`${what}: not within ${milliseconds} ms`)
    await new Promise((resolve) => setTimeout(resolve, 5))
  }
}

setFlagsFromString('--expose_gc')
const gc = runInNewContext('gc') as () => void

/** Returns the memory in use after a garbage collection, in megabytes. */
export function heldMegabytes(): number {
  gc()
  const { heapUsed, external } = process.memoryUsage()
  return (heapUsed + external) / (1024 * 1024)
}
