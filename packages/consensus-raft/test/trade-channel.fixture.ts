import { Block, EnvelopeView } from '@heddle/api/ledger'
import {
  ChannelHeader,
  type Config,
  ConfigEnvelope,
  ConfigUpdate,
  ConsensusType,
  Envelope,
  EtcdRaftConfigMetadata,
  HeaderType,
  Payload,
  SignatureHeader,
} from '@heddle/api/model'
import type { Network, Orderer } from '@heddle/sdk'
import { computeConfigUpdate, configUpdateEnvelope, setConsensusMetadata, signConfigUpdate } from '@heddle/sdk/testing'
import { until } from '@heddle/testkit'
import { expect } from 'vitest'
import { addConsenter } from '../src/index.ts'
import { WAIT_TIMEOUT_MS } from './cluster.fixture.ts'

export const TRADE = 'trade'

/** Derives a genesis block from another channel's, keeping only its first consenters. */
function genesisLike(block: Block, initialOrderers: number): Block {
  const { header } = Payload.decode(block.envelope(0).payload)
  const config = ConfigEnvelope.decode(block.envelope(0).data).config!
  const { metadata } = ConsensusType.decode(config.channelGroup!.groups.get('Orderer')!.values.get('ConsensusType')!.value)
  const { consenters, options } = EtcdRaftConfigMetadata.decode(metadata)
  const fewer = setConsensusMetadata(
    config,
    EtcdRaftConfigMetadata.encode({ consenters: consenters.slice(0, initialOrderers), options }),
  )
  const channelHeader = ChannelHeader.encode({ ...ChannelHeader.decode(header!.channelHeader), channelId: TRADE })
  const payload = Payload.encode({ header: { ...header!, channelHeader }, data: ConfigEnvelope.encode({ config: fewer }) })
  return Block.create(0, new Uint8Array(0), [Envelope.encode({ payload })])
}

/** A channel without peers, created by joining some of a network's orderers to it. */
export class TradeChannel {
  /** Holds the keys of clients and administrators. */
  private readonly network: Network
  private readonly initialOrderers: readonly Orderer[]
  private nonces = 0

  private constructor(network: Network, initialOrderers: readonly Orderer[]) {
    this.network = network
    this.initialOrderers = initialOrderers
  }

  /** @param initialOrderers the first orderers of the network, in order */
  static async create(network: Network, initialOrderers: readonly Orderer[]): Promise<TradeChannel> {
    const genesis = genesisLike((await initialOrderers[0]!.api.block('main', 0))!, initialOrderers.length)
    for (const orderer of initialOrderers) await orderer.join(genesis)
    return new TradeChannel(network, initialOrderers)
  }

  get height(): number {
    return Math.max(...this.initialOrderers.map((each) => each.height(TRADE)!))
  }

  /** Submits a transaction to the channel through an orderer. */
  async submit(orderer: Orderer, text: string): Promise<void> {
    const { identity, signer } = this.network.organization('Org1').identity('client')
    const channelHeader = { type: HeaderType.ENDORSER_TRANSACTION, channelId: TRADE, txId: `${text} ${++this.nonces}` }
    const payload = Payload.encode({
      header: {
        channelHeader: ChannelHeader.encode(channelHeader),
        signatureHeader: SignatureHeader.encode({ creator: identity, nonce: this.nonce() }),
      },
      data: Buffer.from(text),
    })
    const envelope = Envelope.encode({ payload, signature: await signer!.sign(payload) })
    await orderer.api.broadcast(TRADE, new EnvelopeView(envelope))
  }

  /** Fetches the last config block. */
  async latest(): Promise<Block> {
    return (await this.initialOrderers[0]!.api.block(TRADE, 'config'))!
  }

  /** Adds an orderer as a consenter and returns the config block. */
  add({ name, mspId }: Orderer): Promise<Block> {
    const { identity } = this.network.organization('Orderer').identity(name)
    return this.update((config) => addConsenter(config, { name, mspId, identity }))
  }

  /** Updates the configuration as the orderer administrator and returns the config block. */
  async update(edit: (config: Config) => Config): Promise<Block> {
    const { api } = this.initialOrderers[0]!
    const config = ConfigEnvelope.decode((await this.latest()).envelope(0).data).config!
    const bytes = ConfigUpdate.encode(computeConfigUpdate(TRADE, config, edit(config)))
    const { mspId, identity, signer } = this.network.organization('Orderer').identity('admin')
    const admin = { identity, mspId, sign: (data: Uint8Array) => signer!.sign(data) }
    const signatures = [await signConfigUpdate(bytes, admin, this.nonce())]
    const envelope = await configUpdateEnvelope(bytes, signatures, admin, { timestamp: Date.now(), nonce: this.nonce() })
    const { blockNumber } = await api.broadcast(TRADE, new EnvelopeView(envelope))
    return (await api.block(TRADE, blockNumber))!
  }

  /** Waits until an orderer is active and has the same blocks as the initial orderers. */
  async reached(orderer: Orderer): Promise<void> {
    await until(
      WAIT_TIMEOUT_MS,
      () => orderer.participation(TRADE).status === 'active' && orderer.height(TRADE) === this.height,
      () => `${orderer.name} at ${this.height}: ${JSON.stringify(orderer.participation(TRADE))}`,
    )
    for (let number = 0; number < this.height; number++) {
      const [own, theirs] = await Promise.all([orderer, this.initialOrderers[0]!].map((each) => each.api.block(TRADE, number)))
      expect(Buffer.from(own!.hash())).toEqual(Buffer.from(theirs!.hash()))
    }
  }

  private nonce(): Buffer {
    return Buffer.from(`nonce ${++this.nonces}`.padEnd(24))
  }
}
