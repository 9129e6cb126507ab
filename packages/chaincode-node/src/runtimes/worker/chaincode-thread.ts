import { setImmediate, setTimeout } from 'node:timers'
import type { ChaincodeResponse, HistoryPage, Invocation, LedgerAccess, QueryPage } from '@heddle/api/chaincode-runtime'
import { ChaincodeError } from '@heddle/api/chaincode-runtime'
import { interrupted } from '@heddle/api/internal/ports/chaincode-errors'
import type { Awaitable, Clock } from '@heddle/api/utilities'
import { InFlightMap, writeLogLine } from '@heddle/api/utilities'
import {
  compact,
  type LedgerOperation,
  type LedgerReply,
  ledgerReply,
  plainError,
  restoredError,
} from '../../shim/ledger-messages.ts'
import type { Isolate, IsolateKind } from './isolate.ts'
import { MemoryMonitor } from './memory-monitor.ts'
import { packInvocation } from './packed-invocation.ts'
import {
  batching,
  COLLECTION,
  Collection,
  EXITED_BY,
  type FromWorker,
  markStarted,
  mayHaveStarted,
  PROGRESS_BYTES,
  type ToWorker,
  type WorkerSetup,
} from './protocol.ts'

/** The timeout for loading a module, equal to Fabric's for an invocation. A module may have an endless loop at its top level. */
const LOAD_TIMEOUT_MS = 30_000

/** How long an idle thread keeps the process alive. */
const IDLE_LINGER_MS = 100

/** The chaincode that a thread runs. */
export type ChaincodeSetup = Omit<WorkerSetup, 'progress'>

export interface ThreadLimits {
  /** The heap limit in megabytes. */
  readonly memoryLimit: number
}

export interface Task {
  readonly invocation: Invocation
  readonly ledger: LedgerAccess
  resolve(response: ChaincodeResponse): void
  reject(error: unknown): void
  /** Runs the task on another thread, because this one exited before starting it. */
  retry(reason: ChaincodeError): void
}

interface Running extends Task {
  failure: unknown
}

/** The thread that runs one chaincode, in the peer's process or in its own. It exits at the first crash, and its pool replaces it. */
export class ChaincodeThread {
  private readonly isolate: Isolate
  private readonly memory: MemoryMonitor
  private readonly name: string
  private readonly running = new InFlightMap<number, Running>()
  private readonly pings = new Set<() => void>()
  private readonly post = batching<ToWorker>((messages) => this.postBatch(messages))
  private count = 0
  private readonly progress = new Int32Array(new SharedArrayBuffer(PROGRESS_BYTES))
  /** The number of abandoned invocations, which may still hold memory in the thread. */
  private abandoned = 0
  private exitReason: ChaincodeError | undefined
  private terminated: Promise<unknown> | undefined
  private lingerTimer: NodeJS.Timeout | undefined
  /** Resolves when the chaincode is loaded; rejects with CHAINCODE_LOAD_FAILED. */
  readonly ready: Promise<void>
  /** Resolves when the thread has exited, for any reason. */
  readonly ended: Promise<void>

  constructor(kind: IsolateKind, setup: ChaincodeSetup, limits: ThreadLimits, clock: Clock) {
    this.name = setup.name
    // Standard output belongs to the application, so chaincode output goes to standard error with a prefix that names
    // its source.
    const print = (line: string): void => writeLogLine(`[${setup.name} ${setup.mspId}] ${line}`)
    this.memory = new MemoryMonitor(
      () => this.isolate.usedMegabytes(),
      limits.memoryLimit,
      clock,
      (used) => {
        const data = { chaincode: setup.name, used, limit: limits.memoryLimit }
        const message = `chaincode ${setup.name} used ${used} MB of memory, more than its limit of ${limits.memoryLimit} MB`
        void this.terminate(new ChaincodeError('CHAINCODE_CRASHED', message, data))
      },
    )
    const ready = Promise.withResolvers<void>()
    const ended = Promise.withResolvers<void>()
    this.ready = ready.promise
    this.ended = ended.promise
    // A load failure goes to the callers that await `ready`, and there may be none.
    this.ready.catch(() => {})
    const onMessage = (message: FromWorker): void => {
      if (message?.[0] === 'ready') {
        loading.cancel()
        this.unrefIfIdle()
        ready.resolve()
      } else if (message?.[0] === 'failed') {
        ready.reject(restoredError(message[1]))
        void this.isolate.terminate()
      } else this.receive(message)
    }
    const onExit = (code: number | undefined, cause: unknown): void => {
      loading.cancel()
      const crash = this.exitReason ?? crashed(kind, this.name, code, cause)
      ready.reject(
        new ChaincodeError(
          'CHAINCODE_LOAD_FAILED',
          `chaincode ${this.name} exited while loading: ${crash.message}`,
          {},
          { cause: crash },
        ),
      )
      if (this.running.size > 0 && crash.code === 'CHAINCODE_CRASHED') print(crash.message)
      this.end(crash)
      ended.resolve()
    }
    const events = { message: onMessage, line: print, exit: onExit }
    this.isolate = kind.start({ ...setup, progress: this.progress }, limits.memoryLimit, events)
    const loading = clock.setTimer(LOAD_TIMEOUT_MS, () => {
      const message = `chaincode ${setup.name} did not load within ${LOAD_TIMEOUT_MS} ms`
      ready.reject(new ChaincodeError('CHAINCODE_LOAD_FAILED', message, { chaincode: setup.name }))
      void this.isolate.terminate()
    })
  }

