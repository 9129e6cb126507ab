import { hash } from 'node:crypto'
import { type Block } from '@heddle/api/ledger'
import { BlockMetadataIndex, HeaderType, Metadata } from '@heddle/api/model'
import { type ChannelConfig, channelConfigFromBlock } from '@heddle/sdk/testing'
import { isSignedBy, keyedHashProvider } from '../ordering-conformance/keyed-hash-identity.ts'
import type { EnvelopeRecord } from './envelope.ts'

/** A violated invariant. */
export interface Violation {
  readonly checker: string
  readonly message: string
  /** Virtual milliseconds. */
  readonly time: number
}

export type Violate = (checker: string, message: string) => void

/** A block of the agreed chain: the first copy that became durable on any node. */
export interface AgreedBlock {
  readonly block: Block
  /** The OrdererBlockMetadata, which block signatures cover in addition to the header. */
  readonly metadata: Uint8Array
  readonly isConfig: boolean
  /** The channel's config after this block. */
  readonly config: ChannelConfig
}

/**
 * Checks every block that becomes durable on any node. It computes hashes itself, independently of the code under test.
 *
 * Agreement: the header, data and OrdererBlockMetadata at a height are always equal on all nodes. Integrity: heights
 * are contiguous, the hash chain and data hashes are correct, and the current batch limits are respected. Validity:
 * every envelope in a block was sent by a client.
 */
export class ChainChecker {
  readonly agreed: AgreedBlock[] = []
  private readonly violate: Violate
  private readonly find: (envelope: Uint8Array) => EnvelopeRecord | undefined
  /** Returns whether a config block's envelope carries an update that was actually submitted. */
  private readonly isUpdate: (envelope: Uint8Array) => boolean
  private readonly durableHeights = new Map<string, number>()
  private readonly atMostOnce: boolean
  private current: ChannelConfig
  private lastHash: Uint8Array = new Uint8Array(0)

  constructor(deps: {
    readonly genesis: Block
    readonly violate: Violate
    readonly find: (envelope: Uint8Array) => EnvelopeRecord | undefined
    readonly isUpdate: (envelope: Uint8Array) => boolean
    /** Whether an envelope that is in the chain twice is a violation. Default: false. */
    readonly atMostOnce?: boolean
  }) {
    this.violate = deps.violate
    this.find = deps.find
    this.isUpdate = deps.isUpdate
    this.atMostOnce = deps.atMostOnce ?? false
    this.current = channelConfigFromBlock(deps.genesis, keyedHashProvider)
    this.agreed.push({ block: deps.genesis, metadata: new Uint8Array(0), isConfig: true, config: this.current })
    this.lastHash = headerHash(deps.genesis)
  }

  /** The number of blocks that have been durable on some node. */
  get height(): number {
    return this.agreed.length
  }

  /** The sequence number of the latest agreed config. */
  get sequence(): number {
    return this.current.sequence
  }

  /** The latest agreed config. */
  get config(): ChannelConfig {
    return this.current
  }

  /** Returns the config against which a block is validated, or undefined if its parent is not agreed yet. */
  configBefore(number: number): ChannelConfig | undefined {
    return this.agreed[number - 1]?.config
  }

  /** Returns the number of blocks known to be durable on a node. */
  durable(node: string): number {
    return this.durableHeights.get(node) ?? 0
  }

  /** Forgets what was durable on a node, because its disk was lost or damaged. */
  resetDurable(node: string): void {
    this.durableHeights.set(node, 0)
  }

  /** Checks the height of a store that a node reopened after a restart. */
  reopened(node: string, height: number): void {
    const before = this.durable(node)
    if (height < before) this.violate('durability', `${node} had ${before} durable blocks and has ${height} after its restart`)
    this.durableHeights.set(node, height)
  }

  /** Checks blocks that a node reports as durable. */
  stored(node: string, blocks: readonly Block[]): void {
    for (const block of blocks) {
      const expected = this.durable(node)
      if (block.number !== expected)
        this.violate('contiguous heights', `${node} stored block ${block.number} where block ${expected} belongs`)
      this.durableHeights.set(node, block.number + 1)
      this.compare(node, block)
    }
  }

  /** Compares a node's block with the agreed one. The first copy at a height is validated and becomes the agreed block. */
  compare(node: string, block: Block): void {
    const { number } = block
    const known = this.agreed[number]
    if (known === undefined) {
      if (number === this.height) this.extend(node, block)
      else this.violate('contiguous heights', `${node} has block ${number}, and nobody has block ${this.height}`)
      return
    }
    if (number === 0) return
    const reason = difference(known, block)
    if (reason !== undefined) this.violate('agreement', `block ${number} of ${node} differs in its ${reason}`)
  }

  /** Checks an orderer's acknowledgment that an envelope is in a block. */
  acknowledged(node: string, record: EnvelopeRecord, blockNumber: number): void {
    if (this.durable(node) <= blockNumber) {
      const text = `${node} acknowledged ${record.name} in block ${blockNumber}, of which it has ${this.durable(node)} durable`
      this.violate('acknowledged before durable', text)
    }
    const agreed = this.agreed[blockNumber]
    if (agreed === undefined || !agreed.block.data.some((each) => Buffer.compare(each, record.bytes) === 0))
      this.violate(
        'acknowledged is ordered',
        `${node} acknowledged ${record.name} in block ${blockNumber}, which does not hold it`,
      )
  }

