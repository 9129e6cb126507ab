import type { IdentityProvider, OrderingService } from '@heddle/api'
import type { BlockStore, TransactionLocation } from '@heddle/api/block-store'
import type { Signer } from '@heddle/api/identity'
import { ManualClock } from '@heddle/api/internal/environment/clock'
import { ledgerTransactionId } from '@heddle/api/internal/model/transaction-id'
import type { Block } from '@heddle/api/ledger'
import { ChannelHeader, Envelope, HeaderType, Payload, SignatureHeader, transactionId } from '@heddle/api/model'
import type {
  ChannelHost,
  ConfigSubmission,
  Consenter,
  Decision,
  Ordered,
  OrderingConfig,
  Submission,
  Tip,
} from '@heddle/api/ordering-service'
import type { RemoteNode, Transport } from '@heddle/api/transport'
import type { Environment } from '@heddle/api/utilities'
import { noMetrics, seededRandom, silentLogger } from '@heddle/api/utilities'
import { type OrdererChannelPorts, openOrdererChannel } from '../../../../sdk/src/compose/standalone.ts'
import type { GenesisDefinition } from '../../../src/channel/genesis/definition.ts'
import { genesisBlock } from '../../../src/channel/genesis/genesis-block.ts'
import type { OrderingHost } from '../../../src/order/ordering-host.ts'
import { plainDefinition } from '../channel/plain-channel.fixture.ts'
import { plainProvider, plainSigner } from '../channel/plain-identity.fixture.ts'

const client: Signer = plainSigner('Org1MSP', 'client')

let nonces = 0

/** Builds a signed envelope as a client would. */
export async function envelope(
  text: string,
  {
    type = HeaderType.ENDORSER_TRANSACTION as number,
    channel = 'trade',
    signer = client,
    signature = undefined as Uint8Array | undefined,
    txId = undefined as string | undefined,
    size = 0,
  } = {},
): Promise<Uint8Array> {
  const nonce = Buffer.from(`nonce ${++nonces}`.padEnd(24))
  const header = {
    channelHeader: ChannelHeader.encode({ type, channelId: channel, txId: txId ?? transactionId(nonce, signer.identity) }),
    signatureHeader: SignatureHeader.encode({ creator: signer.identity, nonce }),
  }
  const payload = Payload.encode({ header, data: Buffer.from(text.padEnd(size, '.')) })
  return Envelope.encode({ payload, signature: signature ?? (await signer.sign(payload)) })
}

/** Returns the text of each envelope in a block. */
export function textsOf(block: Block): string[] {
  return block.data.map((_, i) => Buffer.from(block.envelope(i).data).toString())
}

/** An in-memory block store. `hold` blocks appends until `release`; `fail` makes further appends fail. */
export class HeldStore implements BlockStore {
  readonly blocks: Block[]
  /** Sizes of the groups that were appended together. */
  readonly groups: number[] = []
  private held: PromiseWithResolvers<void> | undefined
  private failure: Error | undefined

  constructor(blocks: readonly Block[]) {
    this.blocks = [...blocks]
  }

  get height(): number {
    return this.blocks.length
  }

  get lastHash(): Uint8Array | undefined {
    return this.blocks.at(-1)?.hash()
  }

  hold(): void {
    this.held ??= Promise.withResolvers()
  }

  release(): void {
    this.held?.resolve()
    this.held = undefined
  }

  fail(error: Error): void {
    this.failure = error
  }

  append(block: Block): Promise<void> {
    return this.appendAll([block])
  }

  async appendAll(blocks: readonly Block[]): Promise<void> {
    await this.held?.promise
    if (this.failure !== undefined) throw this.failure
    for (const block of blocks) {
      if (block.number !== this.height) throw new RangeError(`block ${block.number} at height ${this.height}`)
      this.blocks.push(block)
    }
    this.groups.push(blocks.length)
  }

