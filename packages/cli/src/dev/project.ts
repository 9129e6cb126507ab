import { basename, resolve } from 'node:path'
import type { ProjectType } from '@heddle/api/chaincode-runtime'
import { typeOfProject } from '../chaincode/project.ts'
import { readManifest } from '../packages/manifest.ts'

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
 * @throws CommandError COMMAND_NO_CHAINCODE, COMMAND_BAD_ARGUMENT
 */
export async function readProject(given: string): Promise<ChaincodeProject> {
  const folder = resolve(given)
  const type = await typeOfProject(folder)
  const name = type === 'node' ? readManifest(folder).name : undefined
  return { folder, type, name: nameOf(String(name ?? basename(folder))) }
}

/** Derives a chaincode name (letters, digits, dashes and underscores) from a package name, which may have a scope. */
function nameOf(packageName: string): string {
  const name = packageName
    .replace(/^@[^/]*\//, '')
    .replace(/[^\w-]+/g, '-')
    .replace(/^[-_]+|[-_]+$/g, '')
  return name === '' ? 'chaincode' : name
}
