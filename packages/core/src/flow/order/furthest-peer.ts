import type { Identity, IdentityProvider } from '@heddle/api'
import { BlockRefused } from '@heddle/api/dissemination'
import { withTimeout } from '@heddle/api/internal/concurrency/with-timeout'
import { PEER_BLOCK_TIMEOUT_MS, PEER_TIP_RETRY_INTERVAL_MS, PEER_TIP_TIMEOUT_MS } from '@heddle/api/internal/ordering/limits'
import { Block } from '@heddle/api/ledger'
import { BlockMetadataIndex, DecodeError, requestDecodeLimits } from '@heddle/api/model'
import type { PeerTip } from '@heddle/api/ordering-service'
import { OrderError } from '@heddle/api/ordering-service'
import type { Transport } from '@heddle/api/transport'
import type { Environment } from '@heddle/api/utilities'
import { sleep } from '@heddle/api/utilities'
import { checkBlockSignatures, checkData } from '../../channel/block/block-acceptance.ts'
import type { ChannelConfig } from '../../channel/config/channel-config.ts'
import type { DeliverServiceDeps } from '../deliver/deliver-service.ts'
import { DeliverService } from '../deliver/deliver-service.ts'
import { tipBytes } from '../deliver/limits.ts'
import { tipOf } from './block-assembly.ts'
import { fetchBlocks } from './catch-up.ts'
import type { OrderedChain } from './ordered-chain.ts'

const SERVICE = 'newest-block'
const ORDERER_READERS_POLICY = '/Channel/Orderer/Readers'
const EMPTY = new Uint8Array(0)

/** Lets orderers query a peer's chain tip. The response is the header of its last block with the orderers' signatures. */
export function serveNewestBlock(transport: Transport, channel: string, newest: () => Promise<Block | undefined>): void {
  transport.onRequest(SERVICE, channel, async () => {
    const block = await newest()
    if (block === undefined) return EMPTY
    return Block.of(block.header, [], [block.metadataAt(BlockMetadataIndex.SIGNATURES)]).encode()
  })
}

/**
 * Lets orderers fetch blocks that they have lost from a peer. Those who could get the headers from an orderer may fetch them here too, to
 * compare their chain.
 *
 * @param isMember whether a node may get the blocks from this peer in any case, and so may repair its own here
 */
export function serveBlocksToOrderers(
  transport: Transport,
  deps: Omit<DeliverServiceDeps, 'authorize' | 'notReadyReason'>,
  isMember: (identity: Identity) => boolean,
): void {
  const admit = ({ policies }: ChannelConfig, identity: Identity, isHeadersOnly: boolean): void => {
    const allowed = isHeadersOnly ? [ORDERER_READERS_POLICY, '/Channel/Readers'] : [ORDERER_READERS_POLICY]
    if (allowed.some((policy) => policies.policy(policy)?.evaluate([identity]) === true) || isMember(identity)) return
    throw new OrderError('ORDER_FORBIDDEN', `the reader (${identity.mspId}) does not satisfy ${ORDERER_READERS_POLICY}`, {
      policy: ORDERER_READERS_POLICY,
    })
  }
  const service = new DeliverService({ ...deps, authorize: admit })
  transport.onStream('deliver', deps.channel, async function* (from, seekInfo, signal) {
    for await (const block of service.forNode(from, seekInfo, signal)) yield block.encode()
  })
}

export function stopServingOrderers(transport: Transport, channel: string): void {
  transport.withdraw(SERVICE, channel)
  transport.withdraw('deliver', channel)
}

/** A peer's response. `block` is absent if the peer has no blocks. */
interface TipResponse {
  readonly peer: string
  readonly block?: Block
}

export interface FurthestPeerFinderDeps {
  readonly channel: string
  readonly chain: OrderedChain
  readonly environment: Environment
  readonly provider: IdentityProvider
  /**
   * Returns the names of the peers that may have the channel. Given a configuration, it returns only the peers of its
   * member organizations.
   */
  readonly peers: (config?: ChannelConfig) => readonly string[]
}

/** Queries peers for blocks that orderers have signed but this orderer does not have. */
export class FurthestPeerFinder {
  private readonly deps: FurthestPeerFinderDeps

  constructor(deps: FurthestPeerFinderDeps) {
    this.deps = deps
  }