  get load(): number {
    return this.running.size
  }

  get hasTooManyAbandoned(): boolean {
    return this.abandoned > 100
  }

  get isEnded(): boolean {
    return this.exitReason !== undefined
  }

  /** Sends an invocation to the thread, and returns a handle for abandoning it. */
  run(task: Task): { abandon(): void } {
    const id = ++this.count
    if (this.exitReason !== undefined) {
      task.retry(this.forBystanders(this.exitReason))
      return { abandon: () => {} }
    }
    if (this.running.size === 0) {
      this.isolate.keepAlive(true)
      this.memory.start()
    }
    this.running.set(id, { ...task, failure: undefined })
    this.post(['invoke', id, packInvocation(task.invocation)])
    return {
      abandon: () => {
        if (!this.running.has(id)) return
        this.abandoned++
        this.forget(id)
      },
    }
  }

  /** Sends a heartbeat. The callback runs when the thread responds. */
  ping(alive: () => void): void {
    this.pings.add(alive)
    this.post(['ping'])
  }

  /** Returns whether the thread has been collecting garbage since the last call. A thread in an endless loop never gets to do that. */
  wasCollecting(): boolean {
    return Atomics.compareExchange(this.progress, COLLECTION, Collection.FINISHED, Collection.NONE) !== Collection.NONE
  }

  /** Terminates the thread. Started invocations fail; the others are retried on another thread. */
  async terminate(reason: ChaincodeError): Promise<void> {
    this.exitReason ??= reason
    // Terminate only once, because Node adds a listener for every call.
    this.terminated ??= this.isolate.terminate()
    await this.terminated
  }

  private receive(message: FromWorker): void {
    try {
      this.dispatch(message)
    } catch (cause) {
      void this.terminate(
        new ChaincodeError('CHAINCODE_CRASHED', `chaincode ${this.name} sent a malformed message from its worker`, {}, { cause }),
      )
    }
  }

  private dispatch(message: FromWorker): void {
    if (message[0] === 'pong') {
      for (const alive of this.pings) alive()
      this.pings.clear()
    } else if (message[0] === 'operations') this.operate(message[1], message[2])
    else if (message[0] === 'done') this.finish(message[1], message[2], message[3], message[4])
    else if (message[0] === 'blocked') setImmediate(() => this.isolate.unblock())
    else if (message[0] === 'batch') for (const each of message[1]) this.dispatch(each)
  }

  private finish(
    id: number,
    operations: readonly LedgerOperation[],
    response: ChaincodeResponse | undefined,
    error: Parameters<typeof restoredError>[0] | undefined,
  ): void {
    const task = this.running.get(id)
    if (task === undefined) return
    for (const operation of operations) this.apply(task, operation)
    this.forget(id)
    if (error !== undefined)
      task.reject(error.code === undefined ? new ChaincodeError('CHAINCODE_CRASHED', error.message) : restoredError(error))
    else if (task.failure !== undefined) task.reject(task.failure)
    else task.resolve(response!)
  }

  /** Executes the chaincode's ledger operations. Synchronous results are sent back in one message. */
  private operate(id: number, operations: readonly LedgerOperation[]): void {
    const task = this.running.get(id)
    if (task === undefined) return
    // A process that is killed cannot say so itself.
    markStarted(this.progress, id)
    const answers: LedgerReply[] = []
    for (const operation of operations) {
      // An earlier operation may have aborted the transaction.
      if (!this.running.has(id)) return
      const number = operation[0]
      if (number === 0) {
        this.apply(task, operation)
        continue
      }
      const value = attempt(task.ledger, operation)
      if (value instanceof Promise) void value.then((outcome) => this.answer(id, [ledgerReply(task.ledger, number, ...outcome)]))
      else answers.push(ledgerReply(task.ledger, number, value[0], value[1]))
    }
    if (answers.length > 0) this.answer(id, answers)
  }

  private answer(id: number, answers: readonly LedgerReply[]): void {
    if (this.running.has(id)) this.post(['answers', id, answers])
  }

  /** Applies a write, which gets no reply. The first write that fails fails the invocation. */
  private apply(task: Running, operation: LedgerOperation): void {
    if (task.failure !== undefined) return
    try {
      const done = call(task.ledger, operation)
      if (done instanceof Promise) {
        done.catch((error: unknown) => {
          task.failure ??= error
        })
      }
    } catch (error) {
      task.failure = error
    }
  }

