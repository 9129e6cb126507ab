import { readFile, stat } from 'node:fs/promises'
import { join } from 'node:path'
import { messageOf } from '../model/errors.ts'
import { pemBlocks } from '../model/pem.ts'
import { listFolder } from './list-folder.ts'
import { decodePem } from './text.ts'

const MAX_FILES = 1000
/** Fabric skips every entry that is not a PEM file. One with such a name is refused, because a skipped revocation list would revoke nobody. */
const PEM_NAME = /(\.(pem|crt|cer|cert|der|crl|key)|_sk)$/i

/**
 * Reads the PEM files in a subfolder of an MSP, in the order of their names. A missing folder has none. Foreign entries, folders
 * and files that are not PEM are skipped.
 *
 * @param invalid creates the error for a message that names `path`
 */
export async function readPemFolder(
  folder: string,
  invalid: (message: string, path: string, cause?: unknown) => Error,
): Promise<{ readonly path: string; readonly text: string }[]> {
  const names = await listFolder(folder).catch((cause: NodeJS.ErrnoException) => {
    if (cause.code === 'ENOENT') return []
    throw invalid(`${folder} cannot be read: ${cause.message}`, folder, cause)
  })
  if (names.length > MAX_FILES) throw invalid(`${folder} holds more than ${MAX_FILES} files`, folder)
  const files = []
  for (const name of names) {
    const path = join(folder, name)
    try {
      if (!PEM_NAME.test(name) && !(await stat(path)).isFile()) continue
      const text = decodePem(await readFile(path))
      if (pemBlocks(text, 1).length > 0) files.push({ path, text })
      else if (PEM_NAME.test(name)) throw new Error('it is not PEM')
    } catch (cause) {
      throw invalid(`${path} cannot be read: ${messageOf(cause)}`, path, cause)
    }
  }
  return files
}
