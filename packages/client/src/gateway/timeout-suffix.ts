import type { StepTimeouts } from './options.ts'

/**
 * Returns the end of a step's timeout message, which names the limit unless the caller has aborted the step.
 *
 * @param problems what the connection has reported about the nodes
 */
export function timeoutSuffix(
  timeouts: StepTimeouts,
  step: keyof StepTimeouts,
  signal: AbortSignal | undefined,
  problems: readonly string[] = [],
): string {
  const ending = signal?.aborted === true ? 'before it was aborted' : `in time (timeouts.${step} is ${timeouts[step]} ms)`
  return [ending, ...problems].join('\n  ')
}
