import type { Cancellation } from '@heddle/api/internal/concurrency/cancellation'

interface Waiter<T> {
  resolve(value: T): void
  reject(error: unknown): void
}

/**
 * A result that is settled once; later attempts are ignored. Unlike a deferred promise, it allocates nothing until a
 * caller waits.
 */
export class OneShot<T> {
  private value: T | undefined
  private error: Error | undefined
  private isSettled = false
  /** There is nearly always one waiter, which needs no Set. */
  private first: Waiter<T> | undefined
  private others: Set<Waiter<T>> | undefined

  get settled(): boolean {
    return this.isSettled
  }

  /** Whether any caller is waiting. */
  get awaited(): boolean {
    return this.first !== undefined || (this.others !== undefined && this.others.size > 0)
  }

  resolve(value: T): void {
    if (this.isSettled) return
    this.isSettled = true
    this.value = value
    this.first?.resolve(value)
    for (const each of this.others ?? []) each.resolve(value)
    this.first = undefined
    this.others = undefined
  }

  reject(error: Error): void {
    if (this.isSettled) return
    this.isSettled = true
    this.error = error
    this.first?.reject(error)
    for (const each of this.others ?? []) each.reject(error)
    this.first = undefined
    this.others = undefined
  }

  /** Waits for the result. If canceled first, it removes the waiter and rejects with the cancellation reason. */
  wait(cancellation?: Cancellation): Promise<T> {
    if (this.isSettled) return this.error === undefined ? Promise.resolve(this.value as T) : Promise.reject(this.error)
    return new Promise((resolve, reject) => {
      const waiter: Waiter<T> = { resolve, reject }
      if (this.first === undefined) this.first = waiter
      else {
        this.others ??= new Set()
        this.others.add(waiter)
      }
      cancellation?.notify((reason) => {
        if (this.first === waiter) this.first = undefined
        else this.others?.delete(waiter)
        reject(reason)
      })
    })
  }
}
