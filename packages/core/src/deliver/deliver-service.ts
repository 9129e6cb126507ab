import type { Identity, IdentityProvider } from '@heddle/api'
import { HeddleError } from '@heddle/api'
import { Block, EnvelopeView } from '@heddle/api/ledger'
import { DecodeError, HeaderType, SeekBehavior, SeekContentType, SeekInfo, type SeekPosition } from '@heddle/api/model'
import { OrderError } from '@heddle/api/ordering-service'
import type { RemoteNode } from '@heddle/api/transport'
import { nodeTenant } from '@heddle/api/transport'
import type { Clock } from '@heddle/api/utilities'
import { messageOf } from '@heddle/api/utilities'
import { isConfigBlock } from '../channel/block/block-acceptance.ts'
import type { ChannelConfig } from '../channel/config/channel-config.ts'
import { memberOf, preverifyCaller } from '../order/member-of.ts'
import type { ChainTail } from './chain-tail.ts'
import { IdleStreamMonitor } from './idle-stream-monitor.ts'

/** The chain of an orderer or a peer, as the deliver service reads it. */
interface ReadableChain {
  readonly config: ChannelConfig
  readonly tail: ChainTail
}

export interface DeliverServiceDeps {
  readonly channel: string
  readonly chain: ReadableChain
  readonly provider: IdentityProvider
  readonly clock: Clock
  /** Throws if a member may not read. Default: check the channel's Readers policy, as an orderer does. */
  readonly authorize?: (config: ChannelConfig, identity: Identity, isHeadersOnly: boolean) => void
  /**
   * Returns why the chain is not growing on this node. If the reason persists, streams that wait for the next block
   * fail. Default: they keep waiting.
   */
  readonly notReadyReason?: () => string | undefined
  /** Returns whether this node may have lost blocks. Other orderers then do not take the end of its chain as evidence. Default: no. */
  readonly isRecovering?: () => boolean
  /** Runs once a reader is admitted. It may hold up the stream, or fail it. */
  readonly beforeFirstBlock?: () => Promise<void>
  /** Called when a reader waits for a block beyond the next one, and so implies that it has those before it. */
  readonly onReaderAhead?: (reader: Identity, node: string | undefined, from: number) => void
}

/**
 * Streams blocks to remote readers for as long as they are channel members and satisfy the Readers policy. The rules
 * follow Fabric's common/deliver.
 */
export class DeliverService {
  private readonly deps: DeliverServiceDeps

  constructor(deps: DeliverServiceDeps) {
    this.deps = deps
  }

  /** Serves a node that the transport has authenticated. The request is an unsigned SeekInfo. */
  async *forNode(from: RemoteNode, seekInfo: Uint8Array, signal: AbortSignal): AsyncGenerator<Block, void, undefined> {
    yield* this.seek(
      decoding(() => SeekInfo.decode(seekInfo)),
      from.identity,
      signal,
      // Only the names of clients have a slash.
      from.name.includes('/') ? undefined : from.name,
    )
  }

  /**
   * Serves a client's signed DELIVER_SEEK_INFO envelope. `onAuthenticated` receives the client's identity once the
   * signature is verified.
   */
  async *forClient(
    envelope: Uint8Array,
    signal: AbortSignal,
    onAuthenticated?: (reader: Identity) => void,
  ): AsyncGenerator<Block, void, undefined> {
    const view = new EnvelopeView(envelope)
    const seekInfo = decoding(() => {
      if (view.type !== HeaderType.DELIVER_SEEK_INFO || view.channelId !== this.deps.channel) {
        throw new OrderError('ORDER_WRONG_CHANNEL', `the envelope is not a seek request for channel ${this.deps.channel}`)
      }
      return SeekInfo.decode(view.data)
    })
    await preverifyCaller(this.deps.chain.config, view.creator, 'reader')
    const reader = this.reader(this.deps.chain.config, view.creator)
    const results = await this.deps.provider.verifyAll([{ key: reader.publicKey, data: view.payload, signature: view.signature }])
    if (results[0] !== true) throw new OrderError('ORDER_FORBIDDEN', 'the envelope signature is invalid')
    onAuthenticated?.(reader)
    yield* this.seek(seekInfo, view.creator, signal)
  }

