import { Status } from '@heddle/client/protocol'
import { HeddleError, validationCodeName } from '@heddle/sdk'

/** The gRPC statuses after which a client may send the same request again. */
const RETRYABLE_STATUSES: readonly unknown[] = [Status.UNAVAILABLE, Status.DEADLINE_EXCEEDED, Status.RESOURCE_EXHAUSTED]
/** Fabric's gateway reports overload with the status UNKNOWN and this phrase, and so does Heddle's. */
const OVERLOAD_PHRASE = 'too many requests'
const MAX_EXAMPLE_CHARS = 600

/** The calls that failed in one way. */
export interface Failure {
  count: number
  readonly isRetryable: boolean
  readonly example: string
}

/** What the clients were told. */
export class Journal {
  /** The transactions that ordering acknowledged, by ID, with the validation code if one was reported. */
  readonly acknowledged = new Map<string, number | undefined>()
  /** The number of transactions that were reported as valid. */
  committed = 0
  private failures = new Map<string, Failure>()
  private latencies = new Map<string, number[]>()

  ordered(transactionId: string): void {
    this.acknowledged.set(transactionId, undefined)
  }

  validated(transactionId: string, code: number): void {
    this.acknowledged.set(transactionId, code)
    const name = validationCodeName(code)
    if (name === 'VALID') this.committed++
    else this.count(name, name === 'MVCC_READ_CONFLICT', transactionId)
  }

  completed(operation: string, milliseconds: number): void {
    if (!this.latencies.has(operation)) this.latencies.set(operation, [])
    this.latencies.get(operation)!.push(milliseconds)
  }

  /** @param error From Heddle's client, or any error with a gRPC status as its `code`. */
  failed(step: string, error: unknown): void {
    const { code, message, details } = error as Error & { code?: unknown; details?: unknown }
    const example = `${message} ${JSON.stringify(error instanceof HeddleError ? error.data.details : details) ?? ''}`
    if (error instanceof HeddleError) this.count(error.code, error.duty === 'retry' || error.duty === 'ask-status', example)
    else if (code === Status.UNKNOWN && message.includes(OVERLOAD_PHRASE)) this.count(`${step} ${OVERLOAD_PHRASE}`, true, example)
    else {
      const status = Object.entries(Status).find(([, value]) => value === code)?.[0] ?? 'without a status'
      this.count(`${step} ${status}`, RETRYABLE_STATUSES.includes(code), example)
    }
  }

  /** Returns the failures since the last call, by kind. */
  takeFailures(): Record<string, Failure> {
    const { failures } = this
    this.failures = new Map()
    return Object.fromEntries(failures)
  }

  /** Returns the latencies since the last call, by operation. */
  takeLatencies(): ReadonlyMap<string, readonly number[]> {
    const { latencies } = this
    this.latencies = new Map()
    return latencies
  }

  private count(kind: string, isRetryable: boolean, example: string): void {
    const known = this.failures.get(kind)
    if (known !== undefined) known.count++
    else this.failures.set(kind, { count: 1, isRetryable, example: example.slice(0, MAX_EXAMPLE_CHARS).trim() })
  }
}
