// The build joins most modules into a few bundles. Importing this module makes stack traces name the source files of that code.
// Node's --enable-source-maps does the same, but a library cannot turn it on in time, and it reads every map at the start.

import type { SourceMap } from 'node:module'

const BUNDLE = /^file:.*\/dist\/heddle-bundle-[\w-]+\.js$/
/** The maps of the bundles that have appeared in a trace, or nothing for one whose map is missing, forbidden or malformed. */
const maps = new Map<string, SourceMap | undefined>()

function mapOf(bundle: string): SourceMap | undefined {
  if (!maps.has(bundle)) {
    try {
      const text = process.getBuiltinModule('node:fs').readFileSync(new URL(`${bundle}.map`), 'utf8')
      maps.set(bundle, new (process.getBuiltinModule('node:module').SourceMap)(JSON.parse(text)))
    } catch (error) {
      // Any other failure may pass. A node's first error can be that it has no file descriptors left.
      if (error instanceof SyntaxError || /^(ENOENT|EACCES|ERR_ACCESS_DENIED)$/.test((error as { code?: string }).code ?? ''))
        maps.set(bundle, undefined)
    }
  }
  return maps.get(bundle)
}

/** Rewrites the positions in a trace that are in a bundle. It takes them from the call sites, because a message can contain anything. */
function withSourcePositions(trace: string, sites: readonly NodeJS.CallSite[]): string {
  let text = `${trace}\n`
  for (const site of sites) {
    const file = site.getFileName() ?? ''
    if (!BUNDLE.test(file)) continue
    const [line, column] = [site.getLineNumber() ?? 1, site.getColumnNumber() ?? 1]
    const entry = mapOf(file)?.findEntry(line - 1, column - 1)
    if (entry === undefined || !('originalSource' in entry) || entry.originalSource === undefined) continue
    const source = `${new URL(entry.originalSource, file)}:${entry.originalLine + 1}:${entry.originalColumn + 1}`
    for (const end of ')\n') text = text.replaceAll(`${file}:${line}:${column}${end}`, () => source + end)
  }
  return text.slice(0, -1)
}

// Browsers and the sandbox have no such function. Whatever formats traces so far, such as a test runner, keeps doing so.
// Bun's function cannot be wrapped: it throws for a plain object, which any library may pass to Error.captureStackTrace.
const format = Error.prepareStackTrace
if (typeof format === 'function' && typeof globalThis.process?.getBuiltinModule === 'function' && !('bun' in process.versions)) {
  Reflect.set(Error, 'prepareStackTrace', (error: Error, sites: NodeJS.CallSite[]): unknown => {
    const trace: unknown = format.call(Error, error, sites)
    try {
      return typeof trace === 'string' ? withSourcePositions(trace, sites) : trace
    } catch {
      // Reading `stack` must never throw, whatever another formatter passes as call sites.
      return trace
    }
  })
}