  /** @param node the reader's name, if it is a peer or orderer */
  private async *seek(
    seekInfo: SeekInfo,
    reader: Uint8Array,
    signal: AbortSignal,
    node?: string,
  ): AsyncGenerator<Block, void, undefined> {
    const { chain } = this.deps
    let config = chain.config
    const isHeadersOnly = seekInfo.contentType === SeekContentType.HEADER_WITH_SIG
    const failIfNotReady = seekInfo.behavior === SeekBehavior.FAIL_IF_NOT_READY
    const isProbe = isHeadersOnly && failIfNotReady && node !== undefined
    const identity = this.reader(config, reader, isHeadersOnly, isProbe)
    const tenant = node === undefined ? identity : nodeTenant(identity.mspId, node)
    let { expiresAt } = identity
    const from = this.position(seekInfo.start)
    const to = this.position(seekInfo.stop)
    if (to < from) throw new OrderError('ORDER_MALFORMED_ENVELOPE', `the seek request stops before it starts: ${from} to ${to}`)
    if (failIfNotReady && from >= chain.tail.height) throw this.notFound(from)
    if (from > chain.tail.height) this.deps.onReaderAhead?.(identity, node, from)
    const { clock, notReadyReason, beforeFirstBlock } = this.deps
    if (beforeFirstBlock !== undefined) await beforeFirstBlock()
    const idleMonitor =
      notReadyReason && new IdleStreamMonitor({ clock, notReadyReason, height: () => chain.tail.height }, from, signal)
    try {
      for await (const block of chain.tail.follow(
        from,
        failIfNotReady ? Math.min(to, chain.tail.height - 1) : to,
        idleMonitor?.signal ?? signal,
        tenant,
        node === undefined,
      )) {
        if (chain.config !== config || expiresAt <= clock.now()) {
          config = chain.config
          expiresAt = this.reader(config, reader, isHeadersOnly, isProbe).expiresAt
        }
        idleMonitor?.delivered(block.number)
        yield isHeadersOnly ? block.once(headerWithSignatures) : block
      }
    } finally {
      idleMonitor?.stop()
    }
    if (idleMonitor?.reason !== undefined)
      throw new OrderError('ORDER_UNAVAILABLE', `this orderer is not receiving new blocks: ${idleMonitor.reason}`, {
        channel: this.deps.channel,
      })
    if (failIfNotReady && to >= chain.tail.height) throw this.notFound(to)
  }

  /**
   * @param isProbe whether a node asks for existing headers, to compare chains. It must be able to prove a fork during maintenance too.
   * @throws OrderError if the identity may not read
   */
  private reader(config: ChannelConfig, serialized: Uint8Array, isHeadersOnly = false, isProbe = false): Identity {
    const identity = memberOf(config, serialized, 'reader', this.deps.clock.now())
    if (this.deps.authorize === undefined) checkReader(config, identity, isProbe)
    try {
      this.deps.authorize?.(config, identity, isHeadersOnly)
    } catch (cause) {
      if (!(cause instanceof HeddleError)) throw cause
      throw new OrderError('ORDER_FORBIDDEN', messageOf(cause), { reason: cause.code }, { cause })
    }
    return identity
  }

  private position(position: SeekPosition | undefined): number {
    const { height } = this.deps.chain.tail
    if (position?.oldest !== undefined) return 0
    if (position?.newest !== undefined) return height - 1
    if (position?.nextCommit !== undefined) return height
    if (position?.specified !== undefined) return Math.min(Number(position.specified.number), Number.MAX_SAFE_INTEGER)
    throw new OrderError('ORDER_MALFORMED_ENVELOPE', 'a seek request needs a start and a stop position')
  }

  private notFound(number: number): OrderError {
    const { notReadyReason, chain } = this.deps
    const { height } = chain.tail
    return new OrderError('ORDER_BLOCK_NOT_FOUND', `block ${number} does not exist yet; the chain height is ${height}`, {
      number,
      height,
      ...(notReadyReason !== undefined && notReadyReason() === undefined && { isReady: true }),
      ...(this.deps.isRecovering?.() === true && { isRecovering: true }),
    })
  }
}

/** @throws OrderError ORDER_FORBIDDEN if an orderer would not send blocks to a member */
export function checkReader(config: ChannelConfig, identity: Identity, isProbe = false): void {
  const policy = config.ordering.maintenance && !isProbe ? '/Channel/Orderer/Readers' : '/Channel/Readers'
  if (config.policies.policy(policy)?.evaluate([identity]) === true) return
  const { mspId } = identity
  throw new OrderError('ORDER_FORBIDDEN', `the reader (${mspId}) does not satisfy ${policy}`, { mspId, policy })
}

/** Returns a block without its transactions. A config block stays complete, since the reader needs it to verify later headers. */
function headerWithSignatures(block: Block): Block {
  return isConfigBlock(block) ? block : Block.of(block.header, [], block.metadata)
}

function decoding<T>(decode: () => T): T {
  try {
    return decode()
  } catch (cause) {
    if (!(cause instanceof DecodeError)) throw cause
    throw new OrderError('ORDER_MALFORMED_ENVELOPE', `the request cannot be decoded: ${messageOf(cause)}`, {}, { cause })
  }
}
