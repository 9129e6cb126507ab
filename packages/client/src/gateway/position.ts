// A position is a place in the ledger, as text that an application stores. It is all that a stream needs to resume.

import { fromHex, toHex } from '@heddle/api/internal/model/bytes'
import type { Block } from '@heddle/api/ledger'
import type { EventPosition } from './connection.ts'
import { GatewayError } from './errors.ts'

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
  return [startBlock, afterTransactionId, handled && `${handled}@${stream}`, ledger, hash].join(':').replace(/:+$/, '')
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
