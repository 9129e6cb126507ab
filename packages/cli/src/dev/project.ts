import { basename, resolve } from 'node:path'
import type { ProjectType } from '@heddle/api/chaincode-runtime'
import { declaredContracts } from '@heddle/sdk/host'
import { typeOfProject } from '../chaincode/project.ts'
import { CommandError } from '../errors.ts'
import { readManifest } from '../packages/manifest.ts'

/** A chaincode, and the folder of its project. */
export interface ChaincodeProject {
  readonly folder: string
  /** The chaincode name. */
  readonly name: string
  readonly type: ProjectType
}

/**
 * Returns the chaincodes of the projects in some folders: one for each contract that a project declares, or else one for the project.
 *
 * @param options `name` has the chaincode names in the order of the folders, and `contract` selects among the declared contracts
 * @throws CommandError COMMAND_NO_CHAINCODE, COMMAND_BAD_ARGUMENT; ConfigError CONFIG_INVALID
 */
export async function readProjects(
  folders: readonly string[],
  { name: names = [], contract: selected }: { readonly name?: readonly string[]; readonly contract?: readonly string[] },
): Promise<ChaincodeProject[]> {
  if (folders.length > 0 && names.length > folders.length)
    throw new CommandError('COMMAND_BAD_ARGUMENT', `--name ${names[folders.length]}: more names than folders`)
  const [projects, declared]: [ChaincodeProject[], string[]] = [[], []]
  for (const [i, folder] of folders.map((each) => resolve(each)).entries()) {
    const type = await typeOfProject(folder)
    const contracts = type === 'node' ? declaredContracts(folder) : undefined
    if (contracts === undefined) {
      const own = type === 'node' ? readManifest(folder).name : undefined
      projects.push({ folder, type, name: names[i] ?? nameOf(String(own ?? basename(folder))) })
      continue
    }
    if (names[i] !== undefined)
      throw new CommandError(
        'COMMAND_BAD_ARGUMENT',
        `--name ${names[i]}: the package.json of ${folder} names its contracts; select among them with --contract`,
      )
    declared.push(...contracts.keys())
    for (const name of new Set(selected ?? contracts.keys())) if (contracts.has(name)) projects.push({ folder, type, name })
  }
  const unknown = selected?.find((name) => !declared.includes(name))
  if (unknown === undefined) return projects
  const remedy =
    declared.length === 0 ? 'declare it under "heddle.contracts" in package.json' : `expected one of ${declared.join(', ')}`
  throw new CommandError('COMMAND_BAD_ARGUMENT', `--contract ${unknown}: ${remedy}`)
}

/** Derives a chaincode name (letters, digits, dashes and underscores) from a package name, which may have a scope. */
function nameOf(packageName: string): string {
  const name = packageName
    .replace(/^@[^/]*\//, '')
    .replace(/[^\w-]+/g, '-')
    .replace(/^[-_]+|[-_]+$/g, '')
  return name === '' ? 'chaincode' : name
}
