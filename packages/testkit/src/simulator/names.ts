import { HeddleError } from '@heddle/api/utilities'

/** The channel of every simulation. */
export const CHANNEL = 'simulation'

/** The folder of a node's block store. */
export const LEDGERS = 'ledgers'

/** Returns an error's code, or its name if it has no code. */
export function errorName(error: unknown): string {
  return error instanceof HeddleError ? (error as { code: string }).code : String((error as Error | undefined)?.name ?? error)
}

/** Returns the name of the counter of a kind of fault, which counts effects rather than attempts. */
export function faultCounter(kind: string): string {
  return `faults: ${kind}`
}

/** Returns a plugin's text without the characters that control a terminal or reverse the direction of writing, and cut to a length. */
export function printable(text: string, length = Number.POSITIVE_INFINITY): string {
  return (text.length > length ? `${text.slice(0, length)}…` : text).replace(/[^\P{Cc}\n]|\p{Bidi_Control}/gu, ' ')
}

/** Returns the part of a plugin's name that can begin the name of a file. */
export function fileNameOf(plugin: string): string {
  return plugin.replace(/^@.*\//, '').replace(/[^\w-]+/g, '-')
}

/** Quotes a path for a POSIX shell, if necessary. */
export function shellWord(path: string): string {
  return /^[\w./-]+$/.test(path) ? path : `'${path.replaceAll("'", `'\\''`)}'`
}