  async get(number: number): Promise<Block | undefined> {
    return this.blocks[number]
  }

  async byHash(): Promise<Block | undefined> {
    return undefined
  }

  async transaction(txId: string): Promise<TransactionLocation | undefined> {
    return this.locate(txId)
  }

  async knownTransactions(txIds: readonly string[]): Promise<ReadonlySet<string>> {
    return new Set(txIds.filter((txId) => this.locate(txId) !== undefined))
  }

  private locate(txId: string): TransactionLocation | undefined {
    for (const block of this.blocks) {
      const txNumber = block.data.findIndex((_, i) => ledgerTransactionId(block.envelope(i)) === txId)
      if (txNumber >= 0) return { blockNumber: block.number, txNumber, code: 0 }
    }
    return undefined
  }

  async *read(from: number): AsyncIterable<Block> {
    yield* this.blocks.slice(from)
  }

  async close(): Promise<void> {}
}

/** Connects the nodes of a test by direct calls. */
export class Wire {
  private readonly nodes = new Map<string, WireTransport>()

  node(name: string, identity: Uint8Array): Transport {
    const node = new WireTransport({ name, identity }, this.nodes)
    this.nodes.set(name, node)
    return node
  }
}

class WireTransport implements Transport {
  readonly self: string
  readonly messages = new Map<string, (from: RemoteNode, message: Uint8Array) => void>()
  readonly streams = new Map<string, Parameters<Transport['onStream']>[2]>()
  private readonly remote: RemoteNode
  private readonly nodes: ReadonlyMap<string, WireTransport>

  constructor(remote: RemoteNode, nodes: ReadonlyMap<string, WireTransport>) {
    this.self = remote.name
    this.remote = remote
    this.nodes = nodes
  }

  async start(): Promise<void> {}
  async stop(): Promise<void> {}

  send({ to, service, channel }: Parameters<Transport['send']>[0], message: Uint8Array): void {
    this.nodes.get(to)?.messages.get(`${service}/${channel}`)?.(this.remote, message)
  }

  backlog(): number {
    return 0
  }

  onMessage(service: string, channel: string, handler: (from: RemoteNode, message: Uint8Array) => void): void {
    this.messages.set(`${service}/${channel}`, handler)
  }

  request(): Promise<Uint8Array> {
    throw new TypeError('requests are not supported')
  }

  onRequest(): void {}

  async *stream(
    { to, service, channel }: Parameters<Transport['stream']>[0],
    message: Uint8Array,
    signal?: AbortSignal,
  ): AsyncIterable<Uint8Array> {
    const handler = this.nodes.get(to)?.streams.get(`${service}/${channel}`)
    if (handler === undefined) throw new Error(`${to} does not serve ${service}`)
    yield* handler(this.remote, message, signal ?? new AbortController().signal)
  }

  onStream(service: string, channel: string, handler: Parameters<Transport['onStream']>[2]): void {
    this.streams.set(`${service}/${channel}`, handler)
  }

  withdraw(service: string, channel: string): void {
    this.messages.delete(`${service}/${channel}`)
    this.streams.delete(`${service}/${channel}`)
  }
}

/** A consensus plugin that the test controls. Submissions stay in `waiting` until the test decides them. */
export class ScriptedConsensus implements Consenter, OrderingService {
  host!: ChannelHost
  readonly waiting: { submission: Submission; signal: AbortSignal | undefined; outcome: PromiseWithResolvers<Ordered> }[] = []
  readonly configs: { submission: ConfigSubmission; outcome: PromiseWithResolvers<Ordered> }[] = []
  readonly received: { from: string; text: string }[] = []
  readonly adoptedTips: Tip[] = []
  readonly failure = Promise.withResolvers<never>()
  readonly failed: Promise<never> = this.failure.promise
  notReadyReason: string | undefined
  waitLimit: number | undefined
  metadataRule: (previous: OrderingConfig | undefined, next: OrderingConfig) => void = () => {}

