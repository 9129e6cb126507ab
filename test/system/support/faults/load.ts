import { setTimeout as pause } from 'node:timers/promises'
import { HeddleError } from '@heddle/sdk'

/** After a failure a node is probably down. */
const BACKOFF_MS = 50
const POLL_INTERVAL_MS = 10
const STALL_TIMEOUT_MS = 120_000

/** The errors that a client may get during a fault. */
const TOLERANCES = {
  none: () => false,
  /** Those that tell the client to retry, or to ask for the status. */
  transient: (error: unknown) => error instanceof HeddleError && ['retry', 'ask-status'].includes(error.duty),
  typed: (error: unknown) => error instanceof HeddleError,
  any: () => true,
}

export interface LoadOptions {
  /** The number of writes that each client keeps in flight. */
  readonly loops: number
  /** Any other error ends the load, and fails its waits. */
  readonly tolerates: keyof typeof TOLERANCES
  /** The pause between two writes of one loop. */
  readonly pauseMs?: number
  /** A wait fails after this long without an acknowledgment. */
  readonly stallTimeoutMs?: number
}

/** Repeats an attempt until it succeeds, and records its errors as failures of the client. */
type Retry = <T>(attempt: (count: number) => Promise<T>) => Promise<T>

/** Writes a new key, which begins with the client's name, and resolves with what the network has acknowledged. */
export type Write<Receipt> = (key: string, retry: Retry) => Promise<Receipt>

/** Several loads may write to one ledger. */
let keys = 0

/** Clients that write new keys until they are stopped, and remember what was acknowledged. */
export class Load<Receipt = unknown> {
  readonly acknowledged = new Map<string, Receipt>()
  readonly failures: { readonly client: string; readonly error: Error & Partial<Pick<HeddleError, 'code' | 'duty'>> }[] = []
  private readonly options: LoadOptions
  private readonly counts = new Map<string, number>()
  private running = 0
  private isStopping = false
  private fatal: Error | undefined

  constructor(options: LoadOptions) {
    this.options = options
  }

  /** Starts a client. */
  add(client: string, write: Write<Receipt>): this {
    this.counts.set(client, 0)
    for (let i = 0; i < this.options.loops; i++) void this.run(client, write)
    return this
  }

  /** Waits until this many more writes have been acknowledged, to any of the clients. */
  more(count: number): Promise<void> {
    const goal = this.acknowledged.size + count
    return this.until(`${count} more writes are acknowledged`, () => Math.max(0, goal - this.acknowledged.size))
  }

  /** Waits until each client has completed a write that it began after this call. */
  progress(): Promise<void> {
    const goals = [...this.counts].map(([client, count]) => [client, count + this.options.loops + 1] as const)
    const missing = () => goals.reduce((sum, [client, goal]) => sum + Math.max(0, goal - this.counts.get(client)!), 0)
    return this.until('each client commits again', missing)
  }

  /** Begins no more writes, and waits for those in flight. */
  stop(): Promise<void> {
    this.isStopping = true
    return this.until('the writes in flight end', () => this.running)
  }

  /** Gives up the writes in flight without waiting for them. */
  [Symbol.dispose](): void {
    this.fatal ??= new Error('the load was abandoned')
  }

  toString(): string {
    const kinds = Map.groupBy(this.failures, ({ client, error }) => `${error.code ?? error.message} at ${client}`)
    return [`${this.acknowledged.size} acknowledged`, ...Array.from(kinds, ([kind, { length }]) => `${length} ${kind}`)].join(
      ', ',
    )
  }

  /** @param missing a number that falls to 0 */
  private async until(what: string, missing: () => number): Promise<void> {
    const { stallTimeoutMs = STALL_TIMEOUT_MS } = this.options
    for (let least = Infinity, deadline = 0; ; await pause(POLL_INTERVAL_MS)) {
      if (this.fatal !== undefined) throw this.fatal
      if (missing() === 0) return
      if (missing() < least) [least, deadline] = [missing(), performance.now() + stallTimeoutMs]
      if (performance.now() > deadline)
        throw new Error(`timed out waiting until ${what}: ${this}`, { cause: this.failures.at(-1)?.error })
    }
  }

  private async run(client: string, write: Write<Receipt>): Promise<void> {
    const retry: Retry = async (attempt) => {
      for (let count = 0; ; count++)
        try {
          return await attempt(count)
        } catch (error) {
          await this.fail(client, error)
          if (this.fatal !== undefined) throw error
        }
    }
    this.running++
    while (!this.isStopping && this.fatal === undefined) {
      const key = `${client}-${keys++}`
      try {
        this.acknowledged.set(key, await write(key, retry))
        this.counts.set(client, this.counts.get(client)! + 1)
      } catch (error) {
        await this.fail(client, error)
      }
      if (this.options.pauseMs !== undefined) await pause(this.options.pauseMs)
    }
    this.running--
  }

  private fail(client: string, error: unknown): Promise<void> {
    this.failures.push({ client, error: error as Error })
    if (!TOLERANCES[this.options.tolerates](error))
      this.fatal ??= new Error(`a call of the ${client} client failed: ${error}`, { cause: error })
    return pause(BACKOFF_MS)
  }
}
