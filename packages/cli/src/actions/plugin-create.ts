import { existsSync } from 'node:fs'
import { join, resolve } from 'node:path'
import type { PluginKind } from '@heddle/api/utilities'
import { listFolderSync } from '@heddle/sdk/host'
import { CommandError } from '../errors.ts'
import type { Output } from '../output.ts'
import { packageManagerOf } from '../packages/package-manager.ts'
import { packageFiles, writeFiles } from '../plugin/package-files.ts'
import { BYZANTINE_TEMPLATE, TEMPLATES } from '../plugin/templates.ts'

export interface CreateOptions {
  readonly kind: PluginKind
  readonly byzantine?: true
  readonly folder?: string
  readonly json?: true
}

/** The names that npm accepts for a new package, with its limit of 214 characters. */
const PACKAGE_NAME = /^(?=.{1,214}$)(?:@[a-z0-9][a-z0-9._-]*\/)?([a-z0-9][a-z0-9._-]*)$/

/** `heddle plugin create` */
export async function createPlugin(
  name: string,
  { kind, byzantine, folder: given, json }: CreateOptions,
  output: Output,
): Promise<void> {
  const unscoped = PACKAGE_NAME.exec(name)?.[1]
  if (unscoped === undefined)
    throw new CommandError('COMMAND_BAD_ARGUMENT', `'${name}' is not a package name; use lowercase letters, digits and dashes`)
  if (byzantine && kind !== 'ordering') throw new CommandError('COMMAND_BAD_ARGUMENT', '--byzantine needs --kind ordering')
  const folder = given ?? unscoped
  const manager = packageManagerOf(folder).name
  const files = await packageFiles(name, kind, byzantine ? BYZANTINE_TEMPLATE : TEMPLATES[kind], folder, manager)
  // A hidden file such as .gitignore leaves a folder empty, unless the package has one of the same name.
  if (
    existsSync(folder) &&
    (listFolderSync(folder).length > 0 || Object.keys(files).some((path) => existsSync(join(folder, path))))
  )
    throw new CommandError('COMMAND_FILE_EXISTS', `${folder} is not empty; choose another folder with --folder`, { folder })
  writeFiles(folder, files)
  if (json) output.json({ name, kind, folder: resolve(folder), files: Object.keys(files) })
  else output.print(`Created ${name} in ${folder}. Next:\n  cd ${folder}\n  ${manager} install\n  ${manager} test\n`)
}
