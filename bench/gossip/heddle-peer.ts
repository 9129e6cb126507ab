import { createPrivateKey, createPublicKey, randomFillSync, sign, verify } from 'node:crypto'
import type { DeliverEndpoint, Dissemination, PeerChannelHost, VerificationResult } from '@heddle/api/dissemination'
import { Block } from '@heddle/api/ledger'
import { sha256 } from '@heddle/api/model'
import { noMetrics, silentLogger, systemRandom } from '@heddle/api/utilities'
import gossip from '@heddle/gossip'
import { systemClock } from '@heddle/sdk'
import { memoryDisk } from '@heddle/sdk/testing'
import { type Arrived, type Participant, type Start, sharedNow } from './participant.ts'

const CHANNEL = 'bench'
/** The size of a message beyond the block's data: hashes, signature, origin and timestamp. */
const OVERHEAD_BYTES = 226
/** The total size of the blocks that a peer retains for others. */
const RETAINED_BYTES = 12_000_000
/** The PKCS#8 prefix of a 32-byte P-256 key. */
const PKCS8 = Buffer.from('3041020100301306072a8648ce3d020106082a8648ce3d030107042730250201010420', 'hex')
/** The orderer's key. It is derived from a fixed string, so that all benchmark processes share it, and is not secret. */
const KEY = createPrivateKey({ key: Buffer.concat([PKCS8, sha256(Buffer.from('bench'))]), format: 'der', type: 'pkcs8' })
const PUBLIC = createPublicKey(KEY)

/** An orderer that creates blocks on demand and counts its deliveries. */
export class BenchOrderer implements DeliverEndpoint {
  readonly name = 'orderer'
  readonly chain: Block[] = []
  delivered = 0
  private waiting: (() => void)[] = []

  constructor() {
    this.order(Buffer.alloc(100))
  }

  order(data: Uint8Array): Block {
    const previous = this.chain.at(-1)?.hash() ?? new Uint8Array(0)
    const plain = Block.create(this.chain.length, previous, [data])
    const block = plain.withMetadata({ 0: sign('sha256', plain.headerBytes(), KEY) })
    this.chain.push(block)
    this.wake()
    return block
  }

  async *deliver(from: number, signal: AbortSignal): AsyncGenerator<Block, void, undefined> {
    const end = (): void => this.wake()
    signal.addEventListener('abort', end, { once: true })
    for (let number = from; !signal.aborted; number++) {
      while (number >= this.chain.length && !signal.aborted) await new Promise<void>((resolve) => this.waiting.push(resolve))
      if (signal.aborted) return
      this.delivered++
      yield this.chain[number]!
    }
  }

  private wake(): void {
    const { waiting } = this
    this.waiting = []
    for (const resolve of waiting) resolve()
  }
}

/** Starts the plugin through its public interface, over an in-memory ledger. Each block is hashed and its signature verified. */
export async function startHeddle(
  { index, transport, dial }: Start,
  arrived: Arrived,
  orderer: BenchOrderer | undefined = index === 0 ? new BenchOrderer() : undefined,
  leaders: readonly string[] = ['peer0'],
): Promise<Participant> {
  const node = `peer${index}`
  const environment = {
    clock: systemClock,
    random: systemRandom(),
    disk: memoryDisk(),
    logger: silentLogger,
    metrics: noMetrics,
    transport: undefined as never,
  }
  const context = { node, mspId: 'Org1', identity: Buffer.from(node), environment, signatures: undefined as never }
  const dissemination: Dissemination = await gossip.create(context as never, {
    transport,
    bootstrap: dial,
    leaders,
    limits: { handshakesPerSecond: 1_000, unauthenticated: 200 },
  })
  // Only recent blocks are retained, since fifty peers in one process would hold every block fifty times.
  const chain: (Block | undefined)[] = []
  let retained = 0
  let oldest = 0
  let followers: (() => void)[] = []
  const wake = (): void => {
    const woken = followers
    followers = []
    for (const resolve of woken) resolve()
  }
  const host: PeerChannelHost = {
    channel: CHANNEL,
    mspId: 'Org1',
    node,
    environment,
    get height() {
      return chain.length
    },
    get committed() {
      return chain.length
    },
    async receive(block) {
      if (block.number !== chain.length) return block.number < chain.length ? 'known' : 'ahead'
      chain.push(block)
      retained += block.data[0]!.length
      for (; retained > RETAINED_BYTES && oldest < chain.length - 8; oldest++) {
        retained -= chain[oldest]!.data[0]!.length
        chain[oldest] = undefined
      }
      wake()
      return 'accepted'
    },
    preverify() {},
    async verifyBlock(block, { after, headerOnly = false } = {}): Promise<VerificationResult> {
      const tip = after ?? chain.at(-1)
      if (block.number !== (tip === undefined ? 0 : tip.number + 1)) return 'not-next'
      if (!headerOnly && !block.hasDataHash()) return 'bad'
      if (!verify('sha256', block.headerBytes(), PUBLIC, block.metadataAt(0))) return 'bad'
      arrived(block.number, sharedNow())
      return Buffer.compare(block.header.previousHash, tip?.hash() ?? new Uint8Array(0)) === 0 ? 'good' : 'forked'
    },
    async block(number) {
      return chain[number]
    },
    async *blocks(from, signal) {
      // One listener serves all waits. A listener per block would make each wait slower than the last.
      const end = (): void => wake()
      signal.addEventListener('abort', end, { once: true })
      for (let number = from; !signal.aborted; ) {
        // Only the existence of the block matters here.
        if (number < chain.length) yield chain[number++] ?? chain.at(-1)!
        else await new Promise<void>((resolve) => followers.push(resolve))
      }
    },
    orderers: () => (orderer === undefined ? [] : [orderer]),
    reportFork() {
      throw new Error('a fork')
    },
    signer: { mspId: 'Org1', identity: Buffer.from(node), sign: (message) => sha256(message) },
    member: (identity) => ({ mspId: 'Org1', id: Buffer.from(identity).toString(), expiresAt: Number.MAX_SAFE_INTEGER }),
    verify: async (_identity, message, signature) => Buffer.compare(sha256(message), signature) === 0,
    anchorPeers: () => [],
    onConfig: () => () => {},
    directory: { publish: () => {}, withdraw: () => {}, entries: () => [], onChange: () => () => {} },
  }
  await dissemination.start()
  await dissemination.join(host)
  const status = () => dissemination.status(CHANNEL) as { mesh: number; duplicates: number; node: { addresses: string[] } }
  return {
    address: status().node.addresses[0]!,
    mesh: () => status().mesh,
    async publish(bytes) {
      // Match the size of the baseline message, including the overhead.
      const data = randomFillSync(Buffer.alloc(bytes - OVERHEAD_BYTES))
      const { number } = orderer!.order(data)
      // The block exists now. Readers wake when this tick ends.
      return { number, at: sharedNow() }
    },
    counts: () => ({ received: chain.length, duplicates: status().duplicates }),
    stop: () => dissemination.stop(),
  }
}
