// What an application asks about a channel's ledger. These are queries of `qscc`, which Fabric's peers answer too.

import { HeddleError } from '@heddle/api/internal/model/errors'
import { BlockchainInfo } from '@heddle/api/internal/model/messages/ledger'
import { Commit, type CommitStatus } from './commit.ts'
import type { GatewayContext } from './context.ts'
import { CommitStatusError, EvaluateError, GatewayError } from './errors.ts'
import { type CallOptions, checkNames, checkSignal, parseCall } from './options.ts'
import { newProposal } from './proposal.ts'

/** The options of a request for the status of a transaction. */
export interface StatusOptions extends Pick<CallOptions, 'signal'> {
  /** Whether to wait for a transaction that the peer has not committed, until the timeout `commitStatus`. Default: false. */
  readonly wait?: boolean
}

/** A channel, as one call reads it. */
export interface ChannelCall {
  readonly context: GatewayContext
  readonly channel: string
  readonly signal: AbortSignal | undefined
}

/** The milliseconds before each further request for a transaction. One peer may commit a block a little later than another. */
export const LAG_PAUSES_MS = [100, 200, 400, 800, 1600]

/** Returns whether a peer has a transaction's ID, but not its block. The phrases are Heddle's and Fabric's. */
function isPruned(error: unknown): boolean {
  return error instanceof HeddleError && /is not on this peer|Ledger bootstrapped from a snapshot/.test(error.message)
}

/** The words are those of Fabric's block store, which Heddle uses too. */
export function isNotCommitted(error: Error): boolean {
  return error.message.includes('no such transaction ID') && !isPruned(error)
}

/** @throws EvaluateError */
export async function chainInfo(call: ChannelCall): Promise<BlockchainInfo> {
  return BlockchainInfo.decode(await query(call, 'GetChainInfo'))
}

/**
 * Returns the answer to a query about a transaction, or undefined if the peer has not committed it.
 *
 * @throws CommitStatusError
 */
export async function lookUp(
  call: ChannelCall,
  name: 'GetTransactionByID' | 'GetBlockByTxID',
  transactionId: string,
): Promise<Uint8Array | 'pruned' | undefined> {
  try {
    return await query(call, name, transactionId)
  } catch (cause) {
    if (!(cause instanceof EvaluateError)) throw cause
    if (isPruned(cause)) return 'pruned'
    if (isNotCommitted(cause)) return undefined
    const code = cause.code === 'EVALUATE_REFUSED' ? 'COMMIT_STATUS_REFUSED' : 'COMMIT_STATUS_UNAVAILABLE'
    const message = `transaction ${transactionId} could not be looked up with qscc/${name}: ${cause.message}`
    throw new CommitStatusError(code, message, { ...cause.data, transactionId }, { cause })
  }
}

/**
 * Waits for the status of a transaction. Resolves with an error if the peer knows no more than that it was committed.
 *
 * @throws CommitStatusError
 */
export async function statusOrPruned({ context, channel, signal }: ChannelCall, transactionId: string) {
  try {
    return await new Commit(context, channel, transactionId, signal).status(true)
  } catch (cause) {
    if (!isPruned(cause)) throw cause
    const message = `transaction ${transactionId} is already committed, but the peer joined by a later snapshot and cannot tell whether it was valid; ask a peer that has its block`
    return new GatewayError('TRANSACTION_ALREADY_COMMITTED', message, { transactionId }, { cause })
  }
}

/** See `ChannelClient.transactionStatus`. */
export async function transactionStatus(
  context: GatewayContext,
  channel: string,
  transactionId: string,
  options: StatusOptions,
): Promise<CommitStatus | undefined> {
  context.checkOpen()
  checkNames('status', options, ['wait', 'signal'])
  const { wait = false, signal } = options
  checkSignal(signal)
  if (typeof wait !== 'boolean') throw new GatewayError('GATEWAY_BAD_ARGUMENT', 'the option wait must be true or false')
  if (typeof transactionId !== 'string' || !/^[0-9a-f]{64}$/.test(transactionId))
    throw new GatewayError('GATEWAY_BAD_ARGUMENT', 'a transaction ID has 64 hexadecimal digits in lowercase')
  const call = { context, channel, signal }
  // A request for a status waits until the transaction is committed.
  if (!wait && (await lookUp(call, 'GetTransactionByID', transactionId)) === undefined) return undefined
  const status = await statusOrPruned(call, transactionId)
  if (status instanceof Error) throw status
  return status
}

function query({ context, channel, signal }: ChannelCall, name: string, ...args: string[]): Promise<Buffer> {
  if (context.connection.isRelayed === true)
    throw new GatewayError(
      'GATEWAY_BAD_ARGUMENT',
      'a relay serves neither the height nor a lookup of a transaction; it serves only a status with the option wait',
    )
  return newProposal(
    context,
    channel,
    'qscc',
    parseCall('evaluate', name, [channel, ...args, signal ? { signal } : {}]),
  ).evaluate()
}
