import { withCallerStack } from './caller-stack.ts'
import type { CommitStatus } from './commit.ts'

/** A call that has been ordered. */
export interface Submission {
  readonly transactionId: string
  /** It changes if the status shows that another call with the same idempotency key came first. */
  readonly result: Buffer
  /** See `Commit.status`. */
  status(isPartOfSubmit: boolean): Promise<CommitStatus>
}

/** An ordered transaction and the chaincode's result. */
export class SubmittedTransaction {
  private readonly submission: Submission

  /** @internal */
  constructor(submission: Submission) {
    this.submission = submission
  }

  getTransactionId(): string {
    return this.submission.transactionId
  }

  /**
   * Returns the chaincode's result from endorsement. It takes effect only if the commit status is successful. With an idempotency key, call
   * this after `getStatus`, because another call may come first.
   */
  getResult(): Buffer {
    return this.submission.result
  }

  /** @throws CommitStatusError; with an idempotency key also GatewayError IDEMPOTENCY_KEY_REUSED */
  getStatus(): Promise<CommitStatus> {
    return withCallerStack(this.submission.status(false))
  }
}
