const cleanups = new Set<() => void>()

function cleanUp(): void {
  for (const cleanup of cleanups) cleanup()
  cleanups.clear()
}

/** Runs a synchronous cleanup when this process ends, also by a signal, which bypasses vitest's `afterAll`. */
export function atExit(cleanup: () => void): void {
  if (cleanups.size === 0) {
    process.once('exit', cleanUp)
    for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'])
      process.once(signal, () => {
        cleanUp()
        process.kill(process.pid, signal)
      })
  }
  cleanups.add(cleanup)
}
