import fs from 'node:fs'
import { dirname, join } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import { promiseHooks } from 'node:v8'
import { interceptBuiltins } from './builtins.ts'

/** The files of a folder at one moment, by path. An entry without content is a folder. */
export type Image = ReadonlyMap<string, Buffer | undefined>

/** Reads a folder. It returns undefined if another thread changes the folder meanwhile, because no crash would leave that mixture. */
export function readImage(folder: string, previous?: Image): Image | undefined {
  const read = (): Image =>
    new Map(
      fs.readdirSync(folder, { recursive: true, withFileTypes: true }).map((entry) => {
        const path = join(entry.parentPath, entry.name)
        return [path, entry.isFile() ? fs.readFileSync(path) : undefined]
      }),
    )
  try {
    const image = read()
    if (isDeepStrictEqual(image, previous)) return previous
    return isDeepStrictEqual(image, read()) ? image : undefined
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return undefined
    throw error
  }
}

/** Replaces the contents of the folder that an image was read from. */
export function restoreImage(folder: string, image: Image): void {
  for (const name of fs.readdirSync(folder)) fs.rmSync(join(folder, name), { recursive: true })
  for (const [path, content] of image) {
    fs.mkdirSync(content === undefined ? path : dirname(path), { recursive: true })
    if (content !== undefined) fs.writeFileSync(path, content)
  }
}

const listeners = new Set<() => void>()
let stopListening: (() => void) | undefined
let isNotifying = false

function notify(): void {
  // A listener reads files itself.
  if (isNotifying) return
  isNotifying = true
  try {
    for (const listener of listeners) listener()
  } finally {
    isNotifying = false
  }
}

/** Wraps the functions with which Node writes synchronously, and returns the function that restores them. */
function listen(): () => void {
  const sqlite = process.getBuiltinModule('node:sqlite')
  const restore = interceptBuiltins(
    [
      [fs, /^(write|append|rename|unlink|rm|f?truncate|copy|open).*Sync$/],
      [sqlite?.DatabaseSync.prototype, /^exec$/],
      [sqlite?.StatementSync.prototype, /^(run|get|all)$/],
    ],
    (call) => {
      notify()
      return call()
    },
  )
  const stopHook = promiseHooks.onBefore(notify)
  return () => {
    stopHook()
    restore()
  }
}

/**
 * Runs a task, and calls `listener` between any two of its steps that can change a file: before each continuation of a promise, and
 * before each synchronous call of `node:fs` or `node:sqlite` that writes.
 */
export async function betweenSteps<T>(listener: () => void, task: () => Promise<T>): Promise<T> {
  if (listeners.size === 0) stopListening = listen()
  listeners.add(listener)
  try {
    return await task()
  } finally {
    listeners.delete(listener)
    if (listeners.size === 0) stopListening!()
  }
}
