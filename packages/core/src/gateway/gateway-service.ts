import { PrunedError } from '@heddle/api/block-store'
import type { ChaincodeResponse } from '@heddle/api/chaincode-runtime'
import type { Cancellation } from '@heddle/api/internal/concurrency/cancellation'
import { Deadlines } from '@heddle/api/internal/concurrency/deadlines'
import { MAX_ID_LENGTH } from '@heddle/api/internal/model/transaction-id'
import { coreToken } from '@heddle/api/internal/ports/tokens'
import type { Block } from '@heddle/api/ledger'
import { TxValidationCode } from '@heddle/api/ledger'
import { BlockMetadataIndex, decoded } from '@heddle/api/model'
import { OrderError } from '@heddle/api/ordering-service'
import { messageOf, realClock } from '@heddle/api/utilities'
import type {
  BlockWithWriteSets,
  ChaincodeEvent,
  CommitOutcome,
  EventsCall,
  GatewayConnection,
  PreparedTransaction,
  ProposalCall,
  StatusCall,
  SubmitCall,
} from '@heddle/client/internal/gateway/connection'
import { CommitStatusError, EndorseError, EvaluateError, EventsError, GatewayError } from '@heddle/client/internal/gateway/errors'
import { DEFAULT_TIMEOUTS } from '@heddle/client/internal/gateway/options'
import { checkAccess, validMember } from '../endorse/access-control.ts'
import { during } from '../extension-points/step-recorder.ts'
import { inject, injectable } from '../injection.ts'
import type { ChannelDirectory } from '../node/directory.ts'
import type { PeerChannel } from '../node/peer/peer-channel.ts'
import { eventAt } from './block-events.ts'
import { QUEUED } from './broadcast/broadcast-endpoint.ts'
import { checkSeen } from './check-position.ts'
import {
  assertOrdered,
  awaitQueued,
  committedBefore,
  outcomeAt,
  queuedError,
  unlessSubmitted,
  withWinner,
} from './commit-outcome.ts'
import { EndorsementCoordinator } from './endorsement-coordinator.ts'
import { laggingLast, untilOvertaken } from './lagging-peers.ts'
import { OVERTAKE_CHECK_INTERVAL_MS } from './limits.ts'
import { TransactionSubmitter } from './transaction-submitter.ts'

/** The peers in this process that can serve a client. */
export interface GatewayPeers {
  /** The organization whose peers are preferred. */
  readonly mspId: string
  readonly channels: readonly string[]
  /** Returns the channel on each running peer, with those of the client's organization first. */
  peers(channel: string): readonly PeerChannel[]
  /** Returns the running peers on which the channel has halted. */
  halted(channel: string): readonly PeerChannel[]
}

/** The ACL resources that a client can read through the gateway. */
type Readable = 'event/Block' | 'gateway/ChaincodeEvents' | 'gateway/CommitStatus'

interface ServedChannel {
  readonly coordinator: EndorsementCoordinator
  readonly submitter: TransactionSubmitter
}

export const GatewayServiceToken = coreToken<GatewayConnection>('GatewayService')
export const GatewayPeersToken = coreToken<GatewayPeers>('GatewayPeers')
export const ChannelDirectoryToken = coreToken<ChannelDirectory>('ChannelDirectory')

/** The transport-independent gateway service, equivalent to a Fabric peer's gateway.Gateway. */
@injectable()
export class GatewayService implements GatewayConnection {
  private readonly served = new Map<string, ServedChannel>()
  private overtakeDeadlines: Deadlines | undefined

  constructor(
    @inject(GatewayPeersToken) private readonly nodes: GatewayPeers,
    @inject(ChannelDirectoryToken) private readonly directory: ChannelDirectory,
  ) {}

  get channels(): readonly string[] {
    return this.nodes.channels
  }

  async evaluate(call: ProposalCall, signal: AbortSignal | undefined): Promise<ChaincodeResponse> {
    this.checkChannel(call.channel)
    const peer = this.peer(call.channel)
    if (peer === undefined)
      throw new EvaluateError('EVALUATE_UNAVAILABLE', ...this.noPeerError(call.channel, { transactionId: call.transactionId }))
    const step = peer.steps.begin('gateway evaluate', call)
    return during(step, this.service(call.channel).coordinator.evaluate(peer, call, signal, step))
  }

