import { readFile } from 'node:fs/promises'
import { CommandError } from './errors.ts'

/**
 * Reads a file named by the user.
 *
 * @throws CommandError COMMAND_BAD_ARGUMENT
 */
export function readInput(path: string): Promise<Buffer> {
  return readFile(path).catch((cause: Error) => {
    throw new CommandError('COMMAND_BAD_ARGUMENT', `${path} cannot be read: ${cause.message}`, { path }, { cause })
  })
}
