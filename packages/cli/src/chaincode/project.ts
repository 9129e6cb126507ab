import { existsSync } from 'node:fs'
import { dirname, join } from 'node:path'
import type { ProjectType } from '@heddle/api/chaincode-runtime'
import { projectType } from '@heddle/sdk/host'
import { CommandError } from '../errors.ts'

/**
 * Detects the language of a chaincode folder.
 *
 * @throws CommandError COMMAND_NO_CHAINCODE
 */
export function typeOfProject(folder: string): Promise<ProjectType> {
  return projectType(folder).catch((cause: Error) => {
    throw new CommandError('COMMAND_NO_CHAINCODE', cause.message, { folder }, { cause })
  })
}

/** Returns the root of the Go module that contains a folder. */
export function goModuleOf(folder: string): string | undefined {
  if (existsSync(join(folder, 'go.mod'))) return folder
  return dirname(folder) === folder ? undefined : goModuleOf(dirname(folder))
}

/** Returns whether Maven, Gradle or an IDE writes a path, given as its segments below the project's folder. */
export function isJavaOutput(segments: readonly string[]): boolean {
  // Below `src`, these are ordinary package names.
  return !segments.includes('src') && /^(target|build|out|dependency-reduced-pom\.xml)$/.test(segments.at(-1)!)
}
