import { existsSync } from 'node:fs'
import { readFile, writeFile } from 'node:fs/promises'
import { basename, dirname, join, resolve } from 'node:path'
import { CommandError } from './errors.ts'

/**
 * Writes a file that the user named.
 *
 * @param replaces whether an existing file may be replaced, or a pattern by which to recognize an earlier output of the command
 * @throws CommandError COMMAND_FILE_EXISTS, COMMAND_BAD_ARGUMENT
 */
export async function writeOutput(file: string, content: Uint8Array | string, replaces: boolean | RegExp = false): Promise<void> {
  const force = typeof replaces === 'boolean' ? replaces : replaces.test(await readFile(file, 'utf8').catch(() => ''))
  await writeFile(file, content, { flag: force ? 'w' : 'wx' }).catch((cause: NodeJS.ErrnoException) => {
    if (cause.code === 'EEXIST')
      throw new CommandError('COMMAND_FILE_EXISTS', `${file} already exists`, { path: file }, { cause })
    const reason =
      cause.code === 'ENOENT' || cause.code === 'ENOTDIR'
        ? `the folder ${dirname(file)} does not exist; create it first`
        : cause.message
    throw new CommandError('COMMAND_BAD_ARGUMENT', `${file} cannot be written: ${reason}`, { path: file }, { cause })
  })
}

/** Keeps a backup or a snapshot out of Git, if it is written into a repository. */
export async function ignoreOutput(path: string): Promise<void> {
  const isInRepository = (folder: string): boolean =>
    existsSync(join(folder, '.git')) || (dirname(folder) !== folder && isInRepository(dirname(folder)))
  const folder = dirname(resolve(path))
  if (isInRepository(folder)) await (await import('@heddle/sdk/host')).ignoreInGit(folder, [basename(path)])
}