  private extend(node: string, block: Block): void {
    const { number, data, header } = block
    const fail = (checker: string, reason: string): void => this.violate(checker, `block ${number} of ${node} ${reason}`)
    if (Buffer.compare(header.previousHash, this.lastHash) !== 0) fail('hash chain', 'does not name the hash of the one before')
    if (Buffer.compare(header.dataHash, dataHash(data)) !== 0) fail('hash chain', 'has a wrong data hash')
    if (data.length === 0) fail('integrity', 'is empty')
    const metadata = coveredMetadata(block)
    const isConfig = data.length > 0 && block.envelope(0).type === HeaderType.CONFIG
    if (isConfig) this.checkConfig(block, fail)
    else this.batch(block, fail)
    this.lastHash = headerHash(block)
    this.agreed.push({ block, metadata, isConfig, config: this.current })
  }

  private batch(block: Block, fail: (checker: string, reason: string) => void): void {
    const { maxMessageCount, preferredMaxBytes, absoluteMaxBytes } = this.current.ordering.batchSize
    if (block.data.length > maxMessageCount)
      fail('batch limits', `holds ${block.data.length} envelopes, at most ${maxMessageCount} may`)
    let total = 0
    for (let i = 0; i < block.data.length; i++) {
      const record = this.find(block.data[i]!)
      if (record === undefined) {
        fail('validity', `holds at ${i} what no client sent`)
        continue
      }
      record.blocks.push(block.number)
      if (this.atMostOnce && record.blocks.length > 1)
        fail('ordered once', `holds ${record.name}, as block ${record.blocks[0]} does`)
      total += record.size
      if (record.size > absoluteMaxBytes)
        fail(
          'stale configuration',
          `holds ${record.name} of ${record.size} bytes under configuration ${this.sequence}, which takes ${absoluteMaxBytes}`,
        )
    }
    if (block.data.length > 1 && total > preferredMaxBytes)
      fail('batch limits', `holds ${block.data.length} envelopes of ${total} bytes, preferred are ${preferredMaxBytes}`)
  }

  private checkConfig(block: Block, fail: (checker: string, reason: string) => void): void {
    if (block.data.length !== 1) fail('config blocks', 'does not stand alone')
    if (!this.isUpdate(block.data[0]!)) fail('validity', 'carries a configuration that nobody asked for')
    const config = channelConfigFromBlock(block, keyedHashProvider)
    if (config.sequence !== this.sequence + 1)
      fail('config blocks', `has configuration ${config.sequence} after ${this.sequence}`)
    const { creator, payload, signature } = block.envelope(0)
    if (!isSignedBy(creator, payload, signature)) fail('validity', 'has a config envelope with a false signature')
    const before = this.current.ordering
    if (config.ordering.consensusType !== before.consensusType && !before.maintenance)
      fail('validity', 'changes the consensus type outside maintenance')
    this.current = config
  }
}

function difference(known: AgreedBlock, block: Block): string | undefined {
  const { block: agreed, metadata } = known
  if (agreed === block) return undefined
  if (Buffer.compare(agreed.header.previousHash, block.header.previousHash) !== 0) return 'previous hash'
  if (Buffer.compare(agreed.header.dataHash, block.header.dataHash) !== 0) return 'data hash'
  if (agreed.data.length !== block.data.length) return 'number of envelopes'
  for (let i = 0; i < agreed.data.length; i++) if (Buffer.compare(agreed.data[i]!, block.data[i]!) !== 0) return `envelope ${i}`
  if (Buffer.compare(metadata, coveredMetadata(block)) !== 0) return 'OrdererBlockMetadata'
  return undefined
}

function coveredMetadata(block: Block): Uint8Array {
  return Metadata.decode(block.metadataAt(BlockMetadataIndex.SIGNATURES)).value
}

function dataHash(data: readonly Uint8Array[]): Uint8Array {
  return hash('sha256', data.length === 1 ? data[0]! : Buffer.concat(data), 'buffer')
}

/** Returns the SHA-256 of a header's DER form. */
function headerHash(block: Block): Uint8Array {
  return hash('sha256', headerBytes(block), 'buffer')
}

/** Returns a header's DER form, as Fabric encodes it: SEQUENCE { INTEGER, OCTET STRING, OCTET STRING }. */
export function headerBytes({ header }: Pick<Block, 'header'>): Uint8Array {
  let digits = header.number.toString(16)
  if (digits.length % 2 === 1) digits = `0${digits}`
  if (Number.parseInt(digits.slice(0, 2), 16) >= 0x80) digits = `00${digits}`
  const part = (tag: number, bytes: Uint8Array): Buffer => Buffer.concat([Buffer.from([tag, bytes.length]), bytes])
  const body = [part(2, Buffer.from(digits, 'hex')), part(4, header.previousHash), part(4, header.dataHash)]
  return part(0x30, Buffer.concat(body))
}
