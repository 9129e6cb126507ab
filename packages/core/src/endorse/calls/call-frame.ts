import { hash } from 'node:crypto'
import type { ChaincodeResponse } from '@heddle/api/chaincode-runtime'
import { orderingDeadlineOf } from '@heddle/api/internal/model/ordering-deadline'
import type { TransactionSimulator } from '../simulator.ts'
import type { PartyRecords } from './party-records.ts'
import { PendingWrites } from './pending-writes.ts'

const DIGEST_PREFIX = Buffer.from('read')

const ignore = (): void => {}

/**
 * One invocation in the tree of a transaction's calls. It decides which writes the invocation sees, and which of them remain.
 *
 * Among chaincodes for Fabric's API, Fabric's rules apply: every write goes straight into the read-write set, no call sees it, and a refusal
 * does not undo it. A typed contract joins the transaction before it writes or calls. From there downward, writes are held back until
 * their call has succeeded, and later calls see them.
 */
export class CallFrame {
  readonly chaincode: string
  /** The calling invocation, if it is on the same channel. */
  readonly caller: CallFrame | undefined
  /** The name of the calling chaincode. It is empty for one on another channel, where the same name means another chaincode. */
  readonly callerName: string | undefined
  /** What all invocations of the transaction share, on any channel. */
  readonly tree: { hasReadPrivateData: boolean; parties?: PartyRecords; readers?: CallFrame[] }
  isTyped = false
  /** Whether this invocation or one above it is typed. */
  isWithinTyped: boolean
  /** Why the writes of this invocation would be discarded, if they would. */
  readOnlyReason: string | undefined
  /** The earliest deadline for ordering that a successful call below this one has set. */
  deadline = Number.POSITIVE_INFINITY
  /** Whether this invocation or one below it has run a rich query or read a history. No peer checks those results at the commit. */
  hasUncheckedRead = false
  /** Resolves when the calls that this invocation has made have ended. It need not have awaited them. */
  pendingCalls: Promise<void> | undefined
  private sharedTables: Set<string> | undefined
  private valueDigests: string[] | undefined
  private own: PendingWrites | undefined
  /** The writes of the calls that this invocation has made, once they have succeeded. */
  ofCallees: PendingWrites | undefined

  constructor(chaincode: string, caller?: CallFrame, otherChannel?: string) {
    this.chaincode = chaincode
    this.caller = otherChannel === undefined ? caller : undefined
    this.callerName = otherChannel === undefined ? caller?.chaincode : ''
    this.tree = caller?.tree ?? { hasReadPrivateData: false }
    this.isWithinTyped = caller?.isWithinTyped ?? false
    this.readOnlyReason = otherChannel === undefined ? caller?.readOnlyReason : `it is on another channel, ${otherChannel}`
  }

  /** Whether the writes of this invocation are held back. Those of the first need not be, since its refusal ends the transaction. */
  get isIsolated(): boolean {
    return this.callerName !== undefined && this.isWithinTyped
  }

  get writes(): PendingWrites {
    this.own ??= new PendingWrites()
    return this.own
  }

  get hasWrites(): boolean {
    return this.own !== undefined || this.ofCallees !== undefined
  }

  noteUncheckedRead(): void {
    this.hasUncheckedRead = true
    this.caller?.noteUncheckedRead()
  }

  /** Notes a private value that this invocation has read, and returns it. */
  notePrivateValue(value: Uint8Array | undefined): Uint8Array | undefined {
    if (value === undefined || this.isTyped) return value
    if (this.valueDigests === undefined) this.tree.readers = [...(this.tree.readers ?? []), this]
    this.valueDigests ??= []
    // The prefix keeps the digest apart from the value's hash on the ledger.
    this.valueDigests.push(hash('sha256', Buffer.concat([DIGEST_PREFIX, value]), 'base64'))
    return value
  }

  /**
   * Returns a digest of the private values that untyped chaincode has read in this transaction, or '' if there are none. A contract that
   * gets a part of such a value needs it for its salts, since it never sees the value's own salt.
   */
  untypedReads(): string {
    const digests = (this.tree.readers ?? []).flatMap((frame) => (frame.isTyped ? [] : frame.valueDigests!))
    return digests.length === 0 ? '' : hash('sha256', digests.sort().join())
  }

  /** Starts a call after the earlier ones of this invocation have ended, as Fabric's shims do. */
  inTurn<T>(call: () => Promise<T>): Promise<T> {
    const result = this.pendingCalls?.then(call) ?? call()
    this.pendingCalls = result.then(ignore, ignore)
    return result
  }

  join(isReadOnly: boolean): void {
    this.isTyped = true
    this.isWithinTyped = true
    if (isReadOnly) this.readOnlyReason ??= `a read-only function of ${this.chaincode} has called it`
  }

  /** Notes that the contract keeps a copy of a table's records for each party, and checks itself that the client is of one. */
  share(table: string): void {
    this.sharedTables = (this.sharedTables ?? new Set<string>()).add(table)
  }

  /** Returns whether a key belongs to such a table. */
  isCopy(key: string): boolean {
    return this.sharedTables !== undefined && key[0] === '\0' && this.sharedTables.has(key.slice(1, key.indexOf('\0', 1)))
  }

  /**
   * Returns what earlier calls have written to this chaincode, newest first. Between two calls of an untyped chaincode, Fabric's rule
   * holds unless a typed contract has made the second.
   */
  earlierWrites(): PendingWrites[] {
    const found: PendingWrites[] = []
    let hasTyped = this.isTyped
    for (let frame = this.caller; frame !== undefined; frame = frame.caller) {
      hasTyped ||= frame.isTyped
      if (hasTyped && frame.ofCallees?.has(this.chaincode)) found.push(frame.ofCallees)
    }
    return found
  }

  /** Returns the chaincodes of the cycle that this call would close, if a typed contract is among them. */
  cycle(): string[] | undefined {
    const names = [this.chaincode]
    let hasTyped = false
    for (let frame = this.caller; frame !== undefined; frame = frame.caller) {
      names.unshift(frame.chaincode)
      hasTyped ||= frame.isTyped
      if (hasTyped && frame.chaincode === this.chaincode) return names
    }
    return undefined
  }

  /** Returns the response of the first invocation, with the deadline of a callee if that is the earliest. */
  withDeadline(response: ChaincodeResponse): ChaincodeResponse {
    const { deadline } = this
    if (deadline === Number.POSITIVE_INFINITY || response.status >= 400 || response.message === 'evaluate only') return response
    const earliest = Math.min(deadline, orderingDeadlineOf(response.message) ?? deadline)
    return { ...response, message: `order by ${new Date(earliest).toISOString()}` }
  }

  /**
   * Passes the effects of this call on to its caller, or discards them.
   *
   * @param response undefined if the call has failed without one
   */
  end(response: ChaincodeResponse | undefined, simulator: TransactionSimulator): void {
    const { caller } = this
    const isRefused = response === undefined || response.status >= 400
    if (caller === undefined || (isRefused && (this.isTyped || caller.isTyped))) return
    const declared = isRefused || !this.isWithinTyped ? undefined : orderingDeadlineOf(response.message)
    caller.deadline = Math.min(caller.deadline, this.deadline, declared ?? Number.POSITIVE_INFINITY)
    for (const writes of [this.ofCallees, this.own]) {
      if (writes === undefined) continue
      if (this.isIsolated && !caller.isIsolated) writes.applyTo(simulator.set)
      caller.ofCallees ??= new PendingWrites()
      caller.ofCallees.add(writes)
    }
  }
}
