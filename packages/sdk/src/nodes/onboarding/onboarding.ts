import type { IdentityProvider } from '@heddle/api'
import type { BlockStore, BlockStoreProvider } from '@heddle/api/block-store'
import type { Signer } from '@heddle/api/identity'
import { bftQuorum } from '@heddle/api/internal/channel/consenters'
import {
  ONBOARDING_BLOCK_TIMEOUT_MS,
  ONBOARDING_INITIAL_BACKOFF_MS,
  ONBOARDING_MAX_BACKOFF_MS,
} from '@heddle/api/internal/ordering/limits'
import { type Block } from '@heddle/api/ledger'
import { SeekContentType } from '@heddle/api/model'
import { OrderError } from '@heddle/api/ordering-service'
import type { Environment, Logger } from '@heddle/api/utilities'
import { backoffDelay, sleep } from '@heddle/api/utilities'
import { checkChain, checkData, isConfigBlock } from '@heddle/core/internal/channel/block/block-acceptance'
import { isCurrent } from '@heddle/core/internal/channel/config/capabilities'
import { channelConfigFromBlock } from '@heddle/core/internal/channel/config/load-config'
import { genesisBlockOf } from '@heddle/core/internal/channel/genesis/genesis-block'
import { withTimeout } from '@heddle/core/internal/concurrency/with-timeout'
import { tipOf } from '@heddle/core/internal/order/block-assembly'
import { CatchUp, fetchBlocks } from '@heddle/core/internal/order/catch-up'
import { OrderedChain } from '@heddle/core/internal/order/ordered-chain'

/** The most headers in one request, which has the time for one block. A source reads the whole block of each. */
const MAX_HEADERS_PER_REQUEST = 1024
const HASH_BYTES = 32

export interface OnboardingDeps {
  readonly channel: string
  /** A config block that an administrator vouches for. Its hash also vouches for all earlier blocks. */
  readonly joinBlock: Block
  /** The channel's store is empty or contains the blocks of an earlier attempt. */
  readonly blocks: Required<Pick<BlockStoreProvider, 'open' | 'remove'>>
  /** The names of the orderers that may have the channel. */
  readonly others: readonly string[]
  readonly environment: Environment
  readonly provider: IdentityProvider
  readonly signer: Signer
}

/**
 * Fetches a channel's blocks up to the join block, before the orderer does anything else on the channel.
 *
 * It first follows the headers back from the join block, to learn the hash of every block. Signatures would not suffice: a genesis block
 * has none, one orderer can sign the blocks from before a migration to BFT, and an invented config can take minutes to load. It then
 * fetches the blocks in order, and also verifies each as in catch-up.
 *
 * Fabric: orderer/common/follower.
 */
export class Onboarding {
  private readonly deps: OnboardingDeps
  private readonly logger: Logger
  private store: BlockStore | undefined
  /** The hashes of the blocks up to the join block, concatenated. It is allocated once an orderer has the join block. */
  private hashes = new Uint8Array(0)
  /** The lowest block whose entry in `hashes` follows from the join block. */
  private trustedFrom: number

  constructor(deps: OnboardingDeps) {
    this.deps = deps
    this.trustedFrom = deps.joinBlock.number
    this.logger = deps.environment.logger.child({ subsystem: 'order', channel: deps.channel })
  }

  /** The number of durable blocks. */
  get height(): number {
    return this.store?.height ?? 0
  }

  /**
   * Retries indefinitely until all blocks are stored, and closes the block store before it returns.
   *
   * @returns the genesis block, or undefined if aborted
   * @throws OrderError ORDER_JOIN_BLOCK_REFUSED. Any other error is a local failure.
   */
  async run(signal: AbortSignal): Promise<Block | undefined> {
    const { channel, joinBlock, blocks, others, environment } = this.deps
    const { number } = joinBlock
    let [first, retry, highest] = [0, 0, 0]
    this.store = await blocks.open(channel)
    try {
      while (!signal.aborted) {
        const { trustedFrom } = this
        const sources =
          this.height > number ? [] : await this.findSources([...others.slice(first), ...others.slice(0, first)], signal)
        const consistent = sources.length === 0 || (await this.pull(sources, signal))
        const genesis = await this.genesisIfComplete()
        if (genesis !== undefined) return genesis
        if (!consistent || this.height > number) {
          // One of the sources served wrong blocks, and there is no way to tell which, so start over with a different
          // one first.
          await this.reset()
          first = (first + 1) % others.length
        } else if (this.height > highest || this.trustedFrom < trustedFrom) {
          highest = Math.max(highest, this.height)
          retry = 0
        }
        if (signal.aborted) break
        const backoffMs = backoffDelay(retry++, ONBOARDING_INITIAL_BACKOFF_MS, ONBOARDING_MAX_BACKOFF_MS)
        this.logger.info({ height: this.height, number, wait: backoffMs }, 'failed to fetch blocks for onboarding; retrying')
        await sleep(environment.clock, backoffMs, signal)
      }
      return undefined
    } finally {
      await this.store.close()
    }
  }

