import { existsSync, type FSWatcher, fstatSync, readdirSync, statSync, watch } from 'node:fs'
import { join, normalize, relative, sep } from 'node:path'
import { goModuleOf, isJavaOutput } from '../chaincode/project.ts'
import { WATCH_DEBOUNCE_MS } from '../limits.ts'
import type { ChaincodeProject } from './project.ts'

/** Like {@link watchSources}, for the files that a project's build reads. */
export function watchProject({ folder, type, main = '' }: Omit<ChaincodeProject, 'name'>, changed: () => void): () => void {
  if (type === 'golang') return watchSources(goModuleOf(folder) ?? folder, changed)
  if (type === 'java') return watchSources(folder, changed, (path) => isJavaOutput(relative(folder, path).split(sep)))
  // A compiler writes into the top folder of `main`, or else among the sources. Chaincode may log to its working directory.
  const [top = ''] = normalize(main).split(sep)
  const output = /^(dist|build|out)$/.test(top) ? join(folder, top) : undefined
  const isAmongSources = output === undefined && existsSync(join(folder, 'tsconfig.json'))
  const written = isAmongSources ? /\.([cm]?js|map|d\.[cm]?ts|tsbuildinfo|log)$|\blib[/\\].*\.json$/ : /\.(tsbuildinfo|log)$/
  return watchSources(folder, changed, (path) => path === output || written.test(relative(folder, path)))
}

/**
 * Calls `changed` after files in a folder change, ignoring the output of builds and package managers.
 *
 * Each directory is watched separately. Where the system has no recursive watch, Node would first scan every file,
 * including thousands in node_modules.
 *
 * @returns a function that stops watching
 */
export function watchSources(folder: string, changed: () => void, isIgnored = (_path: string) => false): () => void {
  let timer: NodeJS.Timeout | undefined
  const watchers = new Map<string, FSWatcher>()
  const forget = (folder: string): void => {
    for (const [path, watcher] of watchers) {
      if (path !== folder && !path.startsWith(`${folder}${sep}`)) continue
      watcher.close()
      watchers.delete(path)
    }
  }
  const follow = (path: string): void => {
    try {
      const watcher = watch(path, (event, name) => {
        if (name === null || IGNORED.test(name) || isIgnored(join(path, name)) || isOwnOutput(join(path, name))) return
        // The entry was created, removed or replaced, so any existing watcher may be stale.
        if (event === 'rename') {
          forget(join(path, name))
          follow(join(path, name))
        }
        clearTimeout(timer)
        timer = setTimeout(changed, WATCH_DEBOUNCE_MS)
      })
      watcher.on('error', () => forget(path))
      watchers.set(path, watcher)
      for (const entry of readdirSync(path, { withFileTypes: true }))
        if (entry.isDirectory() && !IGNORED.test(entry.name) && !isIgnored(join(path, entry.name))) follow(join(path, entry.name))
    } catch (error) {
      forget(path)
      if (!IGNORED_ERRORS.includes((error as NodeJS.ErrnoException).code ?? '')) throw error
    }
  }
  follow(folder)
  return () => {
    clearTimeout(timer)
    forget(folder)
  }
}

/** Returns whether this process prints into a file. Reporting one change would then cause the next. */
function isOwnOutput(path: string): boolean {
  try {
    const { dev, ino } = statSync(path, { bigint: true })
    return [1, 2].map((fd) => fstatSync(fd, { bigint: true })).some((stream) => stream.dev === dev && stream.ino === ino)
  } catch {
    return false
  }
}

/** The path is a file, no longer exists, or is not readable. */
const IGNORED_ERRORS = ['ENOTDIR', 'ENOENT', 'EACCES', 'EPERM']

const IGNORED = /^(node_modules|dist|coverage|\..*)$|~$/
