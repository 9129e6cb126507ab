import { type Block, TxValidationCode } from '@heddle/api/ledger'
import { BlockMetadataIndex, HeaderType } from '@heddle/api/model'
import type { Clients } from './clients.ts'
import type { SimContext } from './context.ts'
import { SimPeer } from './sim-peer.ts'

/** The mean time between two crashes of a peer. */
const MEAN_CRASH_INTERVAL_MS = 100_000

/** The validation result of the first peer that stored a block. */
interface ValidationResult {
  readonly flags: Uint8Array
  readonly commitHash: Uint8Array
}

/**
 * The peers of a seed and their checker. The checker derives each validation code independently: the first use of a
 * transaction ID is valid and later uses are duplicates. All peers must agree on codes and commit hashes, and must
 * never lose a stored block.
 */
export class Peers {
  readonly all: readonly SimPeer[]
  private readonly world: SimContext & { readonly clients: Clients }
  private readonly heights = new Map<string, number>()
  private readonly results: ValidationResult[] = []
  /** The transaction IDs in the chain, up to the last block that a peer stored. */
  private readonly known = new Set<string>()

  constructor(world: SimContext & { readonly clients: Clients }) {
    this.world = world
    this.all = Array.from({ length: world.plan.peers }, (_, i) => new SimPeer(world, this, i))
  }

  /** Starts the peers and schedules their crashes. */
  start(): void {
    const { scheduler, plan, rng } = this.world
    for (const peer of this.all) {
      peer.start()
      const own = rng.fork(`faults of ${peer.name}`)
      for (let at = own.exponential(MEAN_CRASH_INTERVAL_MS); at < plan.duration; at += own.exponential(MEAN_CRASH_INTERVAL_MS)) {
        const [power, inSync, down] = [own.chance(0.6), own.chance(0.5), own.magnitude(50, 20_000)]
        scheduler.after(at, undefined, () => this.crash(peer, power, inSync, down))
      }
    }
  }

  heal(): void {
    for (const peer of this.all) {
      peer.disk.onDirtySync = undefined
      peer.start()
    }
  }

  /** The number of the first block for which no peer has reported a result. */
  get firstUnchecked(): number {
    return this.results.length + 1
  }

  reopened(name: string, height: number): void {
    const before = this.heights.get(name) ?? 0
    if (height < before)
      this.world.violate('durability', `${name} had ${before} durable blocks and has ${height} after its restart`)
    this.heights.set(name, height)
  }

  stored({ name }: SimPeer, blocks: readonly Block[]): void {
    for (const block of blocks) {
      const { number } = block
      const expected = this.heights.get(name) ?? 0
      if (number !== expected)
        this.world.violate('contiguous heights', `${name} stored block ${number} where block ${expected} belongs`)
      this.heights.set(name, number + 1)
      this.world.checker.compare(name, block)
      if (number > 0) this.checkResult(name, block)
    }
  }

  /** Describes what has not yet settled after healing, if anything. */
  unsettled(): string | undefined {
    const { height } = this.world.checker
    for (const { name, state, channel, ledger } of this.all) {
      const halted = channel?.status().halted
      if (halted !== undefined) this.world.violate('halts', `${name} halted: ${halted.code} ${halted.message}`)
      if (state !== 'up') return `${name} is ${state}`
      if (ledger?.height !== height) return `${name} committed ${ledger?.height} of ${height} blocks`
    }
    return undefined
  }

  finish(): void {
    const [first, ...others] = this.all
    const hash = first?.ledger?.commitHash
    for (const { name, ledger } of others)
      if (hash === undefined || ledger === undefined || Buffer.compare(hash, ledger.commitHash) !== 0)
        this.world.violate('one commit hash', `${first!.name} and ${name} have the same blocks and different commit hashes`)
    if (first !== undefined) this.world.count('blocks validated by peers', this.results.length)
  }

  /** Checks a peer's validation result against those of the other peers and the expected codes. */
  checkResult(name: string, block: Block): void {
    const world = this.world
    const flags = block.metadataAt(BlockMetadataIndex.TRANSACTIONS_FILTER)
    const commitHash = block.metadataAt(BlockMetadataIndex.COMMIT_HASH)
    const known = this.results[block.number - 1]
    if (known !== undefined) {
      if (Buffer.compare(known.flags, flags) !== 0)
        world.violate('peers agree', `${name} finds ${codes(flags)} in block ${block.number}, another peer ${codes(known.flags)}`)
      if (Buffer.compare(known.commitHash, commitHash) !== 0)
        world.violate('one commit hash', `${name} has another commit hash after block ${block.number}`)
      return
    }
    this.results[block.number - 1] = { flags, commitHash }
    for (let i = 0; i < block.data.length; i++) {
      const expected = this.expected(block, i)
      if (flags[i] !== expected)
        world.violate('verdicts', `${name} finds ${flags[i]} of envelope ${i} in block ${block.number}, which is ${expected}`)
    }
  }

  private expected(block: Block, i: number): number {
    if (block.data.length === 1 && block.envelope(0).type === HeaderType.CONFIG) return TxValidationCode.VALID
    const txId = this.world.clients.find(block.data[i]!)?.txId ?? ''
    if (this.known.has(txId)) {
      this.world.count('duplicates found by peers')
      return TxValidationCode.DUPLICATE_TXID
    }
    this.known.add(txId)
    return TxValidationCode.VALID
  }

  private crash(peer: SimPeer, power: boolean, inSync: boolean, down: number): void {
    const { scheduler } = this.world
    if (peer.incarnation === undefined || this.world.healed) return
    const crash = (): void => {
      if (this.world.healed || peer.incarnation === undefined) return
      peer.end(power)
      scheduler.after(down, undefined, () => peer.start())
    }
    if (!inSync) {
      crash()
      return
    }
    peer.disk.onDirtySync = () => {
      peer.disk.onDirtySync = undefined
      scheduler.after(peer.disk.traits.syncTime * 0.5, peer.incarnation, crash)
    }
  }
}

function codes(flags: Uint8Array): string {
  return [...flags].join(' ')
}
