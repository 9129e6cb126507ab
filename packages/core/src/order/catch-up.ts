import type { IdentityProvider } from '@heddle/api'
import { HeddleError } from '@heddle/api'
import { BlockRefused } from '@heddle/api/dissemination'
import { bftQuorum } from '@heddle/api/internal/channel/consenters'
import { SourceRate } from '@heddle/api/internal/deliver/source-rate'
import {
  CATCH_UP_BFT_SOURCE_TIMEOUT_MS,
  CATCH_UP_INITIAL_BACKOFF_MS,
  CATCH_UP_MAX_PENDING_BLOCKS,
  CATCH_UP_ROUNDS,
  CATCH_UP_SOURCE_TIMEOUT_MS,
  RECOVERY_PROBE_TIMEOUT_MS,
} from '@heddle/api/internal/ordering/limits'
import { coreToken } from '@heddle/api/internal/ports/tokens'
import { Block } from '@heddle/api/ledger'
import { DecodeError, SeekBehavior, SeekContentType, SeekInfo } from '@heddle/api/model'
import type { Tip } from '@heddle/api/ordering-service'
import { OrderError } from '@heddle/api/ordering-service'
import type { Transport } from '@heddle/api/transport'
import type { Environment } from '@heddle/api/utilities'
import { backoffDelay, messageOf, sleep } from '@heddle/api/utilities'
import { acceptBlock, isConfigBlock } from '../channel/block/block-acceptance.ts'
import type { ChannelConfig } from '../channel/config/channel-config.ts'
import { validateConfigTransaction } from '../channel/update/config-transaction.ts'
import { withTimeout } from '../concurrency/with-timeout.ts'
import { endOfChainIn } from '../deliver/probe-chain.ts'
import type { OrderedChain } from './ordered-chain.ts'
import { SourceDeadline, SourceRound } from './source-deadline.ts'

export interface CatchUpDeps {
  readonly chain: OrderedChain
  readonly environment: Environment
  readonly provider: IdentityProvider
  /** Returns the names of the channel's orderers, including this one. */
  readonly members: () => readonly string[]
  /** Returns the names of peers that may have the channel. They are tried after the orderers. Default: none. */
  readonly peers?: () => readonly string[]
  /** Returns the MSP ID of a node, if it is known. */
  readonly mspIdOf?: (node: string) => string | undefined
  /** Throws to refuse a block that is correctly signed. It is called before a config in the block is loaded. */
  readonly check?: (block: Block) => void
  readonly adopted: (tip: Tip, block: Block, durable: Promise<void>) => void
  readonly channel: string
}

/**
 * Fetches missing blocks from other orderers or from peers. Each block is verified and stored with its original signatures.
 * A source that stalls or trickles is abandoned for the next one.
 */
export class CatchUp {
  private readonly deps: CatchUpDeps
  /** The sources that have timed out, the most recent last. They are tried after the others. */
  private readonly slow = new Set<string>()
  private readonly rate: SourceRate
  /** The number of open block streams. */
  private streams = 0

  constructor(deps: CatchUpDeps) {
    this.deps = deps
    this.rate = new SourceRate(deps.environment.clock)
  }

  /** @throws OrderError ORDER_CATCH_UP_FAILED if the blocks are still missing after several rounds */
  async pull(from: number, to: number, signal: AbortSignal): Promise<void> {
    const { chain } = this.deps
    let lastError: unknown
    for (let round = 0; round < CATCH_UP_ROUNDS; ) {
      const before = chain.tip.number
      const sources = this.sources()
      const refusals: unknown[] = []
      const pass = this.round(round)
      for (const member of sources) {
        if (chain.tip.number >= to || signal.aborted) return
        if (!pass.mayAsk(member)) continue
        try {
          await this.pullFrom(member, from, to, pass, signal)
        } catch (error) {
          lastError = error
          if (error instanceof OrderError && error.code === 'ORDER_BLOCK_REFUSED') refusals.push(error)
          this.logFailure(member, { err: error, from, to })
        }
      }
      if (chain.tip.number >= to || signal.aborted) return
      // More refusals than liars can explain mean that the local chain is the wrong one, even if some source extends it.
      const isDisputed = refusals.length > sources.length / 3
      if (isDisputed) lastError = refusals[0]
      await sleep(this.deps.environment.clock, backoffDelay(round, CATCH_UP_INITIAL_BACKOFF_MS), signal)
      if (isDisputed || chain.tip.number === before) round++
    }
    throw new OrderError(
      'ORDER_CATCH_UP_FAILED',
      `failed to fetch blocks ${chain.tip.number + 1} to ${to}`,
      { from, to },
      { cause: lastError },
    )
  }

