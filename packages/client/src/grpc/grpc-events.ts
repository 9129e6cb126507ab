import { randomBytes } from 'node:crypto'
import { signedEnvelope } from '@heddle/api/internal/channel/signed-envelope'
import { Block } from '@heddle/api/internal/model/block'
import { Status as FabricStatus, HeaderType } from '@heddle/api/internal/model/messages/common'
import {
  ChaincodeEventsRequest,
  ChaincodeEventsResponse,
  SignedChaincodeEventsRequest,
} from '@heddle/api/internal/model/messages/gateway'
import { SeekContentType, SeekInfo } from '@heddle/api/internal/model/messages/orderer'
import { TxPvtReadWriteSet } from '@heddle/api/internal/model/messages/rwset'
import { bytes, embed, enumeration, repeated, uint64 } from '@heddle/api/internal/model/protobuf/field'
import { message } from '@heddle/api/internal/model/protobuf/message'
import type { BlockWithWriteSets, ChaincodeEvent, EventsCall } from '../gateway/connection.ts'
import { EventsError } from '../gateway/errors.ts'
import { withSeen } from '../protocol/seen.ts'
import { EventsProgress } from '../protocol/session.ts'
import type { Attempt } from './failover.ts'
import { SLOW_PEER_MS } from './limits.ts'
import type { PeerLink } from './peer-link.ts'
import { isNotFound } from './step-errors.ts'

const PrivateDataEntry = message('protos.BlockAndPrivateData.Entry', { txNumber: uint64(1), sets: embed(2, TxPvtReadWriteSet) })
const PrivateBlock = message('protos.BlockAndPrivateData', { block: bytes(1), entries: repeated(embed(2, PrivateDataEntry)) })
/** It leaves the block as bytes, which `Block` decodes lazily. */
const Delivered = message('protos.DeliverResponse', { status: enumeration(1), block: bytes(2), private: embed(4, PrivateBlock) })

const HASH_BYTES = 32

type DeliverMethod = 'Deliver' | 'DeliverWithPrivateData'

/** Streams the events of a chaincode from one peer's gateway.Gateway. */
export async function* chaincodeEventsAt(
  link: PeerLink,
  call: EventsCall & { readonly chaincode: string },
  signal: AbortSignal,
): AsyncGenerator<ChaincodeEvent, void, undefined> {
  const { channel: channelId, chaincode: chaincodeId, identity, afterTransactionId = '', sign } = call
  const startPosition = startOf(call)
  const request = ChaincodeEventsRequest.encode({ channelId, chaincodeId, identity, startPosition, afterTransactionId })
  const signed = SignedChaincodeEventsRequest.encode({ request, signature: await sign!(request) })
  for await (const response of link.channel.stream('/gateway.Gateway/ChaincodeEvents', withSeen(signed, call.seen), signal)) {
    link.heard()
    const { blockNumber, events } = ChaincodeEventsResponse.decode(response)
    // Only Heddle's peers send a response without events.
    if (events.length === 0) {
      const { previousHash } = EventsProgress.decode(response)
      call.onProgress?.(Number(blockNumber), previousHash.length === HASH_BYTES ? previousHash : undefined)
    }
    for (const { txId: transactionId, chaincodeId: chaincodeName, eventName, payload } of events)
      yield { blockNumber: Number(blockNumber), transactionId, chaincodeName, eventName, payload }
  }
}

/** Streams blocks from one peer's protos.Deliver. */
export async function* blocksAt(
  link: PeerLink,
  method: DeliverMethod,
  call: EventsCall,
  signal: AbortSignal,
): AsyncGenerator<BlockWithWriteSets, void, undefined> {
  const { channel } = call
  const seek = SeekInfo.encode({ start: startOf(call), stop: { specified: { number: Number.MAX_SAFE_INTEGER } } })
  let next = call.startBlock
  for (let isFirstAttempt = true; ; isFirstAttempt = false)
    try {
      for await (const item of deliver(link, method, call, seek, signal)) {
        next = item.block.number + 1
        yield item
      }
      return
    } catch (cause) {
      if (next === undefined || !isNotFound(cause)) throw cause
      // Fabric gives this status for an unknown channel, for a block that it has pruned, and for one that is beyond its next block.
      const newest = await newestBlockAt(link, call, signal)
      if (newest !== undefined && newest.number + 1 < next)
        throw new Error(`block ${next} of channel ${channel} is beyond its newest block, ${newest.number}`)
      // The peer may have caught up just now.
      if (isFirstAttempt && next === call.startBlock) continue
      const message = `the peer has pruned block ${next} of channel ${channel}; start at a later block, or ask a peer that has all blocks`
      throw new EventsError('EVENTS_REFUSED', message, { channel, status: FabricStatus.NOT_FOUND }, { cause })
    }
}

