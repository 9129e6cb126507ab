import { CommitStatusRequest, SignedCommitStatusRequest, sha256Hex } from '@heddle/api/model'
import { KeyedMutex, messageOf } from '@heddle/api/utilities'
import { type CallOptions } from '@heddle/client'
import { recordedIn, SERVER, type SubmitServer } from '@heddle/client/protocol'
import { type Gateway, GatewayError, type LedgerReader } from '@heddle/sdk'
import { commitError } from '@heddle/sdk/inspect'
import { RestError } from './errors.ts'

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

/** Submits calls with the client's idempotency keys, and reports them in the terms of the REST API. */
export class IdempotentSubmitter {
  /** A repeated request waits for the one in flight, which saves the ledger a duplicate. */
  private readonly mutex = new KeyedMutex()

  /** @throws RestError REST_IDEMPOTENCY_KEY_REUSED; PrunedError; as {@link submit} */
  async submit(gateway: Gateway, ledger: LedgerReader, call: Call, key: string, wait: boolean): Promise<Submitted> {
    try {
      const operation = JSON.stringify([sha256Hex(gateway.identity.identity), call.channel, key])
      return await this.mutex.run(operation, () => submitOnce(gateway, ledger, call, key, wait))
    } catch (cause) {
      if (!(cause instanceof GatewayError)) throw cause
      if (cause.code === 'IDEMPOTENCY_KEY_REUSED')
        throw new RestError('REST_IDEMPOTENCY_KEY_REUSED', messageOf(cause), cause.data, { cause })
      if (cause.code !== 'TRANSACTION_ALREADY_COMMITTED') throw cause
      const { transactionId, blockNumber } = cause.data as { transactionId: string; blockNumber?: number }
      if (blockNumber === undefined) throw cause.cause
      return { transactionId, blockNumber, result: undefined, isReplay: true }
    }
  }
}

async function submitOnce(gateway: Gateway, ledger: LedgerReader, call: Call, key: string, wait: boolean): Promise<Submitted> {
  let held: Disposable | undefined
  const release = (): void => held?.[Symbol.dispose]()
  using _ = { [Symbol.dispose]: release }
  const server: SubmitServer = {
    async find(id) {
      // In this order, a transaction that commits in between is not taken for a pruned one.
      if (!(await ledger.hasTransaction(id))) return undefined
      const at = await ledger.transaction(id)
      if (at !== undefined) await ledger.reach(at.blockNumber + 1)
      const block = at && (await ledger.block(at.blockNumber))
      if (block !== undefined) return recordedIn(block, id)
      return at === undefined || at.blockNumber < ledger.first ? 'pruned' : undefined
    },
    onEndorsed(bytes) {
      release()
      held = call.hold(bytes)
    },
  }
  let isReplay = false
  const options = { ...call.options, idempotencyKey: key, onRepetition: () => (isReplay = true), [SERVER]: server }
  const submitted = await gateway.channel(call.channel).contract(call.chaincode).submitAsync(call.function, options)
  const transactionId = submitted.getTransactionId()
  if (!wait && !isReplay) return { transactionId, result: submitted.getResult() }
  const status = await submitted.getStatus()
  if (!status.successful) throw commitError(status)
  return { transactionId, blockNumber: status.blockNumber, result: submitted.getResult(), isReplay }
}
