import process from 'node:process'
import { SAMPLE_BURST } from './limits.ts'

/**
 * Returns a function that decides whether to record spans of a transaction. Nodes with the same rate choose the same transactions, because
 * they go by the ID. A client can search for IDs that are chosen, so the function also accepts at most twice its rate of all calls.
 *
 * The rate is OTEL_TRACES_SAMPLER_ARG, and 1 without a valid one.
 */
export function transactionSampler(
  { OTEL_TRACES_SAMPLER: sampler, OTEL_TRACES_SAMPLER_ARG: argument }: NodeJS.ProcessEnv = process.env,
): (transactionId: string) => boolean {
  const rate = sampler?.endsWith('always_off') ? 0 : Number(argument?.trim() || 1)
  if (!(rate >= 0 && rate < 1)) return () => true
  let credit = SAMPLE_BURST
  return (transactionId) => {
    credit = Math.min(credit + 2 * rate, SAMPLE_BURST)
    if (credit < 1 || !(Number.parseInt(transactionId.slice(0, 7), 16) < rate * 16 ** 7)) return false
    credit--
    return true
  }
}
