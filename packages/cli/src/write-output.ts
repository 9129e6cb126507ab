import { writeFile } from 'node:fs/promises'
import { CommandError } from './errors.ts'

/**
 * Writes a file that the user named.
 *
 * @throws CommandError COMMAND_FILE_EXISTS unless `force` is set; COMMAND_BAD_ARGUMENT
 */
export async function writeOutput(file: string, content: Uint8Array | string, force = false): Promise<void> {
  await writeFile(file, content, { flag: force ? 'w' : 'wx' }).catch((cause: NodeJS.ErrnoException) => {
    if (cause.code === 'EEXIST')
      throw new CommandError('COMMAND_FILE_EXISTS', `${file} already exists`, { path: file }, { cause })
    throw new CommandError('COMMAND_BAD_ARGUMENT', `${file} cannot be written: ${cause.message}`, { path: file }, { cause })
  })
}
