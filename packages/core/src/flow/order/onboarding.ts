import type { IdentityProvider } from '@heddle/api'
import type { BlockStore, BlockStoreProvider } from '@heddle/api/block-store'
import type { Signer } from '@heddle/api/identity'
import { bftQuorum } from '@heddle/api/internal/channel/consenters'
import { withTimeout } from '@heddle/api/internal/concurrency/with-timeout'
import {
  ONBOARDING_BLOCK_TIMEOUT_MS,
  ONBOARDING_INITIAL_BACKOFF_MS,
  ONBOARDING_MAX_BACKOFF_MS,
} from '@heddle/api/internal/ordering/limits'
import { type Block, SeekContentType } from '@heddle/api/model'
import { OrderError } from '@heddle/api/ordering-service'
import type { Environment, Logger } from '@heddle/api/utilities'
import { backoffDelay, sleep } from '@heddle/api/utilities'
import { checkChain, checkData, isConfigBlock } from '../../channel/block/block-acceptance.ts'
import { channelConfigFromBlock } from '../../channel/config/load-config.ts'
import { CatchUp, fetchBlocks } from './catch-up.ts'
import { OrderedChain } from './ordered-chain.ts'

/** The most headers in one request, which has the time for one block. A source reads the whole block of each. */
const MAX_HEADERS_PER_REQUEST = 1024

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
 * Fetches a channel's blocks up to the join block, before the orderer does anything else on the channel. The headers lead
 * back from the join block to the genesis block. From there, each block is verified as in catch-up, and the chain is known to be the right
 * one when it ends in the join block.
 *
 * Fabric: orderer/common/follower.
 */
export class Onboarding {
  private readonly deps: OnboardingDeps
  private readonly logger: Logger
  private store: BlockStore | undefined
  /** The lowest block whose hash is known from the join block. */
  private vouched: { readonly number: number; readonly hash: Uint8Array }

  constructor(deps: OnboardingDeps) {
    this.deps = deps
    this.vouched = { number: deps.joinBlock.number, hash: deps.joinBlock.hash() }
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
        } else if (this.height > highest) {
          highest = this.height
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
    if (this.height === 0 && !(await this.fetchGenesis(members, signal))) return true
    const events = { durable: () => {}, configured: () => {}, halted: () => {} }
    const chain = await OrderedChain.open({ ...this.deps, store: this.store!, random: environment.random }, events)
    const catchUp = new CatchUp({ ...this.deps, chain, members: () => members, adopted: () => {} })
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

  /** Fetches and stores the genesis block. Returns false if no orderer provides a valid one. */
  private async fetchGenesis(members: readonly string[], signal: AbortSignal): Promise<boolean> {
    const { channel, provider } = this.deps
    for (const name of members) {
      let block: Block | undefined
      try {
        // Nobody signs a genesis block, and an invented config can take minutes to load.
        await this.traceBack(name, signal)
        block = await this.fetchBlock(name, 0, signal)
        if (block === undefined) continue
        if (Buffer.compare(block.hash(), this.vouched.hash) !== 0) throw new Error('the join block does not descend from it')
        checkChain(block, { height: 0, lastHash: undefined })
        checkData(block, channel)
        channelConfigFromBlock(block, provider)
      } catch (err) {
        this.logger.warn({ err, orderer: name }, 'failed to get a valid genesis block from an orderer')
        continue
      }
      await this.store!.append(block)
      return true
    }
    return false
  }

  /**
   * Follows an orderer's headers down to the hash of the genesis block. What it has proved is kept if it fails.
   *
   * @throws Error if the orderer does not send them in time, or sends others
   */
  private async traceBack(name: string, signal: AbortSignal): Promise<void> {
    const { channel, environment } = this.deps
    // Each attempt starts with few headers, so that it makes progress however large the blocks are.
    for (let count = 1; this.vouched.number > 0; count = Math.min(2 * count, MAX_HEADERS_PER_REQUEST)) {
      const { number: to, hash } = this.vouched
      const from = Math.max(1, to - count + 1)
      const follow = async (bounded: AbortSignal): Promise<Uint8Array> => {
        const range = { channel, from, to }
        let [height, lastHash, start]: [number, Uint8Array?, Uint8Array?] = [from]
        for await (const block of fetchBlocks(environment.transport, name, range, bounded, SeekContentType.HEADER_WITH_SIG)) {
          start ??= block.header.previousHash
          checkChain(block, { height: height++, lastHash: lastHash ?? start })
          lastHash = block.hash()
          if (height > to && Buffer.compare(lastHash, hash) === 0) return start
          if (height > to) break
        }
        throw new Error(`its headers ${from} to ${to} do not lead to the join block`)
      }
      this.vouched = {
        number: from - 1,
        hash: await withTimeout(environment.clock, ONBOARDING_BLOCK_TIMEOUT_MS, follow, { signal }),
      }
    }
  }
}

function isSame(a: Block, b: Block): boolean {
  return Buffer.compare(a.hash(), b.hash()) === 0
}
