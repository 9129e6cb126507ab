// A position is a place in the ledger, as text that an application stores. It is all that a stream needs to resume.

import { equalBytes, fromHex, toHex } from '@heddle/api/internal/model/bytes'
import { decoded } from '@heddle/api/internal/model/protobuf/errors'
import type { Block } from '@heddle/api/ledger'
import type { EventPosition } from './connection.ts'
import { EventsError, GatewayError } from './errors.ts'

/** A parsed position. */
export interface Position extends EventPosition {
  /** If only some of the events or writes of the transaction `afterTransactionId` lie before the position, their number. */
  readonly handled?: number | undefined
  /** The kind of stream that has counted them, and its chaincode. */
  readonly stream?: string | undefined
  /** The hash of the channel's first block, in hexadecimal, if the listener could read it. */
  readonly ledger?: string | undefined
}

/** `BLOCK:TRANSACTION:HANDLED@STREAM:LEDGER:PREVIOUS_HASH`. Each part but the first may be empty, and empty parts at the end are left out. */
const FORMAT = /^(\d{1,16})(?::([^:]*)(?::(?:(\d{1,9})@([^:]+))?(?::([0-9a-f]{64})?(?::([0-9a-f]{64}))?)?)?)?$/

export function formatPosition({ startBlock, afterTransactionId, handled, stream, ledger, previousHash }: Position): string {
  const hash = previousHash && toHex(previousHash)
  const parts = [startBlock, afterTransactionId, handled && `${handled}@${stream}`, ledger, hash]
  // Unlike `join`, concatenation copies nothing until the text is read, and most positions never are.
  return parts.reduceRight<string>((rest, part = '') => (rest === '' ? `${part}` : `${part}:${rest}`), '')
}

/** @throws GatewayError GATEWAY_BAD_ARGUMENT */
export function parsePosition(text: unknown): Position {
  const [, block, transactionId, handled, stream, ledger, hash] = (typeof text === 'string' && FORMAT.exec(text)) || []
  const startBlock = Number(block)
  if (!Number.isSafeInteger(startBlock) || (handled && !transactionId) || (hash && startBlock === 0))
    throw new GatewayError('GATEWAY_BAD_ARGUMENT', `${String(text).slice(0, 80)} is not a position that a stream has given`)
  return {
    startBlock,
    afterTransactionId: transactionId || undefined,
    handled: handled ? Number(handled) : undefined,
    stream,
    ledger,
    previousHash: hash === undefined ? undefined : fromHex(hash),
  }
}

export function positionAfter(block: Block): Position {
  return { startBlock: block.number + 1, previousHash: block.hash() }
}

/**
 * Checks that a position is from a ledger, and returns the hash of that ledger's first block. That block is the same in a ledger that was
 * restored, and a pruned peer lacks it, so the last transaction or block that the listener has seen must also be there.
 *
 * @param read waits for a block. It resolves with undefined if the block cannot be had, which skips that check.
 * @throws EventsError EVENTS_WRONG_LEDGER
 */
export async function checkPosition(
  channel: string,
  position: Position,
  read: (number: number) => Promise<Block | undefined>,
): Promise<string | undefined> {
  const { startBlock, afterTransactionId, previousHash } = position
  const wrong = (why: string) => wrongLedger(channel, position, why)
  const first = await read(0)
  const ledger = first && toHex(first.hash())
  if (ledger !== undefined && ledger !== (position.ledger ?? ledger))
    throw wrong(`the position is from ledger ${position.ledger}, and this is ledger ${ledger}`)
  const block = afterTransactionId === undefined ? undefined : await read(startBlock!)
  if (block?.data.every((_, i) => decoded(() => block.envelope(i).txId) !== afterTransactionId))
    throw wrong(`that block does not have transaction ${afterTransactionId}, so the position is from another ledger`)
  const previous = previousHash === undefined ? undefined : await read(startBlock! - 1)
  if (previous !== undefined && !equalBytes(previous.hash(), previousHash!))
    throw wrong('the block before it has changed, so the ledger was restored or replaced')
  return ledger
}

export function wrongLedger(channel: string, { startBlock }: Position, why: string): EventsError {
  const message = `cannot resume the events of ${channel} at block ${startBlock}: ${why}; connect to the right network, or start again without the position`
  return new EventsError('EVENTS_WRONG_LEDGER', message, { channel, startBlock })
}
