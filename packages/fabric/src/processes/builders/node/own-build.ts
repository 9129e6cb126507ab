import { existsSync, readFileSync, statSync } from 'node:fs'
import { join } from 'node:path'
import process from 'node:process'
import { setTimeout } from 'node:timers/promises'
import { writeLogLine } from '@heddle/api/utilities'
import type { BuildContext } from '../../builder.ts'
import { checkInstalled } from './dependencies.ts'
import { findDependency, findFile, type Manifest } from './manifest.ts'

const BUILD_SCRIPTS = ['build', 'compile', 'prestart']
/** TypeScript's errors for unused declarations, and any error in the declarations of a dependency. */
const HARMLESS_ERROR = /error TS(6133|6138|6192|6196|6198|6199|6205):|(^|[/\\])node_modules[/\\][^(]*\.d\.[cm]?ts\(/

/** The chaincode's processes start in this time, and the compiler would compete with them for the cores. */
const TYPE_CHECK_DELAY_MS = 1_000
const MAX_PRINTED_ERRORS = 10
/** The newest type check of each folder, which the next one ends. */
const typeChecks = new Map<string, AbortController>()

/** Returns whether a project's entry point is the output of a build. */
export function isCompiled(folder: string, entry: string): boolean {
  return existsSync(join(folder, 'tsconfig.json')) || /^(\.\/)?(dist|build|out)\//.test(entry)
}

/** Returns whether a project has a build script or a TypeScript configuration. */
export function hasBuild(folder: string, { scripts }: Manifest): boolean {
  return BUILD_SCRIPTS.some((name) => name in scripts) || existsSync(join(folder, 'tsconfig.json'))
}

/** Returns whether the build would write nothing, because Node.js runs the project's TypeScript as it is. */
export function onlyChecksTypes(folder: string, { scripts }: Manifest): boolean {
  const file = join(folder, 'tsconfig.json')
  return (
    !BUILD_SCRIPTS.some((name) => name in scripts) &&
    existsSync(file) &&
    /^[^/\n]*"noEmit"\s*:\s*true/m.test(readFileSync(file, 'utf8'))
  )
}

/** Prints a project's type errors once its chaincode runs, so that a reload need not wait for the compiler. */
export function checkTypesLater({ name, folder, run }: BuildContext): void {
  checkInstalled(folder, ['typescript'])
  typeChecks.get(folder)?.abort()
  const outdated = new AbortController()
  const { signal } = outdated
  typeChecks.set(folder, outdated)
  const errors: string[] = []
  const onLine = (line: string): void => void (/error TS\d+:/.test(line) && !HARMLESS_ERROR.test(line) && errors.push(line))
  setTimeout(TYPE_CHECK_DELAY_MS, undefined, { ref: false, signal })
    .then(() => run(process.execPath, [compilerOf(folder)], { onLine, signal }))
    .catch(() => {
      if (signal.aborted) return
      for (const line of errors.slice(0, MAX_PRINTED_ERRORS)) writeLogLine(`[${name}] ${line}`)
    })
}

const compilerOf = (folder: string): string => join(findDependency(folder, 'typescript')!, 'bin', 'tsc')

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
    if (script === undefined) await run(process.execPath, [compilerOf(folder)], { onLine })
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