  async start(): Promise<void> {}
  async stop(): Promise<void> {}

  join(host: ChannelHost): OrderingService {
    this.host = host
    return this
  }

  validateMetadata(previous: OrderingConfig | undefined, next: OrderingConfig): void {
    this.metadataRule(previous, next)
  }

  isConsenter(): boolean {
    return true
  }

  submit(submission: Submission, signal?: AbortSignal): Promise<Ordered> {
    const outcome = Promise.withResolvers<Ordered>()
    this.waiting.push({ submission, signal, outcome })
    return outcome.promise
  }

  configure(submission: ConfigSubmission): Promise<Ordered> {
    const outcome = Promise.withResolvers<Ordered>()
    this.configs.push({ submission, outcome })
    return outcome.promise
  }

  receive(from: string, message: Uint8Array): void {
    this.received.push({ from, text: Buffer.from(message).toString() })
  }

  adopted(tip: Tip): void {
    this.adoptedTips.push(tip)
  }

  status(): Readonly<Record<string, unknown>> {
    return { waiting: this.waiting.length }
  }

  /** Decides one block with all waiting submissions, and resolves them when it is durable. */
  decideAll(decision: Partial<Decision> = {}): void {
    const batch = this.waiting.splice(0)
    const envelopes = batch.map(({ submission }) => submission.envelope)
    const { number, durable } = this.host.decide({
      batch: { envelopes, isConfig: false },
      consenterMetadata: EMPTY,
      ...decision,
    })
    for (const { outcome } of batch) void durable.then(() => outcome.resolve({ blockNumber: number }), outcome.reject)
  }

  decideConfig(): void {
    const { submission, outcome } = this.configs.shift()!
    const { number, durable } = this.host.decide({
      batch: { envelopes: [submission.envelope], isConfig: true },
      consenterMetadata: EMPTY,
    })
    void durable.then(() => outcome.resolve({ blockNumber: number }), outcome.reject)
  }
}

const EMPTY = new Uint8Array(0)

export interface TestOrderer extends AsyncDisposable {
  readonly host: OrderingHost
  readonly consensus: ScriptedConsensus
  readonly store: HeldStore
  readonly clock: ManualClock
}

export interface TestOrdererOptions {
  readonly name?: string
  readonly definition?: Partial<GenesisDefinition>
  readonly store?: HeldStore
  readonly wire?: Wire
  readonly provider?: IdentityProvider
  readonly members?: readonly string[]
  readonly options?: Partial<OrdererChannelPorts>
}

export const testGenesis = (definition: Partial<GenesisDefinition> = {}): Block => genesisBlock(plainDefinition(definition))

export function testEnvironment(transport: Transport, clock: ManualClock = new ManualClock()): Environment {
  const disk = undefined as unknown as Environment['disk']
  return { clock, random: seededRandom(transport.self), disk, transport, logger: silentLogger, metrics: noMetrics }
}

/** Creates an in-memory orderer with one channel and a manual clock. */
export async function testOrderer(given: TestOrdererOptions = {}): Promise<TestOrderer> {
  const { name = 'orderer0', wire = new Wire(), members = [name] } = given
  const store = given.store ?? new HeldStore([testGenesis(given.definition)])
  const signer = plainSigner('OrdererMSP', 'orderer', name)
  const clock = new ManualClock()
  const consensus = new ScriptedConsensus()
  const host = await openOrdererChannel({
    channel: 'trade',
    store,
    consenter: consensus,
    provider: given.provider ?? plainProvider,
    signer,
    environment: testEnvironment(wire.node(name, signer.identity), clock),
    members: () => members,
    ...given.options,
  })
  await host.start()
  return { host, consensus, store, clock, [Symbol.asyncDispose]: () => host.stop() }
}

/** Lets pending microtasks run. */
export async function settled(): Promise<void> {
  for (let i = 0; i < 60; i++) await Promise.resolve()
}
