import type { ChaincodeInstance, ChaincodeRuntime } from '@heddle/api'
import type { ChaincodeResponse, ChaincodeSource, Invocation, LedgerAccess } from '@heddle/api/chaincode-runtime'
import { ChaincodeError } from '@heddle/api/chaincode-runtime'
import type { Clock } from '@heddle/api/utilities'
import { type ChaincodeSetup, ChaincodeThread, type Task } from './chaincode-thread.ts'
import type { IsolateKind } from './isolate.ts'

/** The options of the built-in plugin `worker`. */
export interface WorkerRuntimeOptions {
  /**
   * The threads for each chaincode. More threads run more invocations in parallel, and each has its own copy of the
   * chaincode's variables.
   */
  readonly threads?: number
  /** The limit in megabytes for a thread's heap, and separately for its buffers. A thread that exceeds it is terminated. */
  readonly memoryLimit?: number
  /**
   * The milliseconds in which a thread must answer a heartbeat after an invocation timed out, or be terminated as stuck
   * in a loop.
   */
  readonly grace?: number
}

const DEFAULTS: Required<WorkerRuntimeOptions> = { threads: 1, memoryLimit: 256, grace: 100 }

/** How often an invocation is retried on another thread because its thread exited before starting it. */
const MAX_RETRIES = 1

/**
 * Runs each chaincode in its own threads or processes, so that it cannot stop the host. An endless loop is terminated at the
 * timeout; process.exit and memory exhaustion terminate only the thread, which is then replaced. The other invocations in
 * it fail with CHAINCODE_INTERRUPTED. It accepts only chaincode modules.
 */
export class PooledRuntime implements ChaincodeRuntime {
  readonly name: string
  private readonly kind: IsolateKind
  private readonly mspId: string
  private readonly clock: Clock
  private readonly options: Required<WorkerRuntimeOptions>
  private readonly pools = new Set<WorkerPool>()
  private stopped = false

  /** @param mspId the result of the stub's `getMspID` */
  constructor(kind: IsolateKind, mspId: string, clock: Clock, options: WorkerRuntimeOptions) {
    this.name = kind.name
    this.kind = kind
    this.mspId = mspId
    this.clock = clock
    this.options = { ...DEFAULTS, ...options }
  }

  async start(): Promise<void> {}

  async stop(): Promise<void> {
    this.stopped = true
    await Promise.all([...this.pools].map((pool) => pool.close()))
  }

  async load(name: string, source: ChaincodeSource): Promise<ChaincodeInstance> {
    if (this.stopped) throw new ChaincodeError('CHAINCODE_RUNTIME_STOPPED', 'the runtime was stopped')
    if (source.kind !== 'module') {
      const what = source.kind === 'object' ? 'an object of this thread' : `a ${source.kind}`
      const message = `chaincode ${name} is ${what}; a ${this.name} needs a module, or use another runtime`
      throw new ChaincodeError('CHAINCODE_LOAD_FAILED', message, { chaincode: name })
    }
    const setup = { name, url: source.url, export: source.export, mspId: this.mspId }
    const pool = new WorkerPool(this.kind, setup, this.options, this.clock, () => this.pools.delete(pool))
    this.pools.add(pool)
    try {
      await pool.warmUp()
    } catch (error) {
      await pool.close()
      throw error
    }
    return pool
  }
}

/** The threads of one chaincode. */
class WorkerPool implements ChaincodeInstance {
  private readonly kind: IsolateKind
  private readonly setup: ChaincodeSetup
  private readonly options: Required<WorkerRuntimeOptions>
  private readonly clock: Clock
  private readonly closed: () => void
  private readonly threads: ChaincodeThread[] = []
  /** The threads with a pending heartbeat. */
  private readonly pinged = new WeakSet<ChaincodeThread>()
  private isClosed = false

  constructor(
    kind: IsolateKind,
    setup: ChaincodeSetup,
    options: Required<WorkerRuntimeOptions>,
    clock: Clock,
    closed: () => void,
  ) {
    this.kind = kind
    this.setup = setup
    this.options = options
    this.clock = clock
    this.closed = closed
  }

  async warmUp(): Promise<void> {
    await this.spawn().ready
  }

  invoke(invocation: Invocation, ledger: LedgerAccess, signal: AbortSignal): Promise<ChaincodeResponse> {
    return this.attempt(invocation, ledger, signal, MAX_RETRIES)
  }

