import { existsSync, readdirSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join, resolve } from 'node:path'
import process from 'node:process'
import { fileURLToPath, pathToFileURL } from 'node:url'
import type { OrderingSubject } from '@heddle/testkit/simulator'

/**
 * A subject that runs its own simulation. `simulate` receives the arguments other than `--plugin NAME` and returns the
 * exit status.
 */
export interface CustomSimulation {
  readonly name: string
  simulate(args: readonly string[]): Promise<number>
}

/** What the simulator tests: an ordering plugin, or a simulation that runs itself. */
type Subject = OrderingSubject | CustomSimulation

/** Whether a subject runs its own simulation. */
export function isCustomSimulation(subject: Subject): subject is CustomSimulation {
  return 'simulate' in subject
}

/** The repository root. */
export const root = resolve(fileURLToPath(new URL('../../..', import.meta.url)))

/**
 * Resolves a subject's module by short name in this repository, by path or by package.
 * @throws RangeError if it does not exist.
 */
export function subjectUrl(name: string): string {
  for (const folder of [`consensus-${name}`, name]) {
    const file = join(root, 'packages', folder, 'sim', 'subject.ts')
    if (/^[a-z0-9-]+$/.test(name) && existsSync(file)) return pathToFileURL(file).href
  }
  const path = resolve(name)
  if (/[./\\]/.test(name) && existsSync(path)) return pathToFileURL(path).href
  try {
    return pathToFileURL(createRequire(join(process.cwd(), 'x.js')).resolve(name)).href
  } catch {
    throw new RangeError(
      `unknown subject ${name}; use one of ${subjectNames().join(', ')}, or a path or package that exports one`,
    )
  }
}

/** Returns the short names of this repository's subjects. */
export function subjectNames(): string[] {
  return readdirSync(join(root, 'packages'))
    .filter((folder) => existsSync(join(root, 'packages', folder, 'sim', 'subject.ts')))
    .map((folder) => folder.replace(/^consensus-/, ''))
}

export async function loadSubject(name: string): Promise<Subject> {
  const module = (await import(subjectUrl(name))) as { default?: Subject }
  const subject = module.default
  if (subject === undefined || !('plugin' in subject || 'simulate' in subject))
    throw new RangeError(`${name} has no subject as its default export`)
  return subject
}
