import { type FSWatcher, fstatSync, readdirSync, statSync, unwatchFile, watch, watchFile } from 'node:fs'
import { join, relative, sep } from 'node:path'
import { Mutex } from '@heddle/api/utilities'
import { goModuleOf, isJavaOutput } from '../chaincode/project.ts'
import { isWithin } from '../is-within.ts'
import { MAX_WATCH_DELAY_MS, WATCH_DEBOUNCE_MS, WATCH_POLL_INTERVAL_MS } from '../limits.ts'
import { collectionsFile } from './deployment.ts'
import { digestOf, inputsOf, isIgnoredName } from './inputs.ts'
import type { ChaincodeProject } from './project.ts'

/**
 * Calls `deploy` after the content of a file that the chaincode loads has changed. Calls run one at a time.
 *
 * @param collections the collections file, if it is not the project's own
 * @param deploy resolves to whether it succeeded, and never rejects
 * @returns a function that stops watching
 */
export function watchProject(
  project: ChaincodeProject,
  collections: string | undefined,
  deploy: () => Promise<boolean>,
): () => void {
  const { folder, type } = project
  const root = (type === 'golang' ? goModuleOf(folder) : undefined) ?? folder
  const mutex = new Mutex()
  const polled = new Set<string>()
  let [hasFailed, isStopped] = [false, false]
  let files: readonly string[] = []
  const scan = (): string => {
    files = [...inputsOf(project), collectionsFile(project, collections) ?? []].flat().filter((path) => !isOwnOutput(path))
    // A file outside the project is polled, because its folder may be of any size.
    for (const path of files.filter((each) => !isWithin(root, each) && !polled.has(each))) {
      polled.add(path)
      watchFile(path, { interval: WATCH_POLL_INTERVAL_MS }, onPolled)
    }
    return digestOf(files)
  }
  const check = (paths: readonly string[]): void =>
    void mutex.run(async () => {
      if (isStopped) return
      const before = digest
      digest = scan()
      // The compiler checks the whole project, so the mistake that failed a build may be in a file that the chaincode does not load.
      // Saving a file again also retries, for a cause outside the project.
      const mayBeFixed = hasFailed && paths.some((path) => files.includes(path) || /(?<!\.d)\.[cm]?tsx?$/.test(path))
      if (digest !== before || mayBeFixed) hasFailed = !(await deploy())
    })
  const onPolled = (): void => check([])
  const unwatch = watchSources(root, check, (path) => type === 'java' && isJavaOutput(relative(folder, path).split(sep)))
  let digest = scan()
  return () => {
    isStopped = true
    unwatch()
    for (const path of polled) unwatchFile(path, onPolled)
  }
}

/**
 * Calls `changed` with their paths after files in a folder change, ignoring the output of builds and package managers.
 *
 * Each directory is watched separately. Where the system has no recursive watch, Node would first scan every file,
 * including thousands in node_modules.
 *
 * @returns a function that stops watching
 */
export function watchSources(
  folder: string,
  changed: (paths: readonly string[]) => void,
  isIgnored = (_path: string) => false,
): () => void {
  let timer: NodeJS.Timeout | undefined
  const paths = new Set<string>()
  let firstAt = 0
  const report = (): void => {
    const all = [...paths]
    paths.clear()
    changed(all)
  }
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
        if (name === null || isIgnoredName(name) || isIgnored(join(path, name)) || isOwnOutput(join(path, name))) return
        // The entry was created, removed or replaced, so any existing watcher may be stale.
        if (event === 'rename') {
          forget(join(path, name))
          follow(join(path, name))
        }
        if (paths.size === 0) firstAt = performance.now()
        paths.add(join(path, name))
        // An application that writes a file all the time must not postpone the report forever.
        if (performance.now() - firstAt > MAX_WATCH_DELAY_MS) return
        clearTimeout(timer)
        timer = setTimeout(report, WATCH_DEBOUNCE_MS)
      })
      watcher.on('error', () => forget(path))
      watchers.set(path, watcher)
      for (const entry of readdirSync(path, { withFileTypes: true }))
        if (entry.isDirectory() && !isIgnoredName(entry.name) && !isIgnored(join(path, entry.name)))
          follow(join(path, entry.name))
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
