import { execFileSync } from 'node:child_process'
import { existsSync, lstatSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'

export const root = fileURLToPath(new URL('../..', import.meta.url))
/** VitePress builds the site from this folder. */
export const SOURCES = join(root, 'docs/tooling/.cache/sources')

export const read = (path: string): string => readFileSync(join(root, path), 'utf8')

/** The files of the repository. Git lists them, so that the site cannot publish an ignored file, such as a key in a data folder. Links are left out for the same reason. */
export const files: readonly string[] = listFiles()

function listFiles(): string[] {
  if (!existsSync(join(root, '.git')))
    throw new Error(`The site publishes the files that Git lists. Run \`git init\` in ${root} first.`)
  return execFileSync('git', ['ls-files', '-z', '--cached', '--others', '--exclude-standard'], { cwd: root, encoding: 'utf8' })
    .split('\0')
    .filter((path) => lstatSync(join(root, path), { throwIfNoEntry: false })?.isFile())
    .sort()
}
