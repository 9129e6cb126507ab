const now = Promise.resolve()

/** Queues a microtask. Unlike `queueMicrotask`, it also works under Jest's fake timers. */
export function microtask(task: () => void): void {
  void now.then(task)
}