  async close(): Promise<void> {
    this.isClosed = true
    const reason = new ChaincodeError('CHAINCODE_RUNTIME_STOPPED', 'the runtime of the chaincode was stopped')
    await Promise.all(this.threads.map((thread) => thread.terminate(reason)))
    this.closed()
  }

  private async attempt(
    invocation: Invocation,
    ledger: LedgerAccess,
    signal: AbortSignal,
    retries: number,
  ): Promise<ChaincodeResponse> {
    if (this.isClosed) throw new ChaincodeError('CHAINCODE_RUNTIME_STOPPED', 'the runtime of the chaincode was stopped')
    const thread = this.pick()
    await thread.ready
    signal.throwIfAborted()
    return new Promise((resolve, reject) => {
      let abandon = (): void => {}
      const onAbort = (): void => {
        abandon()
        this.checkLiveness(thread)
        reject(signal.reason)
      }
      const settle =
        <T>(then: (value: T) => void) =>
        (value: T) => {
          signal.removeEventListener('abort', onAbort)
          then(value)
        }
      const task: Task = {
        invocation,
        ledger,
        resolve: settle(resolve),
        reject: settle(reject),
        retry: settle((reason: ChaincodeError) => {
          // The thread reports its exit only later, and the next attempt must not pick it again.
          this.remove(thread)
          if (retries > 0 && !signal.aborted) resolve(this.attempt(invocation, ledger, signal, retries - 1))
          else reject(reason)
        }),
      }
      signal.addEventListener('abort', onAbort, { once: true })
      abandon = thread.run(task).abandon
    })
  }

  /** Returns the least loaded thread, or a new one if all are busy and the limit allows it. */
  private pick(): ChaincodeThread {
    let best: ChaincodeThread | undefined
    for (const thread of this.threads) if (best === undefined || thread.load < best.load) best = thread
    if (best === undefined || (best.load > 0 && this.threads.length < this.options.threads)) return this.spawn()
    return best
  }

  private spawn(): ChaincodeThread {
    const thread = new ChaincodeThread(this.kind, this.setup, { memoryLimit: this.options.memoryLimit }, this.clock)
    this.threads.push(thread)
    void thread.ended.then(() => this.remove(thread))
    return thread
  }

  private remove(thread: ChaincodeThread): void {
    const at = this.threads.indexOf(thread)
    if (at >= 0) this.threads.splice(at, 1)
  }

  /** Checks a thread after a timeout. If it answers a heartbeat it is merely waiting; otherwise it is in an endless loop. */
  private checkLiveness(thread: ChaincodeThread): void {
    if (this.pinged.has(thread)) return
    this.pinged.add(thread)
    const expired = (): void => {
      if (!thread.isEnded && thread.wasCollecting()) {
        timer = this.clock.setTimer(this.options.grace, expired)
        return
      }
      this.remove(thread)
      const message = `the ${this.kind.name} of chaincode ${this.setup.name} was in an endless loop and was terminated`
      void thread.terminate(new ChaincodeError('CHAINCODE_CRASHED', message, { chaincode: this.setup.name }))
    }
    let timer = this.clock.setTimer(this.options.grace, expired)
    thread.ping(() => {
      timer.cancel()
      this.pinged.delete(thread)
      if (!thread.hasTooManyAbandoned) return
      this.remove(thread)
      void thread.terminate(
        new ChaincodeError('CHAINCODE_CRASHED', `the ${this.kind.name} held too many abandoned invocations and was terminated`),
      )
    })
  }
}

/** The schemas of {@link WorkerRuntimeOptions}. */
export const POOL_OPTIONS = {
  threads: {
    type: 'integer',
    minimum: 1,
    maximum: 64,
    default: DEFAULTS.threads,
    description: 'Threads for each chaincode.',
  },
  memoryLimit: {
    type: 'integer',
    minimum: 16,
    maximum: 65536,
    default: DEFAULTS.memoryLimit,
    description:
      'Limit in megabytes for the heap of a thread, and separately for its buffers; a thread that exceeds it is terminated.',
  },
  grace: {
    type: 'integer',
    minimum: 1,
    maximum: 60000,
    default: DEFAULTS.grace,
    description: 'Milliseconds in which a thread must answer a heartbeat after a timeout, or be terminated as stuck in a loop.',
  },
} as const
