import { randomInt } from 'node:crypto'
import { addAbortListener } from 'node:events'
import type { Long } from '@heddle/api/model'
import { CollectionConfigPackage, GossipTag, type Input } from '@heddle/api/model'
import { TransportError } from '@heddle/api/transport'
import { type BridgeHost, type ForeignNode, requestScheduler, type WriteSetDigest } from '@heddle/sdk/host'
import { type DuplexCall } from '../../grpc/client-connection.ts'
import { MAX_QUEUED_BYTES, MAX_QUEUED_SETS, REQUEST_TIMEOUT_MS } from '../limits.ts'
import { Message, Sealed } from './messages.ts'
import { type GossipPeer } from './peer-table.ts'

/** An authenticated gossip stream to another peer. Private data travels on it unsigned, as in Fabric. */
export class Link {
  /** The monotonic time of the last message. */
  heardAt = performance.now()
  /** Whether the peer has passed on a statement of one whose identity is unknown. */
  knowsMore = true
  /** Whether a list of members that the peer has not asked for waits for its turn. */
  isAnnouncing = false
  /** The identity by which the peer knows this one. After a renewal, the link must be replaced. */
  readonly ownIdentity: Uint8Array
  private congestion: Promise<void> | undefined
  private readonly closed = new AbortController()
  private readonly awaited = new Map<Long, (answer: Message) => void>()
  /** The pushes and pulls that wait for their answers. */
  private readonly queue: Message[] = []
  private queuedBytes = 0
  private serving: Promise<void> | undefined

  /** @param dialed the address, if this side has opened the stream */
  constructor(
    private readonly host: BridgeHost,
    private readonly call: DuplexCall,
    readonly peer: GossipPeer,
    readonly dialed: string | undefined,
  ) {
    this.ownIdentity = host.signer.identity
  }

  /** Sends a message or a signed envelope, unless the peer is not reading. Such messages are repeated anyway. */
  tell(message: Input<Message> | Uint8Array): void {
    if (this.congestion === undefined) this.send(message)
  }

  /**
   * Like `tell`, for a list of what other peers have signed. A request of a few bytes can ask for megabytes of it, so the list is encoded
   * in the peer's turn and at its expense, and not at all while the peer is not reading.
   */
  async tellList(statements: readonly Uint8Array[], message: Input<Message>): Promise<void> {
    if (this.congestion !== undefined) return
    await this.turn(statements.reduce((sum, { length }) => sum + length, 0))
    this.tell(message)
  }

  async push(channel: string, ...[set, config, signal]: Parameters<ForeignNode['push']>): Promise<void> {
    const collections = CollectionConfigPackage.encode({ config: [{ staticCollectionConfig: config }] })
    const { ack } = await this.ask({ channel, push: { set: { ...set, collections } } }, signal)
    if (ack?.error !== '')
      throw new TransportError('TRANSPORT_HANDLER_FAILED', `it did not store the write set: ${ack?.error.slice(0, 200)}`)
  }

  async pull(channel: string, ...[digests, signal]: Parameters<ForeignNode['pull']>): Promise<Uint8Array[][]> {
    const { pulled } = await this.ask({ channel, pull: { digests } }, signal)
    const keyOf = (each?: WriteSetDigest) =>
      `${each?.blockNumber} ${each?.txNumber} ${each?.txId} ${each?.namespace} ${each?.collection}`.slice(0, 1_024)
    const found = new Map(pulled?.elements.map(({ digest, sets }) => [keyOf(digest), sets]))
    return digests.map((digest) => found.get(keyOf(digest)) ?? [])
  }

  /** Handles a message about private data. Resolves when there is room for the next. */
  async receive(message: Message, size: number): Promise<void> {
    if (message.ack ?? message.pulled) this.awaited.get(message.nonce)?.(message)
    if ((message.push?.set ?? message.pull) === undefined) return
    this.queue.push(message)
    this.queuedBytes += size
    this.serving ??= this.serve()
    if (this.queue.length >= MAX_QUEUED_SETS || this.queuedBytes >= MAX_QUEUED_BYTES) await this.serving
  }

  /**
   * Resolves in the peer's turn, so that its messages get no more of the event loop than its organization's clients do. It resolves with
   * false as soon as the link closes, so that the caller drops a message that no budget counts any more.
   */
  async turn(size: number): Promise<boolean> {
    const { promise, resolve } = Promise.withResolvers<void>()
    const turn = requestScheduler.run({ mspId: this.peer.mspId, id: this.peer.id }, size, resolve)
    using _ = addAbortListener(this.closed.signal, () => resolve())
    await promise
    requestScheduler.cancel(turn)
    return !this.closed.signal.aborted
  }

  close(): void {
    this.closed.abort()
    this.call.end()
  }

  /** The pushes that have arrived together share one write to the disk. The host counts and logs what it refuses. */
  private async serve(): Promise<void> {
    const { host, peer, queue } = this
    const from = { name: `${peer.mspId}/${peer.id.slice(0, 16)}`, identity: peer.identity }
    do {
      await this.congestion
      this.queuedBytes = 0
      for (const [channel, messages] of Map.groupBy(queue.splice(0), (each) => each.channel)) {
        const isServed = host.channels().get(channel)?.settings.follow === false
        const pushes = messages.flatMap(({ nonce, push }) =>
          push?.set ? { ...push.set, nonce, height: Number(push.set.height) } : [],
        )
        const stored = isServed && pushes.length > 0 ? await host.store(channel, from, pushes).catch(() => []) : []
        for (const [i, { nonce }] of pushes.entries())
          this.send({ nonce, ack: { error: stored[i] ? '' : 'the write set was refused' } })
        for (const { nonce, pull } of messages) {
          if (pull === undefined || this.closed.signal.aborted) continue
          await Promise.all([this.congestion, this.turn(0)])
          const sets = isServed ? await host.supply(channel, from, pull.digests.slice(0, MAX_QUEUED_SETS)).catch(() => []) : []
          // Fabric would wait five seconds for a digest without an element.
          const elements = pull.digests.map((digest, i) => ({ digest, sets: sets[i] ? [sets[i]] : [] }))
          this.send({ nonce, channel, tag: GossipTag.CHAN_ONLY, pulled: { elements } })
        }
      }
    } while (queue.length > 0)
    this.serving = undefined
  }

  private async ask(message: Input<Message>, signal: AbortSignal | undefined): Promise<Message> {
    const nonce = randomInt(1, 2 ** 48)
    const { promise, resolve, reject } = Promise.withResolvers<Message>()
    const ended = AbortSignal.any([this.closed.signal, signal ?? AbortSignal.timeout(REQUEST_TIMEOUT_MS)])
    using _ = addAbortListener(ended, () => reject(new TransportError('TRANSPORT_UNREACHABLE', 'the peer did not answer')))
    this.awaited.set(nonce, resolve)
    try {
      await Promise.race([this.congestion, promise])
      this.send({ ...message, nonce, tag: GossipTag.CHAN_ONLY })
      return await promise
    } finally {
      this.awaited.delete(nonce)
    }
  }

  private send(message: Input<Message> | Uint8Array): void {
    if (
      this.closed.signal.aborted ||
      this.call.send(message instanceof Uint8Array ? message : Sealed.encode({ payload: Message.encode(message) }))
    )
      return
    this.congestion ??= this.call.drained().then(() => {
      this.congestion = undefined
    })
  }
}