  async endorse(call: ProposalCall, signal: AbortSignal | undefined): Promise<PreparedTransaction> {
    this.checkChannel(call.channel)
    for (;;) {
      const peer = this.peer(call.channel)
      if (peer === undefined)
        throw new EndorseError('ENDORSE_UNAVAILABLE', ...this.noPeerError(call.channel, { transactionId: call.transactionId }))
      const { readOnlyReason } = peer.interop
      if (readOnlyReason !== undefined)
        throw new EndorseError('ENDORSE_REFUSED', readOnlyReason, {
          transactionId: call.transactionId,
          stage: 'first',
          details: [{ node: peer.node, mspId: peer.mspId, message: readOnlyReason }],
        })
      const clock = realClock(peer.environment.clock)
      const startedAt = clock.monotonic()
      const step = peer.steps.begin('gateway endorse', call)
      try {
        return await during(step, this.service(call.channel).coordinator.endorse(peer, call, signal, step))
      } catch (error) {
        // If the peer stopped while its state was being read or the proposal was held, fail over to the next one.
        if (error instanceof EndorseError || peer.running) throw unlessSubmitted(peer, call, error)
        call = { ...call, timeout: (call.timeout ?? DEFAULT_TIMEOUTS.endorse) - (clock.monotonic() - startedAt) }
      }
    }
  }

  async submit(call: SubmitCall, signal: AbortSignal | undefined): Promise<void> {
    const { channel, transactionId } = call
    const { submitter } = this.service(channel)
    checkId(transactionId)
    const peer = this.peer(channel)
    if (peer === undefined) {
      const answer = await submitter.submit(call, signal, async () => false)
      if (answer?.blockNumber === QUEUED.blockNumber && call.acceptsQueued !== true) throw queuedError(transactionId)
      return
    }
    peer.committer.notifier.expect(transactionId)
    const abandon = peer.conflicts.submitted(transactionId, call.payload)
    const step = peer.steps.begin('gateway submit', call)
    try {
      const isCommitted = () => committedBefore(peer, transactionId)
      const ordered = await submitter.submit(call, signal, isCommitted, peer.config.sequence, peer.committed, step)
      if (ordered?.blockNumber === QUEUED.blockNumber)
        return call.acceptsQueued === true ? undefined : await awaitQueued(peer, call, signal)
      if (ordered !== undefined) peer.host.ordered = Math.max(peer.host.ordered, ordered.blockNumber + 1)
      // This check is rarely needed: the block is usually not committed yet, or was just committed.
      if (
        ordered !== undefined &&
        ordered.blockNumber < peer.committed &&
        peer.committer.notifier.outcome(transactionId)?.settled !== true
      )
        await assertOrdered(peer, call, ordered.blockNumber)
    } catch (error) {
      step.end(error)
      abandon?.()
      // The envelope was rejected, so no future block may report it. The transaction may nevertheless be in the ledger
      // already.
      await committedBefore(peer, transactionId)
      throw error
    } finally {
      step.end()
    }
  }

  /** @param cancellation ends the wait when the caller is no longer interested */
  async commitStatus(
    { channel, transactionId, identity, problems }: StatusCall,
    cancellation: Cancellation | undefined,
  ): Promise<CommitOutcome> {
    this.checkChannel(channel)
    checkId(transactionId)
    let cause: unknown
    const peers = this.peers(channel)
    for (const peer of peers) {
      // A peer that stopped during the wait on another one no longer sends notifications.
      if (!peer.running) continue
      this.admit('gateway/CommitStatus', peer, identity, (message, reason) => {
        const data = { transactionId }
        return new CommitStatusError('COMMIT_STATUS_REFUSED', message, data, { cause: reason })
      })
      problems?.push(`${peer.node} was waiting for its block`)
      try {
        const outcome = await untilOvertaken(
          peer,
          peers,
          () => this.overtakeChecks(peer),
          cancellation,
          (given) => outcomeAt(peer, transactionId, given),
        )
        if (outcome.conflict === undefined) return { code: outcome.code, blockNumber: outcome.blockNumber }
        return {
          code: outcome.code,
          blockNumber: outcome.blockNumber,
          conflict: await withWinner(peer, outcome, outcome.conflict),
        }
      } catch (error) {
        cause = error
        if (cancellation?.canceled === true) break
      }
    }
    if (cause instanceof PrunedError) throw cause
    throw new CommitStatusError(
      'COMMIT_STATUS_UNAVAILABLE',
      `no peer of channel ${channel} can report the status of transaction ${transactionId}`,
      { transactionId },
      { cause },
    )
  }

