// A browser has only a relay, which refuses idempotency keys. So bundlers leave this module out; see `browser` in package.json.

import { sleep } from '@heddle/api/internal/concurrency/sleep'
import { systemClock } from '@heddle/api/internal/environment/clock'
import { Block } from '@heddle/api/internal/model/block'
import { concatBytes, equalBytes } from '@heddle/api/internal/model/bytes'
import { ChaincodeInvocationSpec } from '@heddle/api/internal/model/messages/chaincode'
import { Payload } from '@heddle/api/internal/model/messages/common'
import { ChaincodeAction, ChaincodeProposalPayload } from '@heddle/api/internal/model/messages/proposal'
import { ProposalResponsePayload } from '@heddle/api/internal/model/messages/proposal-response'
import { ChaincodeActionPayload, ProcessedTransaction, Transaction } from '@heddle/api/internal/model/messages/transaction'
import { sha256 } from '@heddle/api/internal/model/sha256'
import { transactionId as transactionIdOf } from '@heddle/api/internal/model/transaction-id'
import { utf8Bytes } from '@heddle/api/internal/model/utf8'
import { isConflict, TxValidationCode } from '@heddle/api/internal/model/validation-code'
import { type ChannelCall, LAG_PAUSES_MS, lookUp, statusOrPruned } from './channel-queries.ts'
import type { CommitStatus } from './commit.ts'
import { CommitStatusError, EndorseError, GatewayError, isStillRunning, SubmitError } from './errors.ts'
import type { Call } from './options.ts'
import { newProposal } from './proposal.ts'
import { type RecordedTransaction, recordedIn, SERVER, type SubmitServer } from './recorded-transaction.ts'
import { resultOf } from './result.ts'
import type { Submission } from './submitted-transaction.ts'
import { comparable, transientDigest } from './transient-digest.ts'

/** How many invalid transactions a key may leave on the ledger. A repetition looks each of them up. */
const MAX_ATTEMPTS = 100
/** How often a call waits for a chaincode that is still running another call with its key. The pauses add up to about 15 s. */
const MAX_WAITS_FOR_CHAINCODE = 14

/** The decoration of an attempt has a random salt, so that no two calls make the same transaction, and then the digest of its transient data. */
const DECORATION = 'heddle/attempt'
const SALT_BYTES = 24

const DUPLICATE_CODE = /^(ENDORSER|ORDER)_DUPLICATE_TRANSACTION$/
const DUPLICATE_IN_FABRIC = /^(rpc error: code = Unknown desc = )?duplicate transaction found/

/** A committed transaction. Only a valid one has a result. */
interface Outcome {
  readonly status: CommitStatus
  readonly result?: Buffer
}

/**
 * Submits a call at most once for its idempotency key, without storing anything.
 *
 * The key determines the nonce and thereby the transaction ID, and the ledger applies an ID only once. That holds across restarts, and across
 * processes on different peers. An invalid transaction uses up its ID, so a key stands for a sequence of IDs, and a call uses the first one
 * that is not known to be invalid. At most one of them can ever be valid.
 */
export class IdempotentCall {
  /** The transactions of all earlier attempts are invalid. */
  private attempt = 0
  private readonly server: SubmitServer | undefined

  constructor(
    private readonly target: ChannelCall,
    private readonly chaincode: string,
    private readonly call: Call,
  ) {
    this.server = (call.options as { readonly [SERVER]?: SubmitServer })[SERVER]
  }

  /**
   * Gets a transaction ordered, or finds the valid one of another call.
   *
   * @param awaitsStatus whether the caller asks for the status next
   * @throws GatewayError IDEMPOTENCY_KEY_REUSED, TRANSACTION_ALREADY_COMMITTED; the error of any step
   */
  async send(awaitsStatus: boolean): Promise<Submission> {
    // Set if the attempt before may have been valid. Only a later one on the ledger proves that it was not.
    let doubt: Error | undefined
    for (; this.attempt < MAX_ATTEMPTS; this.attempt++) {
      const { context, channel } = this.target
      // Ledgers have transactions with these nonces, so the formula must never change.
      const nonce = sha256(
        utf8Bytes(JSON.stringify(['idempotency key', channel, this.call.options.idempotencyKey, this.attempt])),
      )
      const id = transactionIdOf(nonce, context.identity.identity)
      const found = await this.find(id).catch(beforeSending)
      if (found === undefined && doubt !== undefined) throw doubt
      const submission = found === undefined ? await this.order(id, nonce, awaitsStatus) : undefined
      if (submission !== undefined) return submission
      // Any peer may have answered the lookup, but only the gateway's own is believed that an attempt was invalid.
      const status = await statusOrPruned(this.target, id)
      doubt = status instanceof Error ? status : undefined
      const outcome = status instanceof Error ? undefined : await this.outcomeOf(status, undefined, found)
      if (outcome?.result !== undefined) return { transactionId: id, result: outcome.result, status: async () => outcome.status }
    }
    const message = `${MAX_ATTEMPTS} transactions with this idempotency key were invalid; use a new key`
    throw doubt ?? new GatewayError('IDEMPOTENCY_KEY_REUSED', message)
  }

