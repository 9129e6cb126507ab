import type { LedgerAccess } from '@heddle/api/chaincode-runtime'
import { MAX_TRACED_CALLS, type Trace } from '@heddle/api/internal/model/trace'
import { compareUtf8 } from '@heddle/api/internal/model/utf8'
import { invocationEnded } from '@heddle/api/internal/ports/chaincode-errors'
import { OBSERVER, observerOf, type StubObserver } from '../fabric/observed-stub.ts'
import { type CallSite, captureSite, isFromTable, lineOf, userFrames } from './call-site.ts'
import type { LeakCheck } from './leak-check.ts'
import { COLLECTION_ARGUMENT, describeCall, type LedgerCall, ledgerOf, type Method, show, writtenKey } from './ledger-call.ts'

/** The lines that this process has warned about. There are no more than the chaincodes have. */
const warned = new Set<string>()

/** Records the ledger calls of one invocation, and warns about those that do not do what they seem to. */
export class Recorder implements StubObserver {
  /** The ledger to give to the chaincode. */
  readonly ledger: LedgerAccess
  private readonly calls: LedgerCall[] = []
  private readonly limit: number
  /** A replay records around the peer's own recorder. */
  private readonly outer: StubObserver | undefined
  private readonly leaks: LeakCheck | undefined
  private count = 0
  private thrown: unknown
  private readonly written = new Map<string | undefined, Set<string>>()
  private readonly cursors = new Map<unknown, string | undefined>()
  /** The calls of fabric-shim's stub that have not reached the ledger. Undefined on Heddle's stub. */
  private announced: { readonly args: readonly unknown[]; readonly site: CallSite }[] | undefined
  private hasPrivateValues = false
  private hasEvent = false
  private hasEnded = false

  /**
   * @param limit the number of latest calls to keep
   * @param leaks sees every call that succeeds
   */
  constructor(inner: LedgerAccess, limit = MAX_TRACED_CALLS, leaks?: LeakCheck) {
    this.leaks = leaks
    this.limit = limit
    this.outer = observerOf(inner)
    this.ledger = Object.assign(
      ledgerOf((method, args) => this.record(inner, method, args)),
      { [OBSERVER]: this },
    )
  }

  onCall(method: string, args: readonly unknown[]): void {
    this.outer?.onCall(method, args)
    const site = captureSite()
    this.announced ??= []
    this.announced.push({ args, site })
    if (method === 'setEvent') this.checkEvent(site)
  }

  onThrow(error: unknown): void {
    this.outer?.onThrow(error)
    this.thrown ??= error
  }

  /** Returns the calls, and refuses further ones, as the endorser does once it has the response. */
  end(): readonly LedgerCall[] {
    this.hasEnded = true
    return this.calls
  }

  trace(thrown = this.thrown): Trace {
    const calls = this.calls.slice(-MAX_TRACED_CALLS).map(describeCall)
    return { stack: userFrames(thrown), calls, omitted: this.count - calls.length }
  }

  private record(inner: LedgerAccess, method: Method, args: unknown[]): unknown {
    if (this.hasEnded && method !== 'queryClose') throw invocationEnded()
    const collection =
      method === 'queryNext' ? this.cursors.get(args[0]) : (args[COLLECTION_ARGUMENT[method]] as string | undefined)
    const call: LedgerCall = { method, args, collection, site: this.siteOf(args), followsPrivate: this.hasPrivateValues }
    this.hasPrivateValues ||= method === 'invokeChaincode' || (collection !== undefined && method !== 'getPrivateDataHash')
    this.count++
    if (this.calls.push(call) > this.limit) this.calls.shift()
    const succeed = (value: unknown): void => {
      call.outcome = { status: 'fulfilled', value }
      this.leaks?.observe(call, value)
      if (collection !== undefined) this.cursors.set((value as { cursor?: string } | undefined)?.cursor, collection)
    }
    const fail = (reason: unknown): void => {
      call.outcome = { status: 'rejected', reason }
    }
    try {
      const result: unknown = Reflect.apply(inner[method], inner, args)
      if (result instanceof Promise) result.then(succeed, fail)
      else succeed(result)
      this.check(call)
      return result
    } catch (error) {
      fail(error)
      throw error
    }
  }

  private siteOf([first]: readonly unknown[]): CallSite {
    if (this.announced === undefined) return captureSite()
    const index = this.announced.findIndex(({ args }) => args.includes(first))
    return index < 0 ? {} : this.announced.splice(index, 1)[0]!.site
  }

  private check(call: LedgerCall): void {
    const { method, args, site, collection } = call
    if (method === 'setEvent' && this.announced === undefined) this.checkEvent(site)
    const written = this.written.get(collection) ?? new Set()
    const key = writtenKey(call)
    if (key !== undefined) this.written.set(collection, written.add(key))
    let stale: string | undefined
    if (method === 'getState' || method === 'getStates') stale = [args[0] as string].flat().find((each) => written.has(each))
    if (method === 'getStateByRange') {
      const [start, end] = args as [string, string]
      stale = written.values().find((each) => compareUtf8(start, each) <= 0 && (end === '' || compareUtf8(each, end) < 0))
      if (stale !== undefined && isFromTable(site)) return
    }
    if (stale === undefined) return
    const name = collection === undefined ? show(stale) : 'a private key'
    warn(
      'HEDDLE_READ_AFTER_WRITE',
      site,
      `this read does not see the transaction's own write of ${name}; keep the value in a variable`,
    )
  }

  private checkEvent(site: CallSite): void {
    if (this.hasEvent)
      warn('HEDDLE_EVENT_REPLACED', site, 'this event replaces an earlier one, because a transaction has only one')
    this.hasEvent = true
  }
}

/** Only the recorder in the chaincode's own thread knows the line, so that is the one that warns. */
function warn(code: string, site: CallSite, message: string): void {
  const line = lineOf(site)
  if (line === undefined || warned.has(code + line)) return
  warned.add(code + line)
  process.emitWarning(`${line}: ${message}`, { type: 'ChaincodeWarning', code })
}
