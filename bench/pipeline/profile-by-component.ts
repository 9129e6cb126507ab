import { readFileSync } from 'node:fs'
import type { Runtime } from 'node:inspector'
import { Session } from 'node:inspector/promises'
import { SourceMap, type SourceMapping } from 'node:module'

/** Components with a smaller share of the time are reported together. */
const MIN_SHARE = 0.015

/**
 * Profiles the main thread during some work. Time in Node's functions is attributed to the calling component, except
 * for hashes and checksums.
 *
 * @returns The shares of time by source folder, which sum to 1: largest first, then `rest`.
 */
export async function profileByComponent(work: () => Promise<void>): Promise<(readonly [part: string, share: number])[]> {
  const session = new Session()
  session.connect()
  await session.post('Profiler.enable')
  await session.post('Profiler.start')
  await work()
  const { nodes } = (await session.post('Profiler.stop')).profile
  session.disconnect()

  const all = nodes.reduce((sum, { hitCount = 0 }) => sum + hitCount, 0)
  const shares = new Map<string, number>()
  // The profile lists callers before their callees.
  const callers = new Map<number, string>()
  for (const { id, callFrame, hitCount = 0, children = [] } of nodes) {
    const component = componentOf(callFrame) ?? callers.get(id) ?? 'runtime'
    shares.set(component, (shares.get(component) ?? 0) + hitCount / all)
    for (const child of children) callers.set(child, component)
  }
  const large = [...shares].filter(([, share]) => share >= MIN_SHARE).sort(([, a], [, b]) => b - a)
  return [...large, ['rest', large.reduce((left, [, share]) => left - share, 1)]]
}

const maps = new Map<string, SourceMap>()

/** Returns the URL of a frame's file, and for a bundle that of the source. */
function sourceOf({ url, lineNumber, columnNumber }: Runtime.CallFrame): string {
  if (!/\/dist\/heddle-bundle-\w+-/.test(url)) return url
  if (!maps.has(url)) maps.set(url, new SourceMap(JSON.parse(readFileSync(new URL(`${url}.map`), 'utf8'))))
  const { originalSource = '' } = maps.get(url)!.findEntry(lineNumber, columnNumber) as Partial<SourceMapping>
  return new URL(originalSource, url).href
}

function componentOf(frame: Runtime.CallFrame): string | undefined {
  const [{ functionName }, url] = [frame, sourceOf(frame)]
  if (functionName === '(garbage collector)') return 'garbage-collection'
  if (url === 'node:internal/crypto/hash' || url === 'node:zlib') return 'sha256-crc32'
  if (url.startsWith(new URL('.', import.meta.url).href)) return 'benchmark'
  const [, name, folder] = /\/packages\/([\w-]+)\/(?:dist|src)\/((?:flow\/)?[\w-]+)/.exec(url) ?? []
  return ['api', 'core', 'storage'].includes(name!) ? folder?.replace('/', '-') : name
}