  /** Endorses and submits an attempt. Resolves with undefined if another call has used its ID. */
  private async order(id: string, nonce: Uint8Array, awaitsStatus: boolean): Promise<Submission | undefined> {
    const { context, signal } = this.target
    for (let waits = 0; ; waits++) {
      try {
        return await this.submit(nonce, awaitsStatus)
      } catch (error) {
        if (!(error instanceof EndorseError || error instanceof SubmitError) || signal?.aborted === true) throw error
        if (error.data.details?.some(({ code = '', message }) => DUPLICATE_CODE.test(code) || DUPLICATE_IN_FABRIC.test(message)))
          return undefined
        // The other call may have committed since the lookup, and the chaincode then refuses because of its effects. A refusal
        // therefore counts only after another lookup.
        const found = await this.find(id).catch((failure) => Promise.reject(error.duty === 'fix-input' ? failure : error))
        if (found !== undefined) return undefined
        if (!isStillRunning(error) || waits === MAX_WAITS_FOR_CHAINCODE) throw error
        await context.backOff(waits, signal)
      }
    }
  }

  private async submit(nonce: Uint8Array, awaitsStatus: boolean): Promise<Submission> {
    const { target, call } = this
    const salt = target.context.nonce()
    const decoration = [DECORATION, concatBytes(salt, this.digest(salt))] as const
    const proposal = newProposal(
      target.context,
      target.channel,
      this.chaincode,
      { ...call, attempt: { nonce, decoration } },
      true,
    )
    const transaction = await proposal.endorse()
    const payload = transaction.getMessage()
    this.server?.onEndorsed(payload.length)
    const commit = await transaction.send(awaitsStatus)
    let outcome: Promise<Outcome> | undefined
    const submission = {
      transactionId: commit.getTransactionId(),
      result: transaction.getResult(),
      status: async (isPartOfSubmit: boolean) => {
        // An orderer may accept two transactions with one ID, and the status is that of the first.
        outcome ??= commit.status(isPartOfSubmit).then((status) => this.outcomeOf(status, payload))
        const { status, result = submission.result } = await outcome.catch((error) => {
          outcome = undefined
          throw error
        })
        submission.result = result
        return status
      },
    }
    return submission
  }

  /**
   * Finds out what the transaction with a status has done, and whose it is.
   *
   * @param own the payload that this call has submitted under its ID
   */
  private async outcomeOf(status: CommitStatus, own?: Uint8Array, found?: RecordedTransaction): Promise<Outcome> {
    if (isConflict(status.code)) return { status }
    const { transactionId, blockNumber, successful } = status
    const recorded = found ?? (await this.readBack(transactionId))
    if (typeof recorded === 'string') {
      if (!successful) return { status }
      const message = `the call with this idempotency key is already committed, as transaction ${transactionId}, but the peer has pruned block ${blockNumber} with its result`
      throw new GatewayError('TRANSACTION_ALREADY_COMMITTED', message, { transactionId, blockNumber })
    }
    const valid = { transactionId, blockNumber, code: TxValidationCode.VALID, status: 'VALID', successful: true }
    const isRepetition = own === undefined || !equalBytes(own, recorded.payload)
    const { spec, result } = callIn(recorded.payload)
    if (isRepetition) {
      const other = this.differenceFrom(spec)
      if (other !== undefined) {
        const message = `the idempotency key was used for a call with ${other}, which has taken effect as transaction ${transactionId}; repeat a call unchanged, and use a new key only for another operation`
        throw new GatewayError('IDEMPOTENCY_KEY_REUSED', message, { transactionId, blockNumber })
      }
      await this.call.options.onRepetition?.({ transactionId, blockNumber })
    }
    return { status: { ...valid, isRepetition }, result }
  }

