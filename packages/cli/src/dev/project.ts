import { readFile } from 'node:fs/promises'
import { basename, join, resolve } from 'node:path'
import type { ProjectType } from '@heddle/api/chaincode-runtime'
import { typeOfProject } from '../chaincode/project.ts'
import { CommandError } from '../errors.ts'

/** A folder with a chaincode project. */
export interface ChaincodeProject {
  readonly folder: string
  /** The default chaincode name. */
  readonly name: string
  readonly type: ProjectType
}

/**
 * Detects the language and the name of the project in a folder.
 *
 * @throws CommandError COMMAND_NO_CHAINCODE
 */
export async function readProject(given: string): Promise<ChaincodeProject> {
  const folder = resolve(given)
  const type = await typeOfProject(folder)
  if (type !== 'node') return { folder, type, name: nameOf(basename(folder)) }
  const path = join(folder, 'package.json')
  try {
    const { name = basename(folder) } = JSON.parse(await readFile(path, 'utf8'))
    return { folder, type, name: nameOf(String(name)) }
  } catch (cause) {
    throw new CommandError('COMMAND_NO_CHAINCODE', `${path} is not JSON: ${(cause as Error).message}`, { folder }, { cause })
  }
}

/** Derives a chaincode name (letters, digits, dashes and underscores) from a package name, which may have a scope. */
function nameOf(packageName: string): string {
  const name = packageName
    .replace(/^@[^/]*\//, '')
    .replace(/[^\w-]+/g, '-')
    .replace(/^[-_]+|[-_]+$/g, '')
  return name === '' ? 'chaincode' : name
}
