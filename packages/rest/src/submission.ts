import { createHash } from 'node:crypto'
import { CommitStatusRequest, SignedCommitStatusRequest, transactionId } from '@heddle/api/model'
import { KeyedMutex } from '@heddle/api/utilities'
import { type CallOptions } from '@heddle/client'
import { EndorseError, type Gateway, type LedgerReader, SubmitError, TxValidationCode } from '@heddle/sdk'
import { actionOf, commitError, invocationOf } from '@heddle/sdk/inspect'
import { RestError } from './errors.ts'
import { MAX_KEY_ATTEMPTS } from './limits.ts'

const DUPLICATE_CODES: readonly unknown[] = ['ENDORSER_DUPLICATE_TRANSACTION', 'ORDER_DUPLICATE_TRANSACTION']

/** A call of a chaincode function. */
export interface Call {
  readonly channel: string
  readonly chaincode: string
  readonly function: string
  readonly options: CallOptions & { readonly arguments: readonly Uint8Array[] }
  /** Counts the endorsed transaction, which can be far larger than the request. It throws if there is no room. */
  readonly hold: (bytes: number) => Disposable
}

/** An ordered transaction. */
export interface Submitted {
  readonly transactionId: string
  /** Undefined until the transaction is committed. */
  readonly blockNumber?: number
  /** The chaincode's result. Undefined if the transaction's block has been pruned. */
  readonly result: Uint8Array | undefined
  /** Whether an earlier request with the same idempotency key committed it. */
  readonly isReplay?: boolean
}

/**
 * @param wait whether to wait for the commit
 * @throws CommitError if the transaction is invalid; any error of the client
 */
export async function submit(gateway: Gateway, call: Call, wait: boolean): Promise<Submitted> {
  const transaction = await gateway
    .channel(call.channel)
    .contract(call.chaincode)
    .newProposal(call.function, call.options)
    .endorse()
  using _ = call.hold(transaction.getBytes().length)
  const submitted = await transaction.submit()
  const ordered = { transactionId: submitted.getTransactionId(), result: transaction.getResult() }
  if (!wait) return ordered
  const status = await submitted.getStatus()
  if (!status.successful) throw commitError(status)
  return { ...ordered, blockNumber: status.blockNumber }
}

/** Returns the commit status of a transaction, and waits for it if necessary. */
export function commitStatus(gateway: Gateway, channelId: string, transactionId: string) {
  const request = CommitStatusRequest.encode({ channelId, transactionId })
  return gateway.newCommit(SignedCommitStatusRequest.encode({ request })).getStatus()
}

/**
 * Submits transactions at most once per idempotency key, without storing anything.
 *
 * The key determines the nonce and thereby the transaction ID, and the ledger applies an ID only once. That holds across restarts, and across
 * servers on different peers. An invalid transaction uses up its ID, so a key stands for a sequence of IDs, and a request uses the first one
 * that is not known to be invalid. At most one of them can ever be valid.
 */
export class IdempotentSubmitter {
  /** By the first ID of the key. A repeated request waits for the one in flight, which saves the ledger a duplicate. */
  private readonly mutex = new KeyedMutex()

  /** @throws RestError REST_IDEMPOTENCY_KEY_REUSED; as {@link submit} */
  async submit(gateway: Gateway, ledger: LedgerReader, call: Call, key: string, wait: boolean): Promise<Submitted> {
    const { id } = attemptOf(gateway, call, key, 0)
    return this.mutex.run(id, () => submitOnce(gateway, ledger, call, key, wait))
  }
}

async function submitOnce(gateway: Gateway, ledger: LedgerReader, call: Call, key: string, wait: boolean): Promise<Submitted> {
  for (let attempt = 0; attempt < MAX_KEY_ATTEMPTS; attempt++) {
    const { id, nonce } = attemptOf(gateway, call, key, attempt)
    const known = await ledger.transaction(id)
    if (known !== undefined && known.code !== TxValidationCode.VALID) continue
    if (known !== undefined) return { ...(await committed(gateway, ledger, call, id)), isReplay: true }
    try {
      const submitted = await submit(gateway, { ...call, options: { ...call.options, nonce } }, false)
      // Another server may have submitted the same ID first, with another result or other arguments.
      return wait ? await committed(gateway, ledger, call, id) : submitted
    } catch (error) {
      // The transaction may have committed since the lookup. An endorser or orderer then rejects it, or the chaincode sees its effects and refuses.
      if (!(error instanceof EndorseError || error instanceof SubmitError)) throw error
      const isDuplicate = error.data.details?.some(({ code }) => DUPLICATE_CODES.includes(code)) === true
      if (!isDuplicate && !(await ledger.hasTransaction(id))) throw error
      return { ...(await committed(gateway, ledger, call, id)), isReplay: true }
    }
  }
  throw new RestError(
    'REST_IDEMPOTENCY_KEY_REUSED',
    `${MAX_KEY_ATTEMPTS} transactions with this idempotency key were invalid; use a new key`,
  )
}

function attemptOf({ identity }: Gateway, { channel }: Call, key: string, attempt: number): { id: string; nonce: Uint8Array } {
  const nonce = createHash('sha256')
    .update(JSON.stringify(['idempotency key', channel, key, attempt]))
    .digest()
  return { id: transactionId(nonce, identity.identity), nonce }
}

/** Waits for a transaction, and returns what the ledger has recorded for it. */
async function committed(gateway: Gateway, ledger: LedgerReader, call: Call, transactionId: string): Promise<Submitted> {
  const status = await commitStatus(gateway, call.channel, transactionId)
  if (!status.successful) throw commitError(status)
  const { blockNumber } = status
  // The status may have come from another peer of this process.
  await ledger.reach(blockNumber + 1)
  const at = await ledger.transaction(transactionId)
  const block = at && (await ledger.block(blockNumber))
  const action = block && actionOf(block.envelope(at.txNumber))
  if (action === undefined) return { transactionId, blockNumber, result: undefined }
  const wanted = [Buffer.from(call.function), ...call.options.arguments]
  const { chaincode, args } = invocationOf(action, wanted.length + 1)
  if (
    chaincode !== call.chaincode ||
    args.length !== wanted.length ||
    wanted.some((each, i) => Buffer.compare(each, args[i]!) !== 0)
  ) {
    const message = `the idempotency key was used for another call, which is transaction ${transactionId}`
    throw new RestError('REST_IDEMPOTENCY_KEY_REUSED', message, { transactionId, blockNumber })
  }
  return { transactionId, blockNumber, result: action.chaincodeAction.response?.payload }
}
