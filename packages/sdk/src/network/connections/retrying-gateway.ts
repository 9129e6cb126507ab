import type { Cancellation } from '@heddle/api/internal/concurrency/cancellation'
import type { Clock } from '@heddle/api/utilities'
import { backoffDelay, sleep } from '@heddle/api/utilities'
import type {
  EventsCall,
  GatewayConnection,
  ProposalCall,
  StatusCall,
  SubmitCall,
} from '@heddle/client/internal/gateway/connection'
import { SubmitError } from '@heddle/client/internal/gateway/errors'
import { INITIAL_SUBMIT_BACKOFF_MS, MAX_SUBMIT_BACKOFF_MS, SUBMIT_RETRY_TIMEOUT_MS } from '@heddle/core/internal/gateway/limits'

/** The error codes of a node that is stopping, starting or temporarily without a leader. */
const RESTARTING: ReadonlySet<unknown> = new Set([
  'TRANSPORT_UNREACHABLE',
  'TRANSPORT_NO_SERVICE',
  'TRANSPORT_CLOSED',
  'NODE_STOPPED',
  'ORDER_UNAVAILABLE',
])

/**
 * A gateway wrapper that hides an orderer restart from clients by briefly retrying submissions, even if there is only
 * one orderer. A retry sends the same bytes, and the ledger applies a transaction only once.
 *
 * Wrap only the first gateway on a client's path. Otherwise, the retry periods would add up.
 */
export class RetryingGateway implements GatewayConnection {
  private readonly connection: GatewayConnection
  private readonly clock: Clock
  private readonly ended: AbortSignal
  private readonly retryTimeout: number

  /**
   * @param ended aborted when the network stops, after which no orderer will come back
   * @param timeout the client's submit timeout in milliseconds; retries end early enough that it gets
   * SUBMIT_UNAVAILABLE, not OUTCOME_UNKNOWN
   */
  constructor(connection: GatewayConnection, clock: Clock, ended: AbortSignal, timeout = Number.POSITIVE_INFINITY) {
    this.connection = connection
    this.clock = clock
    this.ended = ended
    // The last backoff can be as long as all earlier ones together.
    this.retryTimeout = Math.min(SUBMIT_RETRY_TIMEOUT_MS, timeout / 4)
  }

  get channels(): readonly string[] {
    return this.connection.channels
  }

  async submit(call: SubmitCall, signal: AbortSignal | undefined): Promise<unknown> {
    const { clock, connection, ended } = this
    const since = clock.monotonic()
    let unknown: unknown
    for (let retry = 0; ; retry++) {
      try {
        return await connection.submit(call, signal)
      } catch (error) {
        if (error instanceof SubmitError && error.code === 'OUTCOME_UNKNOWN') unknown = error
        // A later rejection does not undo an attempt that may have been ordered.
        const outcome = unknown ?? error
        if (!isRestarting(error) || clock.manual === true || clock.monotonic() - since > this.retryTimeout) throw outcome
        await sleep(clock, backoffDelay(retry, INITIAL_SUBMIT_BACKOFF_MS, MAX_SUBMIT_BACKOFF_MS), signal ?? ended, true)
        if (signal?.aborted === true || ended.aborted) throw outcome
      }
    }
  }

  evaluate(call: ProposalCall, signal: AbortSignal | undefined) {
    return this.connection.evaluate(call, signal)
  }

  endorse(call: ProposalCall, signal: AbortSignal | undefined) {
    return this.connection.endorse(call, signal)
  }

  commitStatus(call: StatusCall, cancellation: Cancellation | undefined) {
    return this.connection.commitStatus(call, cancellation)
  }

  chaincodeEvents(call: EventsCall & { readonly chaincode: string }, signal: AbortSignal) {
    return this.connection.chaincodeEvents(call, signal)
  }

  blocks(call: EventsCall, signal: AbortSignal) {
    return this.connection.blocks(call, signal)
  }

  blocksWithWriteSets(call: EventsCall, signal: AbortSignal) {
    return this.connection.blocksWithWriteSets(call, signal)
  }
}

function isRestarting(error: unknown): boolean {
  if (!(error instanceof SubmitError) || error.code === 'SUBMIT_REFUSED') return false
  const { details } = error.data
  // Stopped orderers in this process are never called, so they leave no details.
  return Array.isArray(details) && (details.length === 0 || details.some(({ code }) => RESTARTING.has(code)))
}
