import { existsSync, statSync } from 'node:fs'
import { join } from 'node:path'
import process from 'node:process'
import { writeLogLine } from '@heddle/api/utilities'
import type { BuildContext } from '../../builder.ts'
import { checkInstalled } from './dependencies.ts'
import { findDependency, findFile, type Manifest } from './manifest.ts'

const BUILD_SCRIPTS = ['build', 'compile', 'prestart']
/** TypeScript's errors for unused declarations, and any error in the declarations of a dependency. */
const HARMLESS_ERROR = /error TS(6133|6138|6192|6196|6198|6199|6205):|(^|[/\\])node_modules[/\\][^(]*\.d\.[cm]?ts\(/

/** Returns whether a project's entry point is the output of a build. */
export function isCompiled(folder: string, entry: string): boolean {
  return existsSync(join(folder, 'tsconfig.json')) || /^(\.\/)?(dist|build|out)\//.test(entry)
}

/** Returns whether a project has a build script or a TypeScript configuration. */
export function hasBuild(folder: string, { scripts }: Manifest): boolean {
  return BUILD_SCRIPTS.some((name) => name in scripts) || existsSync(join(folder, 'tsconfig.json'))
}

/**
 * Runs the project's build script, or else its TypeScript compiler.
 *
 * The compiler writes its output in spite of errors, and Fabric's test network deploys that output. Projects therefore
 * often have unnoticed errors. Those that cannot affect the output are only printed.
 */
export async function runOwnBuild({ name, folder, run }: BuildContext, { scripts }: Manifest, entry: string): Promise<void> {
  const script = BUILD_SCRIPTS.find((each) => each in scripts)
  if (script === undefined) checkInstalled(folder, ['typescript'])
  const writtenAt = () => statSync(findFile(folder, entry) ?? join(folder, entry), { throwIfNoEntry: false })?.mtimeMs
  const before = writtenAt()
  let harmless: string | undefined
  let harmful: string | undefined
  const onLine = (line: string): void => {
    if (!/error TS\d+:/.test(line)) return
    if (HARMLESS_ERROR.test(line)) harmless = line
    else harmful ??= line
  }
  try {
    if (script === undefined) await run(process.execPath, [join(findDependency(folder, 'typescript')!, 'bin', 'tsc')], { onLine })
    else await run('npm', ['run', script, '--silent'], { onLine })
  } catch (error) {
    // The message has only the end of the output, and later errors often follow from the first.
    const { message } = error as Error
    if (harmful !== undefined && !message.includes(harmful))
      throw new Error(`${message}\nThe compiler's first error: ${harmful}`, { cause: error })
    if (harmless === undefined || harmful !== undefined || writtenAt() === before) throw error
    writeLogLine(`[${name}] ignoring compiler errors that do not affect the output, such as: ${harmless}`)
  }
}
