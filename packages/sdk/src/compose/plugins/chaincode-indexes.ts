import { existsSync } from 'node:fs'
import { readdir, readFile } from 'node:fs/promises'
import { dirname, join, relative, sep } from 'node:path'
import { fileURLToPath } from 'node:url'
import { ConfigError } from '@heddle/api/internal/config/errors'
import { isForeignEntry } from '@heddle/api/internal/files/list-folder'
import type { ChaincodeIndex } from '@heddle/api/internal/ports/state-db'
import type { ChaincodeConfig } from '@heddle/core/internal/config/definition'
import { INDEX_FOLDER, isFieldName, isIndexFile, parseIndexFiles } from '@heddle/core/internal/lifecycle/packages/index-files'
import { chaincodeModule } from './chaincode-source.ts'

/**
 * Returns the indexes of a configured chaincode: those in its configuration, and those in the META-INF folder of its code.
 *
 * @param base the URL against which relative paths are resolved
 * @throws ConfigError CONFIG_INVALID for an index that cannot be used
 */
export async function indexesOf(chaincode: ChaincodeConfig, base: string | undefined): Promise<readonly ChaincodeIndex[]> {
  const folder = await codeFolder(chaincode, base)
  const { indexes, problems } = parseIndexFiles(folder === undefined ? new Map() : await indexFiles(folder))
  const messages = problems.map((problem) => `in ${folder}, ${problem}`)
  for (const field of chaincode.indexes.flatMap(({ fields }) => fields))
    if (!isFieldName(field)) messages.push(`a part of the indexed field ${JSON.stringify(field)} is empty`)
  if (messages.length === 0) return [...chaincode.indexes, ...indexes]
  const path = `chaincodes.${chaincode.name}`
  throw new ConfigError('CONFIG_INVALID', `${path}: ${messages.join('; ')}`, {
    problems: messages.map((message) => ({ path, message })),
  })
}

/** Returns the project's folder, or the nearest folder from that of the module up to that of its package.json, if it has indexes. */
async function codeFolder({ name, module, project }: ChaincodeConfig, base: string | undefined): Promise<string | undefined> {
  if (project !== undefined) return existsSync(join(project, INDEX_FOLDER)) ? project : undefined
  const url = module === undefined ? '' : await chaincodeModule(name, module, base)
  if (!url.startsWith('file:')) return undefined
  for (let folder = dirname(fileURLToPath(url)); ; folder = dirname(folder)) {
    if (existsSync(join(folder, INDEX_FOLDER))) return folder
    if (existsSync(join(folder, 'package.json')) || folder === dirname(folder)) return undefined
  }
}

async function indexFiles(folder: string): Promise<Map<string, Uint8Array>> {
  const files = new Map<string, Uint8Array>()
  try {
    for (const entry of await readdir(join(folder, INDEX_FOLDER), { recursive: true, withFileTypes: true })) {
      const path = relative(folder, join(entry.parentPath, entry.name)).replaceAll(sep, '/')
      if (isIndexFile(path) && !isForeignEntry(entry)) files.set(path, await readFile(join(folder, path)))
    }
  } catch (cause) {
    const message = `the index files in ${join(folder, INDEX_FOLDER)} cannot be read: ${(cause as Error).message}`
    throw new ConfigError('CONFIG_INVALID', message, { folder }, { cause })
  }
  return files
}
