import { backoffDelay, type Timer } from '@heddle/api/utilities'
import { DEFAULT_CHAINCODE_LIMITS } from '../chaincode/limits.ts'
import { RegisteredChaincode } from '../chaincode/registered-chaincode.ts'
import type { Launch } from './builder.ts'
import { type ChaincodeProcess, type ProcessDeps, startProcess } from './chaincode-process.ts'
import { INITIAL_RESTART_BACKOFF_MS, MAX_RESTART_BACKOFF_MS, RESTART_WAIT_MS, STABLE_AFTER_MS } from './limits.ts'

export interface SupervisorDeps extends ProcessDeps {
  launch(): Launch | Promise<Launch>
  /** Called after the chaincode was closed and its process has ended. */
  closed(): Promise<void>
}

/** Keeps one process of a chaincode running until the chaincode is closed. Invocations wait during a restart. */
export class Supervisor {
  readonly chaincode: RegisteredChaincode
  private readonly deps: SupervisorDeps
  private current: Promise<ChaincodeProcess> | undefined
  private restartTimer: Timer | undefined
  /** The number of consecutive processes that ended early. */
  private failures = 0
  private isClosed = false

  constructor(deps: SupervisorDeps) {
    this.deps = deps
    this.chaincode = new RegisteredChaincode({
      name: deps.name,
      ids: [deps.id],
      connectTimeout: RESTART_WAIT_MS,
      failedConnectTimeout: RESTART_WAIT_MS,
      concurrent: DEFAULT_CHAINCODE_LIMITS.concurrent,
      clock: deps.clock,
      close: () => this.close(),
    })
  }

  /**
   * Starts a process and resolves when it has registered.
   *
   * @throws Error if it ends first; it is then not restarted
   */
  async start(): Promise<void> {
    const { deps } = this
    this.current = (async () => startProcess(await deps.launch(), this.chaincode, deps))()
    const { registered, ended } = await this.current
    await registered
    const since = deps.clock.monotonic()
    void ended.then((reason) => {
      if (deps.clock.monotonic() - since >= STABLE_AFTER_MS) this.failures = 0
      this.scheduleRestart(reason)
    })
  }

  private scheduleRestart(reason: string): void {
    if (this.isClosed) return
    const { name, clock, logger } = this.deps
    const delay = backoffDelay(++this.failures, INITIAL_RESTART_BACKOFF_MS, MAX_RESTART_BACKOFF_MS)
    logger.warn({ chaincode: name, reason, delay }, 'chaincode process ended; restarting it')
    this.restartTimer = clock.setTimer(delay, () => {
      this.start().catch((error: Error) => this.scheduleRestart(error.message))
    })
  }

  private async close(): Promise<void> {
    this.isClosed = true
    this.restartTimer?.cancel()
    const current = await this.current?.catch(() => undefined)
    current?.kill()
    await current?.ended
    await this.deps.closed()
  }
}
