import type { Random } from '@heddle/api/utilities'
import type { Transaction } from '@heddle/client'
import type { Gateway } from '@heddle/sdk'
import { CHANNEL } from './network.ts'

const WORKERS = 16
const BACKOFF_MS = 50

/** Clients outside the orderer processes. Each resends a transaction until it is acknowledged, and then sends the next. */
export class Load {
  /** The IDs of the transactions that an orderer acknowledged. */
  readonly acknowledged = new Set<string>()
  /** The error counts by code. */
  readonly refused = new Map<string, number>()
  private readonly gateways: readonly Gateway[]
  private readonly random: Random
  private readonly work: Promise<unknown>
  private isStopping = false
  private isOver = false
  private count = 0
  private waiting: (() => void)[] = []

  constructor(gateways: readonly Gateway[], random: Random) {
    this.gateways = gateways
    this.random = random
    this.work = Promise.all(Array.from({ length: WORKERS }, () => this.worker()))
  }

  /** Resolves with true at the next acknowledgment, or with false after the timeout. */
  next(milliseconds: number): Promise<boolean> {
    return new Promise((resolve) => {
      const timer = setTimeout(() => resolve(false), milliseconds)
      this.waiting.push(() => {
        clearTimeout(timer)
        resolve(true)
      })
    })
  }

  /** Stops sending new transactions. Resolves with whether the pending ones were acknowledged before the timeout. */
  async end(milliseconds: number): Promise<boolean> {
    this.isStopping = true
    let timer: NodeJS.Timeout | undefined
    const late = new Promise<boolean>((resolve) => {
      timer = setTimeout(() => resolve(false), milliseconds)
    })
    const done = await Promise.race([this.work.then(() => true), late])
    clearTimeout(timer)
    this.isOver = true
    return done
  }

  /**
   * Commits one more transaction and returns its block number, which is at or after everything acknowledged so far.
   * Copies of resent transactions may still arrive in later blocks.
   */
  async last(): Promise<number> {
    const contract = this.gateways[0]!.channel(CHANNEL).contract('kv')
    for (;;) {
      try {
        const transaction = await contract.newProposal('put', 'last', '').endorse()
        const { blockNumber } = await (await transaction.submit()).getStatus()
        return blockNumber
      } catch (error) {
        this.note(error)
        await pause()
      }
    }
  }

  private async worker(): Promise<void> {
    while (!this.isStopping) {
      const count = this.count++
      const gateway = this.gateways[count % this.gateways.length]!
      let transaction: Transaction
      try {
        transaction = await gateway.channel(CHANNEL).contract('kv').newProposal('put', `key${count}`, `value ${count}`).endorse()
      } catch (error) {
        this.note(error)
        await pause()
        continue
      }
      // Sometimes send the same bytes twice concurrently. Only one copy may be valid.
      const twice = this.random.float() < 0.05
      await Promise.all([this.send(transaction), twice ? this.send(transaction) : undefined])
    }
  }

  private async send(transaction: Transaction): Promise<void> {
    while (!this.isOver) {
      try {
        await transaction.submit()
        this.acknowledged.add(transaction.getTransactionId())
        for (const notify of this.waiting.splice(0)) notify()
        return
      } catch (error) {
        this.note(error)
        await pause()
      }
    }
  }

  private note(error: unknown): void {
    const code = (error as { code?: string }).code ?? String(error)
    this.refused.set(code, (this.refused.get(code) ?? 0) + 1)
  }
}

const pause = (): Promise<void> => new Promise((resolve) => setTimeout(resolve, BACKOFF_MS))
