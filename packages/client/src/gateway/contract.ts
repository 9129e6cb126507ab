import { withCallerStack } from './caller-stack.ts'
import { commitError } from './commit.ts'
import type { GatewayContext } from './context.ts'
import { EndorseError, GatewayError } from './errors.ts'
import { type Call, type CallArguments, parseCall } from './options.ts'
import { newProposal, type Proposal } from './proposal.ts'
import { inCallSpan } from './spans.ts'
import { type Submission, SubmittedTransaction } from './submitted-transaction.ts'
import { timeoutSuffix } from './timeout-suffix.ts'

/** One chaincode on one channel. */
export class Contract {
  readonly channel: string
  readonly name: string
  private readonly context: GatewayContext
  private readonly prefix: string

  /** @internal */
  constructor(context: GatewayContext, channel: string, name: string, contractName?: string) {
    this.context = context
    this.channel = channel
    this.name = name
    // As in Fabric, a chaincode may contain several contracts, and `contract:function` selects one.
    this.prefix = contractName === undefined ? '' : `${contractName}:`
  }

  /**
   * Runs a query on one peer and returns the result. Nothing is written to the ledger.
   *
   * @throws EvaluateError
   */
  evaluate(name: string, ...args: CallArguments): Promise<Buffer> {
    return newProposal(this.context, this.channel, this.name, parseCall('evaluate', name, args, this.prefix)).evaluate()
  }

  /**
   * Endorses a transaction, submits it and waits for the commit. Resolves with the chaincode's result.
   *
   * @throws EndorseError, SubmitError, CommitStatusError
   * @throws CommitError if the transaction is on the ledger but invalid; read conflicts are first retried
   * `retryConflicts` times
   * @throws GatewayError IDEMPOTENCY_KEY_REUSED, TRANSACTION_ALREADY_COMMITTED
   */
  async submit(name: string, ...args: CallArguments): Promise<Buffer> {
    const call = parseCall('submit', name, args, this.prefix)
    const { isRelayed = false } = this.context.connection
    return this.withPermit(call, async () => {
      const { retryConflicts = 0, signal } = call.options
      const keyed = call.options.idempotencyKey === undefined ? undefined : await this.idempotent(call)
      for (let retry = 0; ; retry++) {
        const submission = await (keyed?.send(true) ?? this.send(call, true))
        const status = await submission.status(true)
        if (status.successful) return submission.result
        const error = commitError(status, call.options.nonce !== undefined, isRelayed)
        if (retry >= retryConflicts || error.code !== 'TRANSACTION_CONFLICT') throw error
        await this.context.backOff(retry, signal)
        if (signal?.aborted === true) throw error
      }
    })
  }

  /**
   * Endorses and submits a transaction without waiting for the commit. Call `getStatus` on the result to wait for it.
   *
   * @throws EndorseError, SubmitError; with an idempotency key also those of `submit`, since a repetition waits for the first call
   */
  async submitAsync(name: string, ...args: CallArguments): Promise<SubmittedTransaction> {
    const call = parseCall('submitAsync', name, args, this.prefix)
    return this.withPermit(call, async () => {
      const keyed = call.options.idempotencyKey === undefined ? undefined : await this.idempotent(call)
      return new SubmittedTransaction(await (keyed?.send(false) ?? this.send(call, false)))
    })
  }

  private async send(call: Call, awaitsStatus: boolean): Promise<Submission> {
    const transaction = await newProposal(this.context, this.channel, this.name, call, true).endorse()
    const commit = await transaction.send(awaitsStatus)
    return { transactionId: commit.getTransactionId(), result: transaction.getResult(), status: commit.status.bind(commit) }
  }

  private async idempotent(call: Call) {
    const { context, channel } = this
    if (context.connection.isRelayed === true)
      throw new GatewayError(
        'GATEWAY_BAD_ARGUMENT',
        'idempotencyKey is refused through a relay, which could report a valid attempt as invalid and so get a second one',
      )
    const { IdempotentCall } = await import('./idempotent-call.ts')
    return new IdempotentCall({ context, channel, signal: call.options.signal }, this.name, call)
  }

  /** Holds one permit for all steps, so that a started transaction finishes before queued ones start. */
  private withPermit<T>({ name, options: { signal } }: Call, steps: () => Promise<T>): Promise<T> {
    const timeoutError = (cause: unknown) => {
      const message = `'${name}' of ${this.name} was queued and did not start ${timeoutSuffix(this.context.timeouts, 'endorse', signal)}`
      return new EndorseError('ENDORSE_TIMEOUT', message, {}, { cause })
    }
    const attributes = { 'heddle.channel': this.channel, 'heddle.chaincode': this.name }
    return withCallerStack(
      inCallSpan('transaction', attributes, () => this.context.withPermit('endorse', signal, steps, timeoutError)),
    )
  }

  /** Creates a proposal, for running the steps of {@link Contract.submit} separately. */
  newProposal(name: string, ...args: CallArguments): Proposal {
    return newProposal(this.context, this.channel, this.name, parseCall('newProposal', name, args, this.prefix))
  }
}