  /**
   * Fetches all blocks that other nodes have beyond the tip, retrying unresponsive nodes a few times.
   *
   * @returns whether the chain grew
   */
  async pullNewest(signal: AbortSignal): Promise<boolean> {
    const { chain, environment } = this.deps
    const before = chain.tip.number
    let remaining = this.sources()
    for (let round = 0; round < CATCH_UP_ROUNDS && remaining.length > 0 && !signal.aborted; round++) {
      if (round > 0) await sleep(environment.clock, backoffDelay(round - 1, CATCH_UP_INITIAL_BACKOFF_MS), signal)
      const failed: string[] = []
      const pass = this.round(round)
      for (const member of remaining) if (!signal.aborted && !(await this.pullRest(member, pass, signal))) failed.push(member)
      if (chain.tip.number > before) break
      remaining = failed
    }
    return chain.tip.number > before
  }

  /** Starts a pass over sources, whose time `pullRest` divides among their organizations. Each further round allows twice the time. */
  round(number = 0): SourceRound {
    const { chain, mspIdOf } = this.deps
    const timeoutMs = chain.isBft ? CATCH_UP_BFT_SOURCE_TIMEOUT_MS : CATCH_UP_SOURCE_TIMEOUT_MS
    return new SourceRound(timeoutMs * 2 ** number, (node) => mspIdOf?.(node) ?? node)
  }

  /** Asks each node once for all its blocks beyond the tip. */
  async pullFromEach(nodes: readonly string[], signal: AbortSignal): Promise<void> {
    // Unreachable nodes time out together here, instead of one after the other in a pull.
    const ahead = await Promise.all(nodes.map((node) => this.isAhead(node, signal)))
    const round = this.round()
    for (const [i, node] of nodes.entries()) if (ahead[i]) await this.pullRest(node, round, signal)
  }

  private async isAhead(node: string, signal: AbortSignal): Promise<boolean> {
    const { chain, environment, channel } = this.deps
    const next = chain.tip.number + 1
    const probe = async (bounded: AbortSignal): Promise<boolean> => {
      const range = { channel, from: next, to: next }
      for await (const _ of fetchBlocks(environment.transport, node, range, bounded, SeekContentType.HEADER_WITH_SIG)) return true
      return false
    }
    return withTimeout(environment.clock, RECOVERY_PROBE_TIMEOUT_MS, probe, { signal }).catch(() => false)
  }

  /** Only orderers are expected to respond, and any of them may be behind. Other failures are logged at debug level. */
  private logFailure(node: string, fields: { readonly err: unknown; readonly from: number; readonly to?: number }): void {
    const { members, environment } = this.deps
    const level = members().includes(node) && endOfChainIn(fields.err) === undefined ? 'warn' : 'debug'
    environment.logger[level]({ ...fields, node }, 'failed to fetch missing blocks from node')
  }

  private sources(): readonly string[] {
    const { members, peers = () => [], environment } = this.deps
    const all = [...members(), ...peers()].filter((name) => name !== environment.transport.self)
    return [...all.filter((name) => !this.slow.has(name)), ...[...this.slow].filter((name) => all.includes(name))]
  }

  /** Fetches all of a node's blocks beyond the tip, and returns what it has then said of itself. Returns undefined if that fails. */
  async pullRest(member: string, round: SourceRound, signal: AbortSignal): Promise<{ readonly isIntact: boolean } | undefined> {
    if (!round.mayAsk(member)) return undefined
    const from = this.deps.chain.tip.number + 1
    try {
      await this.pullFrom(member, from, Number.MAX_SAFE_INTEGER, round, signal)
    } catch (error) {
      // This is the normal end of the stream, because the requested range exceeds any chain.
      const end = endOfChainIn(error)
      if (end !== undefined) return end
      this.logFailure(member, { err: error, from })
    }
    return undefined
  }

  private async pullFrom(member: string, from: number, to: number, round: SourceRound, signal: AbortSignal): Promise<void> {
    const { chain, environment } = this.deps
    // On slow links, a second stream would carry the same blocks for as long as the first one.
    while (this.streams > 0 && this.rate.isSlow && !signal.aborted)
      await sleep(environment.clock, CATCH_UP_INITIAL_BACKOFF_MS, signal)
    if (chain.tip.number >= to) return
    let durable = Promise.resolve()
    for await (const fetched of this.fetchInTime(member, Math.max(from, chain.tip.number + 1), to, round, signal)) {
      // Consensus may have decided this block in the meantime.
      if (fetched.number <= chain.tip.number) continue
      const { block, next } = await verifyFetchedBlock(fetched, chain.tip, chain.config, this.deps)
      const { adopted, durable: stored } = chain.adopt(block, next)
      if (!adopted) continue
      durable = stored
      this.deps.adopted(chain.tip, block, stored)
      if (chain.waiting > CATCH_UP_MAX_PENDING_BLOCKS) await durable
    }
    await durable
  }

