import type { ChaincodeInstance } from '@heddle/api'
import type { ChaincodeResponse, ChaincodeSource, Invocation, LedgerAccess } from '@heddle/api/chaincode-runtime'
import { sha256Hex } from '@heddle/api/model'
import { messageOf } from '@heddle/api/utilities'
import { RESPONSE_CODE } from '../shim/response.ts'
import { checkDeterminism } from './determinism.ts'
import { LeakCheck } from './leak-check.ts'
import { loadCopy } from './module-copy.ts'
import { Perturbation } from './perturbation.ts'
import { Recorder } from './recorder.ts'
import { unpackTrace } from './remote-trace.ts'

export interface DebugOptions {
  readonly traces: boolean
  /** Needs a runtime that runs the chaincode on this thread. */
  readonly determinism: boolean
  readonly source: ChaincodeSource
  /** The warnings about private values that were printed. The peers of a network share them. */
  readonly warned: Set<string>
  load(source: ChaincodeSource): Promise<ChaincodeInstance>
}

/** Further functions share one copy. */
const MAX_COPIES = 32
/** Clients choose the names in a warning, so the number of different ones needs a limit. */
const MAX_WARNINGS = 1_000

/**
 * A chaincode of a test or development network. It adds traces to failures, refuses to endorse a result that is not deterministic, and
 * warns about private values in a result.
 */
export class DebuggedChaincode implements ChaincodeInstance {
  private readonly inner: ChaincodeInstance
  private readonly options: DebugOptions
  private readonly copies = new Map<string, Promise<ChaincodeInstance>>()

  constructor(inner: ChaincodeInstance, options: DebugOptions) {
    this.inner = inner
    this.options = options
  }

  get notReadyReason(): string | undefined {
    return this.inner.notReadyReason
  }

  async invoke(invocation: Invocation, ledger: LedgerAccess, signal: AbortSignal): Promise<ChaincodeResponse> {
    const { traces, determinism } = this.options
    const isChecked = determinism && invocation.isEvaluated !== true
    const leaks = invocation.isEvaluated === true ? undefined : new LeakCheck(invocation)
    const recorder = new Recorder(ledger, isChecked ? Number.POSITIVE_INFINITY : undefined, leaks)
    const response = await this.inner.invoke({ ...invocation, isTraced: traces }, recorder.ledger, signal)
    // The endorser reports a malformed response.
    if (!(response?.payload instanceof Uint8Array)) return response
    if (response.status >= RESPONSE_CODE.ERRORTHRESHOLD)
      return traces ? { trace: recorder.trace(response.thrown), ...unpackTrace(response) } : response
    for (const message of leaks?.findings(response) ?? []) this.warnOnce(message)
    if (!isChecked) return response
    const calls = recorder.end()
    await checkDeterminism(await this.copyFor(invocation), invocation, { calls, response }, signal)
    return response
  }

  async close(): Promise<void> {
    await this.inner.close()
    for (const copy of await Promise.all(this.copies.values())) if (copy !== this.inner) await copy.close()
  }

  private warnOnce(message: string): void {
    const { warned } = this.options
    if (warned.has(message) || warned.size >= MAX_WARNINGS) return
    warned.add(message)
    process.emitWarning(message, { type: 'ChaincodeWarning', code: 'HEDDLE_PRIVATE_VALUE_IN_BLOCK' })
  }

  /** Each function has its own copy of the code. Like a peer that has restarted, the copy lacks what other functions left in memory. */
  private copyFor({ chaincode, args }: Invocation): Promise<ChaincodeInstance> {
    const { source, load } = this.options
    const own = sha256Hex(...args.slice(0, 1)).slice(0, 8)
    const id = this.copies.has(own) || this.copies.size < MAX_COPIES ? own : 'shared'
    if (!this.copies.has(id)) {
      // A peer may load the code on another day. The copy outlives this invocation, and so ignores its signal.
      const loadLater = (copy: ChaincodeSource) => new Perturbation(1).run(() => load(copy), new AbortController().signal)
      const loading =
        source.kind === 'module' ? loadCopy(source.url, id, (url) => loadLater({ ...source, url })) : loadLater(source)
      const fallBack = (error: unknown): ChaincodeInstance => {
        const message = `chaincode ${chaincode} cannot be loaded twice, so its state is checked only in part: ${messageOf(error)}`
        process.emitWarning(message, { type: 'ChaincodeWarning', code: 'HEDDLE_NO_MODULE_COPY' })
        return this.inner
      }
      this.copies.set(id, loading.catch(fallBack))
    }
    return this.copies.get(id)!
  }
}
