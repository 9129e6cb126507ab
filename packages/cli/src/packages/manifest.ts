import { existsSync, readFileSync } from 'node:fs'
import { dirname, join, resolve } from 'node:path'
import { fileURLToPath } from 'node:url'
import { decodeText } from '@heddle/api/utilities'
import { CommandError } from '../errors.ts'

/** Packages by name, each with the npm specifier that installs it. */
export type Specifiers = Readonly<Record<string, string>>

/** The content of a package.json. */
export interface Manifest {
  readonly [field: string]: unknown
  readonly name?: string
  readonly version?: string
  readonly main?: string
  readonly scripts?: Readonly<Record<string, string>>
  readonly dependencies?: Specifiers
  readonly optionalDependencies?: Specifiers
  readonly devDependencies?: Specifiers
  readonly peerDependencies?: Specifiers
  readonly peerDependenciesMeta?: Readonly<Record<string, { readonly optional?: boolean }>>
  readonly allowScripts?: Readonly<Record<string, boolean>>
}

export const jsonText = (value: unknown): string => `${JSON.stringify(value, undefined, 2)}\n`

/** @throws CommandError COMMAND_BAD_ARGUMENT if the file is not JSON */
export function readManifest(folder: string, file = 'package.json'): Manifest {
  const path = join(folder, file)
  const bytes = readFileSync(path)
  try {
    return { ...JSON.parse(decodeText(bytes)) }
  } catch (cause) {
    throw new CommandError('COMMAND_BAD_ARGUMENT', `${path} is not valid JSON: ${(cause as Error).message}`, { path }, { cause })
  }
}

/** Returns the folders from `start` upward that contain a file, nearest first. */
export function foldersWith(file: string, start: string): string[] {
  const folder = resolve(start)
  const above = dirname(folder) === folder ? [] : foldersWith(file, dirname(folder))
  return existsSync(join(folder, file)) ? [folder, ...above] : above
}

/** The folder of this package. */
export const CLI_FOLDER = resolve(fileURLToPath(new URL('../..', import.meta.url)))

/** The manifest of this package. All packages of Heddle have its version and engines. */
export const CLI_MANIFEST = readManifest(CLI_FOLDER) as { readonly version: string; readonly engines: Specifiers }