  /** Returns the genesis block if the stored chain has reached the join block. */
  private async genesisIfComplete(): Promise<Block | undefined> {
    const { joinBlock } = this.deps
    const last = await this.store?.get(joinBlock.number)
    return last !== undefined && isSame(last, joinBlock) ? this.store?.get(0) : undefined
  }

  private async reset(): Promise<void> {
    const { channel, blocks } = this.deps
    this.logger.warn({ height: this.height }, 'fetched blocks do not lead to the join block; removing them')
    await this.store?.close()
    await blocks.remove(channel)
    this.store = await blocks.open(channel)
  }

  /**
   * Returns the orderers that have the join block.
   *
   * @throws OrderError ORDER_JOIN_BLOCK_REFUSED if none has it and at least one has a different block with its number;
   * on a BFT channel, more than may be faulty
   */
  private async findSources(others: readonly string[], signal: AbortSignal): Promise<readonly string[]> {
    const { channel, joinBlock } = this.deps
    const { number } = joinBlock
    const found = await Promise.all(others.map((name) => this.fetchBlock(name, number, signal)))
    const sources = others.filter((_, i) => found[i] !== undefined && isSame(found[i], joinBlock))
    const differing = others.filter((_, i) => found[i] !== undefined && !isSame(found[i], joinBlock))
    if (sources.length > 0 || differing.length === 0 || differing.length <= this.faults()) return sources
    throw new OrderError(
      'ORDER_JOIN_BLOCK_REFUSED',
      `block ${number} of channel ${channel} at ${differing.join(', ')} differs from the join block`,
      { channel, number, orderers: differing },
    )
  }

  /** Returns how many orderers may lie under the join block's config. */
  private faults(): number {
    const { joinBlock, provider } = this.deps
    const consenters = isConfigBlock(joinBlock) ? channelConfigFromBlock(joinBlock, provider).ordering.consenters : []
    return consenters.length === 0 ? 0 : bftQuorum(consenters.length).faults
  }

  /** Fetches one block from an orderer. Returns undefined if the orderer does not respond or does not have it yet. */
  private async fetchBlock(name: string, number: number, signal: AbortSignal): Promise<Block | undefined> {
    const { channel, environment } = this.deps
    const fetch = async (bounded: AbortSignal): Promise<Block | undefined> => {
      for await (const block of fetchBlocks(environment.transport, name, { channel, from: number, to: number }, bounded))
        return block.number === number ? block : undefined
      return undefined
    }
    try {
      return await withTimeout(environment.clock, ONBOARDING_BLOCK_TIMEOUT_MS, fetch, { signal })
    } catch (err) {
      this.logger.debug({ err, orderer: name, number }, 'failed to fetch block from orderer')
      return undefined
    }
  }