  /**
   * Yields a source's blocks, unverified.
   *
   * @throws OrderError ORDER_CATCH_UP_FAILED if the source is too slow
   */
  private async *fetchInTime(
    member: string,
    from: number,
    to: number,
    round: SourceRound,
    signal: AbortSignal,
  ): AsyncGenerator<Block> {
    const { environment, channel, chain, members } = this.deps
    const deadline = new SourceDeadline(environment.clock, round.timeoutMs, this.rate)
    const bounded = AbortSignal.any([signal, deadline.signal])
    let number = from
    this.streams++
    try {
      deadline.startWaiting()
      const range = { channel, from, to, onProgress: deadline.onProgress }
      for await (const block of fetchBlocks(environment.transport, member, range, bounded)) {
        // Repeating an old block would otherwise earn the source time forever.
        if (block.number !== number)
          throw new OrderError('ORDER_BLOCK_REFUSED', `received block ${block.number}, expected block ${number}`, { number })
        deadline.cancel()
        yield block
        deadline.credit(block)
        if (number++ === to) return
        deadline.startWaiting()
      }
    } catch (error) {
      if (!deadline.signal.aborted) throw error
    } finally {
      this.streams--
      deadline.cancel()
      round.charge(member, deadline)
    }
    if (!deadline.signal.aborted) return
    this.slow.delete(member)
    this.slow.add(member)
    const { bytes, waitedMs } = deadline.total
    // Any number of peers may be faulty, so only orderers show that the links are slow.
    if (members().includes(member))
      this.rate.tooSlow(member, bytes, waitedMs, chain.isBft ? bftQuorum(members().length).faults : 0)
    throw new OrderError('ORDER_CATCH_UP_FAILED', `${member} did not send block ${number} in time`, { from: number, to })
  }
}

/**
 * Verifies a fetched block as a peer would. For a config block, it also validates the transition from the current
 * configuration.
 *
 * @returns the block to store, and the new configuration if it is a config block
 * @throws OrderError ORDER_BLOCK_REFUSED; ORDER_HALTED after halting the chain at a capability that this node does not know
 */
async function verifyFetchedBlock(
  fetched: Block,
  tip: Tip,
  config: ChannelConfig,
  { chain, channel, provider, check }: CatchUpDeps,
): Promise<{ readonly block: Block; readonly next?: ChannelConfig }> {
  let block = fetched
  const rejection = (reason: string, cause: unknown): OrderError =>
    new OrderError('ORDER_BLOCK_REFUSED', `block ${block.number}: ${reason}`, { number: block.number }, { cause })
  try {
    block = await acceptBlock(fetched, { height: tip.number + 1, lastHash: tip.headerHash }, config, provider)
  } catch (cause) {
    if (cause instanceof BlockRefused) throw rejection(cause.message, cause)
    if (cause instanceof DecodeError) throw rejection('its metadata cannot be decoded', cause)
    throw cause
  }
  try {
    check?.(block)
  } catch (cause) {
    throw rejection(messageOf(cause), cause)
  }
  if (!isConfigBlock(block)) return { block }
  try {
    return { block, next: await validateConfigTransaction(config, block.envelope(0), provider) }
  } catch (cause) {
    // The orderers have signed the block and the administrators its update, so no other source will send a better one.
    if (cause instanceof HeddleError && cause.code === 'CHANNEL_UNKNOWN_CAPABILITY') {
      const message = `block ${block.number} cannot be validated here: ${cause.message}`
      const halted = new OrderError('ORDER_HALTED', message, { channel, number: block.number }, { cause })
      chain.halt(halted)
      throw halted
    }
    throw rejection('its configuration does not follow from the previous one', cause)
  }
}

interface BlockRequest {
  readonly channel: string
  readonly from: number
  readonly to: number
  /** See `Transport.stream`. */
  readonly onProgress?: (bytes: number) => void
}

/**
 * Yields blocks `from` to `to` from another node, unverified. Throws, possibly midway, if the node does not have all of
 * them.
 */
export async function* fetchBlocks(
  transport: Transport,
  member: string,
  { channel, from, to, onProgress }: BlockRequest,
  signal: AbortSignal,
  contentType: number = SeekContentType.BLOCK,
): AsyncGenerator<Block, void, undefined> {
  const request = SeekInfo.encode({
    start: { specified: { number: from } },
    stop: { specified: { number: to } },
    behavior: SeekBehavior.FAIL_IF_NOT_READY,
    contentType,
  })
  for await (const bytes of transport.stream({ to: member, service: 'deliver', channel }, request, signal, undefined, onProgress))
    yield Block.decode(bytes)
}

export const CatchUpToken = coreToken<CatchUp>('CatchUp')
