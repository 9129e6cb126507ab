// Advice is data, from which its text is rendered. A person and a program therefore follow the same steps.

import type { RemedyStep } from './channel-status.ts'
import { isPlainWord } from './node-progress.ts'

/**
 * Returns the step that runs a command, or a note in its place if a value is not a plain word.
 *
 * @param command its name, such as `channel recover`
 * @param options by name. `true` is a flag, a list repeats the option, and an undefined value is left out.
 */
export function commandStep(
  command: string,
  options: Readonly<Record<string, string | number | true | readonly string[] | undefined>> = {},
  at?: string,
): RemedyStep {
  const given = Object.entries(options).flatMap(([name, values = []]) => [values].flat().map((value) => ({ name, value })))
  if (!given.every(({ value }) => isPlainWord(String(value))))
    return { note: `the command "${command}" is not shown, because it would contain an unknown or unusual name` }
  const words = given.flatMap(({ name, value }) => (value === true ? `--${name}` : [`--${name}`, String(value)]))
  return { run: [...command.split(' '), ...words], at }
}

/** Returns the steps that stop nodes, do something meanwhile, and start them again. */
export function whileStopped(nodes: readonly string[], ...steps: readonly RemedyStep[]): RemedyStep[] {
  return [{ stop: nodes }, ...steps, { start: nodes }]
}

/**
 * Returns advice as text, with each command between backticks.
 *
 * @param quote prepares an argument for a shell. Those that `commandStep` returns need no quotes.
 */
export function describeAdvice(
  { steps, alternative }: { readonly steps: readonly RemedyStep[]; readonly alternative?: readonly RemedyStep[] | undefined },
  quote = (word: string): string => word,
): string {
  const describe = (step: RemedyStep): string => {
    if ('stop' in step) return `stop ${step.stop.join(', ')}`
    if ('start' in step) return `start ${step.start.join(', ')}`
    if ('note' in step) return step.note
    return `run \`heddle ${step.run.map(quote).join(' ')}\`${step.at === undefined ? '' : ` on the machine of ${step.at}`}`
  }
  // A condition must not read like one more step.
  return [steps, ...(alternative === undefined ? [] : [alternative])]
    .map((each) =>
      each
        .map(describe)
        .join('; ')
        .replace(/^(only if [^;]*);/, '$1:'),
    )
    .join('. Or else, ')
}
