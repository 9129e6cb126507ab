import { withCallerStack } from './caller-stack.ts'
import { type Commit, type CommitStatus, commitError } from './commit.ts'
import type { GatewayContext } from './context.ts'
import { EndorseError } from './errors.ts'
import { type Call, type CallArguments, parseCall } from './options.ts'
import { newProposal, type Proposal } from './proposal.ts'
import { timeoutSuffix } from './timeout-suffix.ts'

/** An ordered transaction and the chaincode's result. */
export class SubmittedTransaction {
  private readonly commit: Commit
  private readonly result: Buffer

  /** @internal */
  constructor(commit: Commit, result: Buffer) {
    this.commit = commit
    this.result = result
  }

  getTransactionId(): string {
    return this.commit.getTransactionId()
  }

  /** Returns the chaincode's result from endorsement. It takes effect only if the commit status is successful. */
  getResult(): Buffer {
    return this.result
  }

  /** @throws CommitStatusError */
  getStatus(): Promise<CommitStatus> {
    return this.commit.getStatus()
  }
}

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
    return this.newProposal(name, ...args).evaluate()
  }

  /**
   * Endorses a transaction, submits it and waits for the commit. Resolves with the chaincode's result.
   *
   * @throws EndorseError, SubmitError, CommitStatusError
   * @throws CommitError if the transaction is on the ledger but invalid; read conflicts are first retried
   * `retryConflicts` times
   */
  async submit(name: string, ...args: CallArguments): Promise<Buffer> {
    const call = parseCall(name, args, this.prefix)
    const { isRelayed = false } = this.context.connection
    return this.withPermit(call, async () => {
      const { retryConflicts = 0, signal } = call.options
      for (let retry = 0; ; retry++) {
        const transaction = await newProposal(this.context, this.channel, this.name, call, true).endorse()
        const status = await (await transaction.send(true)).status(true)
        if (status.successful) return transaction.getResult()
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
   * @throws EndorseError, SubmitError
   */
  async submitAsync(name: string, ...args: CallArguments): Promise<SubmittedTransaction> {
    const call = parseCall(name, args, this.prefix)
    return this.withPermit(call, async () => {
      const transaction = await newProposal(this.context, this.channel, this.name, call, true).endorse()
      const commit = await transaction.send()
      return new SubmittedTransaction(commit, transaction.getResult())
    })
  }

  /** Holds one permit for all steps, so that a started transaction finishes before queued ones start. */
  private withPermit<T>({ name, options: { signal } }: Call, steps: () => Promise<T>): Promise<T> {
    const running = this.context.withPermit('endorse', signal, steps, (cause) => {
      const message = `'${name}' of ${this.name} was queued and did not start ${timeoutSuffix(signal)}`
      return new EndorseError('ENDORSE_TIMEOUT', message, {}, { cause })
    })
    return withCallerStack(running)
  }

  /** Creates a proposal, for running the steps of {@link Contract.submit} separately. */
  newProposal(name: string, ...args: CallArguments): Proposal {
    return newProposal(this.context, this.channel, this.name, parseCall(name, args, this.prefix))
  }
}