/** Reads the block `startBlock` or else the newest at one peer. Returns undefined if the peer has the channel, but has pruned that block. */
export async function blockAt(attempt: Attempt, call: EventsCall): Promise<Block | undefined> {
  const { link, cancellation, timeLeft, onSlow, onBehind } = attempt
  const problem = `it has not sent ${call.startBlock === undefined ? 'its newest block' : `block ${call.startBlock}`}`
  using _slow = setTimeout(() => (call.startBlock === undefined ? onSlow : onBehind)(problem), 2 * SLOW_PEER_MS)
  using _late = setTimeout(() => cancellation.cancel(new Error(problem + link.channel.route)), timeLeft())
  const ended = AbortSignal.any([cancellation.signal, link.abandoned.signal])
  try {
    if (call.startBlock === undefined) return await newestBlockAt(link, call, ended)
    for await (const { block } of blocksAt(link, 'Deliver', call, ended)) return block
  } catch (error) {
    if (ended.aborted) throw ended.reason
    if (call.startBlock === undefined || !isNotFound(error)) throw error
    await newestBlockAt(link, call, ended)
  }
  return undefined
}

/** Returns the newest block of one peer. A peer that can leaves out the transactions. */
async function newestBlockAt(link: PeerLink, call: EventsCall, signal: AbortSignal): Promise<Block | undefined> {
  const seek = SeekInfo.encode({ start: { newest: {} }, stop: { newest: {} }, contentType: SeekContentType.HEADER_WITH_SIG })
  for await (const { block } of deliver(link, 'Deliver', { ...call, seen: undefined }, seek, signal)) return block
  return undefined
}

async function* deliver(link: PeerLink, method: DeliverMethod, call: EventsCall, seek: Uint8Array, signal: AbortSignal) {
  const { channel, identity, sign } = call
  const seed = { timestamp: Date.now(), nonce: randomBytes(24), tlsCertHash: link.channel.tlsCertHash }
  const request = await signedEnvelope(HeaderType.DELIVER_SEEK_INFO, channel, seek, { identity, sign: sign! }, seed)
  for await (const response of link.channel.stream(`/protos.Deliver/${method}`, withSeen(request, call.seen), signal)) {
    link.heard()
    yield deliveredBlock(response, channel)
  }
}

function startOf({ startBlock }: EventsCall) {
  return startBlock === undefined ? { nextCommit: {} } : { specified: { number: startBlock } }
}

function deliveredBlock(response: Uint8Array, channel: string): BlockWithWriteSets {
  const delivered = Delivered.decode(response)
  const { status, private: { block, entries } = { block: delivered.block, entries: [] } } = delivered
  if (block.length === 0) {
    const code = status >= 400 && status < 500 ? 'EVENTS_REFUSED' : 'EVENTS_UNAVAILABLE'
    const hint = status === 400 ? '; check that the clocks agree, and that no proxy ends a connection with mutual TLS' : ''
    throw new EventsError(code, `the peer ended the blocks of channel ${channel} with status ${status}${hint}`, {
      channel,
      status,
    })
  }
  const writeSets = entries.flatMap(({ txNumber, sets }) =>
    (sets?.nsPvtRwset ?? []).flatMap(({ namespace, collectionPvtRwset }) =>
      collectionPvtRwset.map(({ collectionName: collection, rwset }) => ({
        txNumber: Number(txNumber),
        namespace,
        collection,
        rwset,
      })),
    ),
  )
  // Fabric sends the entries of its map in any order.
  return { block: Block.decode(block), writeSets: writeSets.sort((a, b) => a.txNumber - b.txNumber) }
}
