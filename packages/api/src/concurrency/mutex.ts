const ignore = (): void => {}

/** Runs asynchronous tasks one at a time, in call order. A task that fails does not affect the tasks queued behind it. */
export class Mutex {
  /** Settles when the last queued task has finished. It never rejects. */
  private tail: Promise<void> = Promise.resolve()

  /** Queues `task` and returns its outcome. The task never starts synchronously, and must not await another `run` of this mutex. */
  run<T>(task: () => T | PromiseLike<T>): Promise<T> {
    const result = this.tail.then(task)
    this.tail = result.then(ignore, ignore)
    return result
  }

  /** Resolves when all tasks queued so far have finished, whether or not they succeeded. */
  idle(): Promise<void> {
    return this.tail
  }
}
