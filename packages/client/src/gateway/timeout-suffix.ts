/**
 * Returns the end of a step's timeout message, depending on whether the step timed out or its caller aborted it.
 *
 * @param problems what the connection has reported about its peers
 */
export function timeoutSuffix(signal: AbortSignal | undefined, problems: readonly string[] = []): string {
  return `${signal?.aborted === true ? 'before it was aborted' : 'in time'}${problemList(problems)}`
}

export function problemList(problems: readonly string[]): string {
  return problems.map((problem) => `\n  ${problem}`).join('')
}