  async *chaincodeEvents(
    call: EventsCall & { readonly chaincode: string },
    signal: AbortSignal,
  ): AsyncGenerator<ChaincodeEvent, void, undefined> {
    const { chaincode, afterTransactionId } = call
    // As in Fabric, the block of a known transaction takes precedence.
    const known =
      afterTransactionId === undefined || afterTransactionId.length > MAX_ID_LENGTH
        ? undefined
        : await this.peer(call.channel)?.ledger.transaction(afterTransactionId)
    let awaited = afterTransactionId
    const startBlock = known?.blockNumber ?? call.startBlock
    for await (const block of this.read(
      'gateway/ChaincodeEvents',
      startBlock === undefined ? call : { ...call, startBlock },
      signal,
      (block) => [block],
    )) {
      const flags = block.metadataAt(BlockMetadataIndex.TRANSACTIONS_FILTER)
      const first = awaited === undefined ? 0 : indexAfter(block, flags, awaited)
      if (first === undefined) continue
      awaited = undefined
      for (let i = first; i < block.data.length; i++) {
        const event = eventAt(block, i, chaincode)
        if (event !== undefined) yield event
      }
      call.onProgress?.(block.number + 1, block.hash())
    }
  }

  blocks(call: EventsCall, signal: AbortSignal): AsyncGenerator<Block, void, undefined> {
    return this.read('event/Block', call, signal, (block) => [block])
  }

  blocksWithWriteSets(call: EventsCall, signal: AbortSignal): AsyncGenerator<BlockWithWriteSets, void, undefined> {
    async function* withWriteSets(block: Block, { privateData, config }: PeerChannel): AsyncGenerator<BlockWithWriteSets> {
      for await (const writeSets of privateData.stream(block.number, config.membership.identity(call.identity), signal))
        yield { block, writeSets }
    }
    return this.read('event/Block', call, signal, withWriteSets, this.nodes.mspId)
  }

  /** @param onlyMspId restricts the failover to the peers of one organization */
  private async *read<T>(
    resource: Readable,
    call: EventsCall,
    signal: AbortSignal,
    itemsOf: (block: Block, peer: PeerChannel) => Iterable<T> | AsyncIterable<T>,
    onlyMspId?: string,
  ): AsyncGenerator<T, void, undefined> {
    const { channel, identity } = call
    const refused = (message: string, cause: unknown) => new EventsError('EVENTS_REFUSED', message, { channel }, { cause })
    let next = call.startBlock
    while (!signal.aborted) {
      const peer = this.peer(channel)
      if (peer === undefined)
        throw new EventsError('EVENTS_UNAVAILABLE', ...this.noPeerError(channel, { channel, nextBlock: next }))
      if (peer.mspId !== (onlyMspId ?? peer.mspId))
        throw new EventsError('EVENTS_UNAVAILABLE', `no peer of ${onlyMspId} is running on channel ${channel}`, {
          channel,
          nextBlock: next,
        })
      this.admit(resource, peer, identity, refused)
      // Start at the next block to be ordered, and skip blocks that the peer is still catching up on.
      const isLive = next === undefined
      next ??= peer.catchUpTarget ?? peer.committed
      // The hash makes a position that reveals a restore. A stream that waits for a transaction has no such position yet.
      const hash = call.afterTransactionId === undefined ? peer.hashBefore(next) : undefined
      if (isLive || hash !== undefined) call.onProgress?.(next, hash)
      try {
        if (call.seen !== undefined) await checkSeen(peer, call.seen, signal)
        for await (const block of peer.ledger.blocks(next, signal, peer.config.membership.identity(identity))) {
          // Check again for each block, because a config update can revoke access.
          this.admit(resource, peer, identity, refused)
          yield* itemsOf(block, peer)
          next = block.number + 1
        }
      } catch (error) {
        if (error instanceof OrderError)
          throw new EventsError('EVENTS_UNAVAILABLE', messageOf(error), { channel, nextBlock: next })
        // If the peer halted, fail over to another one.
        if (peer.running) throw error
      }
    }
  }

