import { HeddleError } from '@heddle/sdk'

/** How long a call is retried while nodes are unavailable. */
const RETRY_TIMEOUT_MS = 90_000
/** The delay before the next attempt. */
const RETRY_DELAY_MS = 50

/**
 * Retries a call according to the `duty` of its errors. `retry` means that nothing happened, and `ask-status` that the
 * outcome is unknown. Repeating the call is safe in both cases, because the ledger commits a transaction only once. Any
 * other error is thrown.
 */
export async function withRetry<T>(call: () => Promise<T>): Promise<T> {
  for (const deadline = performance.now() + RETRY_TIMEOUT_MS; ; ) {
    try {
      return await call()
    } catch (error) {
      const isRetryable = error instanceof HeddleError && (error.duty === 'retry' || error.duty === 'ask-status')
      if (!isRetryable || performance.now() > deadline) throw error
    }
    await new Promise((resolve) => setTimeout(resolve, RETRY_DELAY_MS))
  }
}
