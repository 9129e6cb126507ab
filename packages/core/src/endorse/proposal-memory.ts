import { MIN_COUNTED_ENDORSEMENT_BYTES } from '@heddle/api/internal/endorsement/limits'
import type { FairPool, Lease, Tenant } from '@heddle/api/utilities'
import { EndorserError } from './errors.ts'

/**
 * The part of an endorser's memory that one proposal holds: the size of the proposal, of its largest read, of its writes or of its result, whichever is
 * most. The budget of a server cannot cover these, because a small request can cause large reads, and a proposal can outlast its call.
 */
export class ProposalMemory {
  /** Set once the caller has used its share. The proposal must then fail, even if its chaincode has caught the error. */
  refusal: EndorserError | undefined
  private lease: Lease | undefined
  private isClosed = false

  constructor(
    private readonly pool: FairPool,
    private readonly caller: Tenant,
  ) {}

  /** @throws EndorserError ENDORSER_OVERLOADED */
  hold(bytes: number): void {
    if (bytes < MIN_COUNTED_ENDORSEMENT_BYTES || bytes <= (this.lease?.weight ?? 0) || this.isClosed) return
    const held = this.lease?.weight
    this.lease?.release()
    this.lease = this.pool.take(this.caller, bytes)
    if (this.lease !== undefined) return
    // The chaincode may go on after the error, with all that it has so far.
    if (held !== undefined) this.lease = this.pool.add(this.caller, held)
    const { limit } = this.pool
    const message = `the caller has used its share of the peer's ${limit} bytes for proposals, reads, writes and results; retry later`
    this.refusal = new EndorserError('ENDORSER_OVERLOADED', message, { limit })
    // Until its stack has been formatted, an error refers to the functions in it, and through them to the refused value.
    void this.refusal.stack
    throw this.refusal
  }

  /** Returns the lease, which the caller must release. A read that the chaincode did not await may still end, and is not counted. */
  close(): Lease | undefined {
    this.isClosed = true
    return this.lease
  }
}
