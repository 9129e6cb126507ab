/** The callers that wait for something to change, such as the height of a chain. Each checks its own condition when it is woken. */
export class Waiters {
  private waiting = new Set<() => void>()

  get size(): number {
    return this.waiting.size
  }

  /** Calls `wake` once, at the next call of {@link wakeAll}. */
  add(wake: () => void): void {
    this.waiting.add(wake)
  }

  /** Resolves at the next call of {@link wakeAll}, or when the signal aborts. The signal must not have aborted yet. */
  wait(signal?: AbortSignal): Promise<void> {
    return new Promise((resolve) => {
      const wake = (): void => {
        this.waiting.delete(wake)
        signal?.removeEventListener('abort', wake)
        resolve()
      }
      this.waiting.add(wake)
      signal?.addEventListener('abort', wake)
    })
  }

  wakeAll(): void {
    const { waiting } = this
    this.waiting = new Set()
    for (const wake of waiting) wake()
  }
}