  private forget(id: number): void {
    this.running.delete(id)
    if (this.running.size > 0 || this.isEnded) return
    this.memory.stop()
    // Wait briefly, because the chaincode's last output arrives after its response.
    this.lingerTimer ??= setTimeout(() => {
      this.lingerTimer = undefined
      this.unrefIfIdle()
    }, IDLE_LINGER_MS).unref()
  }

  /** Lets the process exit while the thread is idle. A terminating thread stays referenced, because a caller awaits its exit. */
  private unrefIfIdle(): void {
    if (this.running.size === 0 && !this.isEnded) this.isolate.keepAlive(false)
  }

  private end(reason: ChaincodeError): void {
    this.exitReason ??= reason
    this.memory.stop()
    const tasks = [...this.running.keys()].map((id) => [id, this.running.get(id)!] as const)
    // Without a report, any invocation may be the cause. After a timeout the cause is the abandoned one, so those that have not used
    // the ledger yet can run again.
    if (!this.isolate.hasReportedProgress && this.abandoned === 0) for (const [id] of tasks) markStarted(this.progress, id)
    const started = tasks.filter(([id]) => mayHaveStarted(this.progress, id))
    // Without a known cause, only an invocation that had the thread to itself is blamed.
    const alone = started.length === 1 && this.abandoned === 0 ? started[0]![0] : undefined
    const culprit = Atomics.load(this.progress, EXITED_BY) || alone
    this.running.clear()
    this.pings.clear()
    for (const [id, task] of tasks) {
      if (!mayHaveStarted(this.progress, id)) task.retry(this.forBystanders(reason))
      else task.reject(id === culprit ? reason : this.forBystanders(reason))
    }
  }

  private forBystanders(reason: ChaincodeError): ChaincodeError {
    return reason.code === 'CHAINCODE_CRASHED' ? interrupted(this.name) : reason
  }

  private postBatch(messages: readonly ToWorker[]): void {
    try {
      this.isolate.post(messages)
    } catch (cause) {
      const message = `a reply to chaincode ${this.name} could not be sent to its worker`
      void this.terminate(new ChaincodeError('CHAINCODE_CRASHED', message, {}, { cause }))
    }
  }
}

type Outcome = readonly [ok: boolean, value: unknown]

function attempt(ledger: LedgerAccess, operation: LedgerOperation): Awaitable<Outcome> {
  try {
    const value = call(ledger, operation)
    if (value instanceof Promise) return value.then((result) => [true, portableValue(result)] as const, toFailure)
    return [true, portableValue(value)]
  } catch (error) {
    return toFailure(error)
  }
}

/** Calls a ledger method after checking its name, because chaincode can post arbitrary messages to its thread's port. */
function call(ledger: LedgerAccess, operation: LedgerOperation): unknown {
  const method = operation[1]
  if (!LEDGER_METHODS.has(method))
    throw new ChaincodeError('CHAINCODE_BAD_ARGUMENT', `the ledger has no method ${String(method)}`)
  return (ledger[method] as (...args: readonly unknown[]) => unknown).apply(ledger, operation.slice(2))
}

const LEDGER_METHODS: ReadonlySet<string> = new Set<keyof LedgerAccess>([
  'getState',
  'getStates',
  'putState',
  'deleteState',
  'getStateMetadata',
  'putStateMetadata',
  'getStateByRange',
  'getQueryResult',
  'getHistoryForKey',
  'queryNext',
  'queryClose',
  'getPrivateDataHash',
  'purgePrivateData',
  'invokeChaincode',
  'setEvent',
])

function toFailure(error: unknown): Outcome {
  return [false, portableValue(plainError(error))]
}

/** Copies the arrays in a value. A view would be sent with its whole buffer, which may hold anything of the peer's. */
function portableValue(value: unknown): unknown {
  if (value instanceof Uint8Array) return compact(value)
  if (value instanceof Map) return new Map([...value].map(([name, each]) => [name, portableValue(each)]))
  if (Array.isArray(value)) return value.map(portableValue)
  if (typeof value !== 'object' || value === null) return value
  if ('results' in value) return { ...value, results: packed((value as QueryPage | HistoryPage).results) }
  return Object.fromEntries(Object.entries(value).map(([name, each]) => [name, portableValue(each)]))
}

/** Moves the values of a page into one buffer, because a buffer for each would cost more than finding it. */
function packed(results: readonly { readonly value: Uint8Array }[]): object[] {
  const buffer = new Uint8Array(results.reduce((sum, { value }) => sum + value.length, 0))
  let end = 0
  return results.map((result) => {
    buffer.set(result.value, end)
    end += result.value.length
    return { ...result, value: buffer.subarray(end - result.value.length, end) }
  })
}

function crashed(kind: IsolateKind, name: string, code: number | undefined, cause: unknown): ChaincodeError {
  const why = cause instanceof Error ? cause.message : `it exited with code ${code}`
  return new ChaincodeError(
    'CHAINCODE_CRASHED',
    `the ${kind.name} of chaincode ${name} crashed: ${why}`,
    { chaincode: name, exitCode: code },
    { cause },
  )
}
