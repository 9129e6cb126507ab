/** Polls until `holds` returns undefined. Otherwise it returns what is still missing, which goes into the timeout error. */
export async function eventually(what: string, holds: () => string | undefined, milliseconds = 120_000): Promise<void> {
  const end = performance.now() + milliseconds
  for (;;) {
    const missing = holds()
    if (missing === undefined) return
    if (performance.now() > end) throw new Error(`${what}: not within ${milliseconds / 1000} s: ${missing}`)
    await new Promise((resolve) => setTimeout(resolve, 20))
  }
}