  /**
   * Returns the error message and data for a channel that no peer can serve. The reason for a halt is only in the
   * peer's log and status.
   */
  private noPeerError(channel: string, data: Readonly<Record<string, unknown>>): [string, Record<string, unknown>] {
    const details = this.nodes
      .halted(channel)
      .map(({ node, mspId }) => ({ node, mspId, code: 'PEER_CHANNEL_HALTED', message: `channel ${channel} halted on this peer` }))
    const names = details.map(({ node }) => node).join(', ')
    const why =
      names === ''
        ? `no peer of channel ${channel} is running`
        : `channel ${channel} halted on ${names}; if that lasts, its operator must act`
    return [why, { ...data, details }]
  }

  private peer(channel: string): PeerChannel | undefined {
    return this.peers(channel)[0]
  }

  /** Returns the peers in order of preference: the client's organization first, and within it those that are up to date. */
  private peers(channel: string): readonly PeerChannel[] {
    const peers = this.nodes.peers(channel)
    const first = peers[0]
    // The common case is one peer per organization in this process.
    if (first === undefined || peers[1]?.mspId !== first.mspId) return peers
    const own = peers.filter(({ mspId }) => mspId === first.mspId)
    // Tolerate a difference of one block, which occurs while it is being committed.
    return [...laggingLast(own, ({ committed }) => committed, 1), ...peers.filter(({ mspId }) => mspId !== first.mspId)]
  }

  private overtakeChecks({ environment }: PeerChannel): Deadlines {
    this.overtakeDeadlines ??= new Deadlines(environment.clock, OVERTAKE_CHECK_INTERVAL_MS)
    return this.overtakeDeadlines
  }

  /** An in-process caller does not prove that it owns the certificate, because it can read the nodes' memory anyway. */
  private admit(
    resource: Readable,
    peer: PeerChannel,
    identity: Uint8Array,
    refused: (message: string, cause: unknown) => Error,
  ): void {
    try {
      checkAccess(resource, peer.config, validMember(identity, peer.config.membership, peer.environment.clock.now()))
    } catch (cause) {
      throw refused(`${peer.channel}: ${messageOf(cause)}`, cause)
    }
  }

  private service(channel: string): ServedChannel {
    let served = this.served.get(channel)
    if (served === undefined) {
      this.checkChannel(channel)
      const { directory, nodes } = this
      const others = () =>
        new Map(nodes.channels.filter((name) => name !== channel).map((name) => [name, directory.endorsers(name)]))
      served = {
        coordinator: new EndorsementCoordinator(
          nodes.mspId,
          () => directory.endorsers(channel),
          () => directory.stoppedPeers(channel),
          others,
        ),
        submitter: new TransactionSubmitter(() => directory.orderers(channel)),
      }
      this.served.set(channel, served)
    }
    return served
  }

  private checkChannel(channel: string): void {
    if (this.served.has(channel)) return
    const { channels } = this.nodes
    if (channels.includes(channel)) return
    throw new GatewayError('GATEWAY_UNKNOWN_CHANNEL', `unknown channel '${channel.slice(0, 100)}'`, { channels })
  }
}

/**
 * Returns the index at which events resume after a transaction, if the block has it. Its ID may appear several times, but is
 * valid at most once, and that occurrence produced the event.
 */
function indexAfter(block: Block, flags: Uint8Array, transactionId: string): number | undefined {
  let first: number | undefined
  for (let i = 0; i < block.data.length; i++) {
    if (first !== undefined && flags[i] !== TxValidationCode.VALID) continue
    if (decoded(() => block.envelope(i).txId) !== transactionId) continue
    if (flags[i] === TxValidationCode.VALID) return i + 1
    first = i
  }
  return first === undefined ? undefined : first + 1
}

function checkId(transactionId: string): void {
  if (transactionId.length <= MAX_ID_LENGTH) return
  throw new GatewayError('GATEWAY_BAD_ARGUMENT', `a transaction ID of ${transactionId.length} characters is too long`)
}
