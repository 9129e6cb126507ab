import process from 'node:process'
import { escapeControls } from '@heddle/api/terminal'
import { CommandError } from './errors.ts'

/**
 * Asks the user unless `--yes` was given.
 *
 * @throws CommandError COMMAND_NOT_CONFIRMED
 */
export async function confirm({ yes, json }: { readonly yes?: true; readonly json?: true }, question: string): Promise<void> {
  if (yes === true) return
  if (json === true || process.stdin.isTTY !== true)
    throw new CommandError(
      'COMMAND_NOT_CONFIRMED',
      'cannot ask for confirmation without a terminal; nothing was sent (use --yes)',
    )
  const { createInterface } = await import('node:readline/promises')
  const lines = createInterface({ input: process.stdin, output: process.stderr })
  try {
    const answer = await lines.question(`${escapeControls(question)} [y/N] `)
    if (!/^y(es)?$/i.test(answer.trim())) throw new CommandError('COMMAND_NOT_CONFIRMED', 'nothing was sent')
  } finally {
    lines.close()
  }
}
