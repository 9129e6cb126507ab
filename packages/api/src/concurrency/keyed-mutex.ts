/** Runs tasks with the same key one at a time, in call order. Tasks with different keys run concurrently. */
export class KeyedMutex {
  /** For each busy key, a promise that resolves when its last queued task has settled. */
  private readonly last = new Map<string, Promise<void>>()

  async run<T>(key: string, work: () => Promise<T>): Promise<T> {
    const done = Promise.resolve(this.last.get(key)).then(work)
    const settled = done.then(
      () => {},
      () => {},
    )
    this.last.set(key, settled)
    try {
      return await done
    } finally {
      if (this.last.get(key) === settled) this.last.delete(key)
    }
  }
}