  /**
   * Returns the tip of the peer with the longest chain, if that is longer than this orderer's. Peers that time out are
   * skipped.
   *
   * @param retryForMs how long to keep retrying peers that do not respond, or that report a block and do not deliver it
   */
  async find(signal: AbortSignal, retryForMs = 0): Promise<PeerTip | undefined> {
    const { peers, environment, chain } = this.deps
    const { clock } = environment
    const since = clock.monotonic()
    // Only member peers are retried, because the others may never join the channel.
    const members = new Set(peers(chain.config))
    for (let pending = peers(); ; ) {
      const responses = await this.withTimeout(PEER_TIP_TIMEOUT_MS, signal, (bounded) =>
        Promise.all(pending.map((peer) => this.queryTip(peer, bounded))),
      )
      const settled = new Set<string>()
      const found = await this.furthestVerified(responses.flat(), settled, signal)
      if (found !== undefined) return found
      pending = pending.filter((peer) => members.has(peer) && !settled.has(peer))
      if (pending.length === 0 || signal.aborted || clock.manual === true || clock.monotonic() - since >= retryForMs)
        return undefined
      await sleep(clock, PEER_TIP_RETRY_INTERVAL_MS, signal)
    }
  }

  /** @param settled receives the peers whose response is conclusive and that need no retry */
  private async furthestVerified(
    responses: readonly TipResponse[],
    settled: Set<string>,
    signal: AbortSignal,
  ): Promise<PeerTip | undefined> {
    const { tip } = this.deps.chain
    const ahead: Required<TipResponse>[] = []
    for (const { peer, block } of responses) {
      if (block !== undefined && block.number > tip.number) ahead.push({ peer, block })
      else settled.add(peer)
    }
    ahead.sort((a, b) => b.block.number - a.block.number)
    for (const { peer, block } of ahead) {
      const verified = await this.verifyTip(peer, block, signal)
      if (verified) return { peer, tip: tipOf(verified) }
      if (verified === false) settled.add(peer)
    }
    return undefined
  }

  private withTimeout<T>(timeoutMs: number, signal: AbortSignal, work: (signal: AbortSignal) => Promise<T>): Promise<T> {
    return withTimeout(this.deps.environment.clock, timeoutMs, work, { signal })
  }

  private async queryTip(peer: string, signal: AbortSignal): Promise<TipResponse[]> {
    const { environment, channel } = this.deps
    try {
      const response = await environment.transport.request(
        { to: peer, service: SERVICE, channel, maxResponseBytes: tipBytes(this.deps.chain.config) },
        EMPTY,
        signal,
      )
      return [response.length === 0 ? { peer } : { peer, block: Block.decode(response, requestDecodeLimits) }]
    } catch {
      // The peer is down or has not joined the channel.
      return []
    }
  }

  private async fetchBlock(peer: string, number: number, signal: AbortSignal): Promise<Block | undefined> {
    const { environment, channel } = this.deps
    try {
      for await (const block of fetchBlocks(environment.transport, peer, { channel, from: number, to: number }, signal))
        return block
    } catch {
      // A failure is treated as if the peer did not have the block.
    }
    return undefined
  }

  /**
   * Verifies the block that a peer reports, so that a single peer cannot stall ordering. The orderers' signatures cover
   * only the header, which does not name the channel, so the transactions are fetched and checked too.
   *
   * @returns the verified block, false if it is not genuine, or undefined if the peer does not deliver it
   */
  private async verifyTip(peer: string, block: Block, signal: AbortSignal): Promise<Block | false | undefined> {
    const { chain, provider, environment, channel } = this.deps
    const { logger } = environment
    const fields = { peer, channel, block: block.number }
    try {
      const verified = await checkBlockSignatures(block, chain.config, provider)
      const fetched = await this.withTimeout(PEER_BLOCK_TIMEOUT_MS, signal, (bounded) =>
        this.fetchBlock(peer, block.number, bounded),
      )
      if (fetched !== undefined && Buffer.compare(fetched.hash(), block.hash()) === 0) {
        checkData(fetched, channel)
        return verified
      }
      if (!signal.aborted) logger.warn(fields, 'peer did not deliver the newest block that it reported')
      return undefined
    } catch (error) {
      if (!(error instanceof BlockRefused || error instanceof DecodeError)) throw error
      logger.warn({ err: error, ...fields }, 'peer reported a newest block that the orderers of this channel did not create')
    }
    return false
  }
}
