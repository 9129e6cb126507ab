import { Worker } from 'node:worker_threads'
import { ChaincodeError } from '@heddle/api/chaincode-runtime'
import type { Clock } from '@heddle/api/utilities'
import { writeLogLine } from '@heddle/api/utilities'
import { LOAD_TIMEOUT_MS, THREAD_STACK_MB } from './limits.ts'
import type { Program } from './program/program.ts'
import type { Base, FromThread, Step, ThreadSetup, ToThread } from './thread/protocol.ts'

let knownBase: Base | undefined

/** The peer's handle of a thread that runs one chaincode. Chaincode cannot end the thread, only its own invocation. */
export class SandboxThread {
  /** Resolves when the chaincode is loaded. */
  readonly ready: Promise<Program>
  private readonly setup: ThreadSetup
  private readonly worker: Worker
  private readonly waiting = new Map<number, PromiseWithResolvers<Step>>()
  private readonly loading = Promise.withResolvers<Program>()
  private endReason: ChaincodeError | undefined

  constructor(setup: ThreadSetup, clock: Clock) {
    const { name } = setup
    this.setup = setup
    this.worker = new Worker(
      new URL(import.meta.url.endsWith('.ts') ? './thread/worker.ts' : './thread/worker.js', import.meta.url),
      {
        name: `sandbox ${name}`,
        workerData: { setup, knownBase },
        // Flags such as `--input-type` would make a thread fail.
        execArgv: [],
        resourceLimits: { stackSizeMb: THREAD_STACK_MB },
      },
    )
    const loadFailed = (reason: string) =>
      new ChaincodeError('CHAINCODE_LOAD_FAILED', `chaincode ${name} could not be loaded in the sandbox: ${reason}`, {
        chaincode: name,
      })
    const timer = clock.setTimer(
      LOAD_TIMEOUT_MS,
      () => void this.terminate(loadFailed(`it took more than ${LOAD_TIMEOUT_MS} ms`)),
    )
    this.ready = this.loading.promise.finally(() => timer.cancel())
    this.worker.on('message', (message: FromThread) => {
      if (message[0] === 'failed') return this.end(loadFailed(message[1]))
      this.print(message[0] === 'ready' ? message[2] : message[2].output)
      if (message[0] === 'ready') {
        knownBase ??= message[3]
        this.loading.resolve(message[1])
      } else {
        this.waiting.get(message[1])?.resolve(message[2])
        this.waiting.delete(message[1])
      }
      if (this.waiting.size === 0 && !this.isEnded) this.worker.unref()
    })
    this.worker.on('error', (cause: Error) => {
      // Rejecting has no effect once the chaincode is loaded.
      this.loading.reject(loadFailed(cause.message))
      const message = `the sandbox thread of chaincode ${name} failed: ${cause.message}`
      this.end(new ChaincodeError('CHAINCODE_INTERRUPTED', message, { chaincode: name }, { cause }))
    })
  }

  get isEnded(): boolean {
    return this.endReason !== undefined
  }

  /** Starts or continues an invocation, and returns its next step. */
  request(message: ToThread): Promise<Step> {
    if (this.endReason !== undefined) return Promise.reject(this.endReason)
    const step = Promise.withResolvers<Step>()
    this.worker.postMessage(message)
    this.waiting.set(message[1], step)
    this.worker.ref()
    return step.promise
  }

  /** Frees the engine of an invocation that waits for replies. */
  drop(id: number): void {
    this.worker.postMessage(['drop', id] satisfies ToThread)
  }

  async terminate(reason: ChaincodeError): Promise<void> {
    this.end(reason)
    this.worker.ref()
    await this.worker.terminate()
  }

  private end(reason: ChaincodeError): void {
    this.endReason ??= reason
    this.loading.reject(reason)
    for (const step of this.waiting.values()) step.reject(reason)
    this.waiting.clear()
  }

  /** Standard output belongs to the application. */
  private print(output: string): void {
    if (output === '') return
    const prefix = `[${this.setup.name} ${this.setup.mspId}] `
    for (const line of output.split('\n')) writeLogLine(prefix + line)
  }
}
