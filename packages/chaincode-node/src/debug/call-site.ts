import { fileURLToPath } from 'node:url'

/** A captured stack. V8 formats it only when it is read. */
export interface CallSite {
  readonly stack?: string
}

/** Enough to get past the stub and a contract library. */
const CAPTURED_FRAMES = 20
/** The folder that holds Heddle's packages. It is not below `node_modules` if they are linked. A CommonJS bundle has no such folder. */
const PACKAGES = import.meta.url ? fileURLToPath(new URL('../../../', import.meta.url)) : undefined

export function captureSite(): CallSite {
  const site = {}
  const limit = Error.stackTraceLimit
  Error.stackTraceLimit = CAPTURED_FRAMES
  Error.captureStackTrace(site, captureSite)
  Error.stackTraceLimit = limit
  return site
}

/** Whether a path or URL, which may end with a position, is part of the user's code and not of Node, Heddle or another library. */
export function isUserFile(location: string): boolean {
  const path = location.startsWith('file:') && URL.canParse(location) ? fileURLToPath(location) : location
  const isHeddle =
    PACKAGES !== undefined &&
    path.startsWith(PACKAGES) &&
    /^[\w-]+[\\/](src|dist)[\\/](?!.*\.test\.)/.test(path.slice(PACKAGES.length))
  return !isHeddle && !/^node:|node_modules[\\/]/.test(path)
}

/** Returns the frames of a stack that are in the user's code, without the word `at`. */
export function userFrames(site: unknown): string[] {
  return framesOf(site).filter((frame) => isUserFile(locationIn(frame)))
}

/** Returns `FILE:LINE:COLUMN` of the innermost frame in the user's code. */
export function lineOf(site: CallSite | undefined): string | undefined {
  return userFrames(site).map(locationIn)[0]
}

/** Whether the call came from a table of a typed contract, which has its own view of the transaction's writes. */
export function isFromTable(site: CallSite): boolean {
  return framesOf(site).some((frame) =>
    /[\\/]contract[\\/](src|dist)[\\/](tables[\\/])?(ledger-table|table-indexes|index-catalog|counter)\.[jt]s:/.test(frame),
  )
}

function framesOf(site: unknown): string[] {
  const stack = String((site as CallSite | undefined)?.stack)
  // The query of a URL only tells the copies of a module apart.
  return (stack.match(/(?<=^ +at ).*:\d+:\d+\)?$/gm) ?? []).map((frame) => frame.replace(/\?[^:/]*(?=:\d+:\d+\)?$)/, ''))
}

function locationIn(frame: string): string {
  return frame.endsWith(')') ? frame.slice(frame.indexOf('(') + 1, -1) : frame.replace(/^async /, '')
}