  /** Extends the stored chain as far as possible. Returns false if the fetched blocks do not follow from the stored ones. */
  private async pull(members: readonly string[], signal: AbortSignal): Promise<boolean> {
    const { joinBlock, environment } = this.deps
    if (!(await this.fetchHashes(members, signal))) return true
    if (this.height === 0 && !(await this.fetchGenesis(members, signal))) return true
    const events = { durable: () => {}, configured: () => {}, halted: () => {} }
    const chain = await OrderedChain.open({ ...this.deps, store: this.store!, random: environment.random }, events)
    let { lastConfig } = chain.tip
    const check = (block: Block): void => {
      this.checkHash(block)
      // The hash does not cover the number of the last config block, by which the orderer finds its configs and the start of its consensus.
      // The number reads as 0 in blocks of Fabric up to 1.4.0, which cannot have ordered under today's capabilities.
      const [named, expected] = [tipOf(block).lastConfig, isConfigBlock(block) ? block.number : lastConfig]
      const mayNameNone = block.number < joinBlock.number && !isCurrent('channel', chain.config.capabilities.channel)
      if (named !== expected && !(named === 0 && mayNameNone)) throw new Error('it names a wrong last config block')
      lastConfig = expected
    }
    const catchUp = new CatchUp({ ...this.deps, chain, members: () => members, check, adopted: () => {} })
    try {
      await catchUp.pull(chain.tip.number + 1, joinBlock.number, signal)
      return true
    } catch (error) {
      if (chain.halted !== undefined) throw chain.halted
      if (!(error instanceof OrderError)) throw error
      return !(error.cause instanceof OrderError && error.cause.code === 'ORDER_BLOCK_REFUSED')
    } finally {
      await chain.stop()
    }
  }

  /** Fetches and stores the genesis block. Returns false if no orderer provides it. */
  private async fetchGenesis(members: readonly string[], signal: AbortSignal): Promise<boolean> {
    for (const name of members) {
      const fetched = await this.fetchBlock(name, 0, signal)
      if (fetched === undefined) continue
      // No hash or signature covers the metadata of a genesis block, so only the data is taken from the source.
      const block = genesisBlockOf(fetched.data)
      try {
        this.checkHash(block)
        checkData(block, this.deps.channel)
        channelConfigFromBlock(block, this.deps.provider)
      } catch (err) {
        this.logger.warn({ err, orderer: name }, 'orderer sent an invalid genesis block')
        continue
      }
      await this.store!.append(block)
      return true
    }
    return false
  }

  private checkHash(block: Block): void {
    if (Buffer.compare(block.hash(), this.hashOf(block.number)) !== 0) throw new Error('the join block does not descend from it')
  }

  /** Returns a view of the place of a block's hash in `hashes`. */
  private hashOf(number: number): Uint8Array {
    return this.hashes.subarray(number * HASH_BYTES, (number + 1) * HASH_BYTES)
  }

  /** Returns whether the hashes of all missing blocks are trusted, after asking the orderers in turn. */
  private async fetchHashes(members: readonly string[], signal: AbortSignal): Promise<boolean> {
    const { joinBlock } = this.deps
    if (this.hashes.length === 0) this.hashes = new Uint8Array((joinBlock.number + 1) * HASH_BYTES)
    this.hashOf(joinBlock.number).set(joinBlock.hash())
    for (const name of members) {
      try {
        await this.verifyHeaders(name, signal)
        return true
      } catch (err) {
        if (!signal.aborted) this.logger.warn({ err, orderer: name }, 'failed to get valid block headers from an orderer')
      }
    }
    return false
  }

  /**
   * Verifies an orderer's headers backward from the join block, until the hashes of all missing blocks are trusted. Those that it has
   * verified stay trusted if it fails.
   *
   * @throws Error if the orderer does not send them in time, or sends others
   */
  private async verifyHeaders(name: string, signal: AbortSignal): Promise<void> {
    const { channel, environment } = this.deps
    // Each attempt starts with few headers, so that it makes progress however large the blocks are.
    for (let count = 1; this.trustedFrom > this.height; count = Math.min(2 * count, MAX_HEADERS_PER_REQUEST)) {
      const to = this.trustedFrom
      const from = Math.max(this.height + 1, to - count + 1)
      const verify = async (bounded: AbortSignal): Promise<void> => {
        const range = { channel, from, to }
        let [height, lastHash]: [number, Uint8Array?] = [from]
        for await (const block of fetchBlocks(environment.transport, name, range, bounded, SeekContentType.HEADER_WITH_SIG)) {
          const { previousHash } = block.header
          checkChain(block, { height, lastHash: lastHash ?? previousHash })
          this.hashOf(height - 1).set(previousHash)
          if (height++ === to) return this.checkHash(block)
          lastHash = block.hash()
        }
        throw new Error(`it did not send header ${height}`)
      }
      await withTimeout(environment.clock, ONBOARDING_BLOCK_TIMEOUT_MS, verify, { signal })
      this.trustedFrom = from - 1
    }
  }
}

function isSame(a: Block, b: Block): boolean {
  return Buffer.compare(a.hash(), b.hash()) === 0
}