  private differenceFrom({ chaincodeId, input }: ReturnType<typeof callIn>['spec']): string | undefined {
    const { name, args, options } = this.call
    const [recordedName = new Uint8Array(0), ...recorded] = input?.args ?? []
    if (chaincodeId?.name !== this.chaincode) return 'another chaincode'
    if (!equalBytes(recordedName, utf8Bytes(name)) || input?.isInit !== (options.isInit ?? false)) return 'another function'
    if (recorded.length !== args.length || args.some((each, i) => !equalBytes(comparable(each), comparable(recorded[i]!))))
      return 'other arguments'
    const decoration = input.decorations.get(DECORATION) ?? new Uint8Array(0)
    const [first, now] = [decoration.subarray(SALT_BYTES), this.digest(decoration.subarray(0, SALT_BYTES))]
    return first.length === 0 || now.length === 0 || equalBytes(first, now) ? undefined : 'other transient data'
  }

  private digest(salt: Uint8Array): Uint8Array {
    return transientDigest(this.target.context.identity, salt, this.call.options.transient)
  }

  /**
   * Finds a transaction whose status is known. The peer that answers may be another one, which is a little behind.
   *
   * @throws CommitStatusError COMMIT_STATUS_UNAVAILABLE
   */
  private async readBack(transactionId: string): Promise<RecordedTransaction> {
    const { context, signal = context.closed.signal } = this.target
    let cause: unknown
    for (const pauseMs of [...LAG_PAUSES_MS, undefined]) {
      const found = await this.find(transactionId).catch((error) => {
        cause = error
        return undefined
      })
      if (found !== undefined) return found
      if (pauseMs === undefined || signal.aborted || context.endSignals.some(({ aborted }) => aborted)) break
      await sleep(systemClock, pauseMs, signal, true)
    }
    const message = `transaction ${transactionId} is committed, but reading it back failed; repeat the call with the same idempotency key`
    throw new CommitStatusError('COMMIT_STATUS_UNAVAILABLE', message, { transactionId }, { cause })
  }

  private async find(transactionId: string): Promise<RecordedTransaction | undefined> {
    if (this.server !== undefined) return this.server.find(transactionId)
    const first = await lookUp(this.target, 'GetTransactionByID', transactionId)
    if (typeof first !== 'object') return first
    const { validationCode, transactionEnvelope } = ProcessedTransaction.decode(first)
    if (validationCode === TxValidationCode.VALID) return { payload: transactionEnvelope!.payload }
    // Validation has marked all later ones with its ID as duplicates before it found the conflict.
    if (isConflict(validationCode)) return 'invalid'
    const block = await lookUp(this.target, 'GetBlockByTxID', transactionId)
    return typeof block === 'object' ? recordedIn(Block.decode(block), transactionId) : block
  }
}

/** The error of a failed lookup would say that a transaction was sent, and that the call must not be repeated. */
function beforeSending(error: unknown): never {
  if (!(error instanceof CommitStatusError) || error.code !== 'COMMIT_STATUS_UNAVAILABLE') throw error
  const message = `this call has sent nothing; repeat it with the same idempotency key (${error.message})`
  throw new EndorseError('ENDORSE_UNAVAILABLE', message, error.data, { cause: error })
}

/** Returns what the payload of a valid transaction has asked of its chaincode, and the answer. */
function callIn(payload: Uint8Array) {
  const [first] = Transaction.decode(Payload.decode(payload).data).actions
  const { chaincodeProposalPayload, action } = ChaincodeActionPayload.decode(first!.payload)
  const { response } = ChaincodeAction.decode(ProposalResponsePayload.decode(action!.proposalResponsePayload).extension)
  const { chaincodeSpec } = ChaincodeInvocationSpec.decode(ChaincodeProposalPayload.decode(chaincodeProposalPayload).input)
  const spec: Partial<NonNullable<typeof chaincodeSpec>> = chaincodeSpec ?? {}
  return { spec, result: resultOf(response?.payload ?? new Uint8Array(0)) }
}
