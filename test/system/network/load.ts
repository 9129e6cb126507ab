import { type Contract, HeddleError } from '@heddle/sdk'

/** The results of a load's transactions. */
export interface Outcome {
  /** The keys whose transactions were reported as committed. */
  readonly acknowledged: readonly string[]
  /** The error counts by code. */
  readonly failed: ReadonlyMap<string, number>
  /** The duration of the slowest transaction, in milliseconds. */
  readonly longest: number
}

/** Clients that each submit transactions serially, every one to a new key, until they are stopped. */
export class Load {
  private readonly acknowledged: string[] = []
  private readonly failed = new Map<string, number>()
  private readonly clients: Promise<void>[]
  private longest = 0
  private ended = false
  private wake: () => void = () => {}
  private next = 0

  /** @param prefix The prefix of the keys. */
  constructor(contracts: readonly Contract[], prefix: string, clients = 8) {
    this.clients = Array.from({ length: clients }, (_, i) => this.run(contracts[i % contracts.length]!, prefix))
  }

  /** Resolves when this many more transactions have been committed. */
  async more(count: number): Promise<void> {
    const goal = this.acknowledged.length + count
    const end = Date.now() + 60_000
    while (this.acknowledged.length < goal) {
      if (Date.now() > end)
        throw new Error(`${this.acknowledged.length} of ${goal} after a minute: ${JSON.stringify([...this.failed])}`)
      await new Promise<void>((resolve) => {
        this.wake = resolve
        setTimeout(resolve, 1000)
      })
    }
  }

  async end(): Promise<Outcome> {
    this.ended = true
    await Promise.all(this.clients)
    return { acknowledged: this.acknowledged, failed: this.failed, longest: Math.round(this.longest) }
  }

  private async run(contract: Contract, prefix: string): Promise<void> {
    while (!this.ended) {
      const key = `${prefix}${this.next++}`
      const startedAt = performance.now()
      try {
        await contract.submit('put', key, 'value')
        this.acknowledged.push(key)
        this.wake()
      } catch (error) {
        const code = error instanceof HeddleError ? error.code : `untyped ${(error as Error).message}`
        this.failed.set(code, (this.failed.get(code) ?? 0) + 1)
        // A node is down, so back off briefly.
        await new Promise((resolve) => setTimeout(resolve, 50))
      }
      this.longest = Math.max(this.longest, performance.now() - startedAt)
    }
  }
}
