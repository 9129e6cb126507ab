import type { Runtime } from 'node:inspector'
import { Session } from 'node:inspector/promises'

/** Parts with less of the time are told together. */
const LEAST_SHARE = 0.015

/**
 * Samples the main thread during some work. What Node's own functions take counts for the part that called them, but for hashes and checksums.
 *
 * @returns shares of the time, which sum to 1, by folder of the source; the largest first, then `rest`
 */
export async function profileByPart(work: () => Promise<void>): Promise<(readonly [part: string, share: number])[]> {
  const session = new Session()
  session.connect()
  await session.post('Profiler.enable')
  await session.post('Profiler.start')
  await work()
  const { nodes } = (await session.post('Profiler.stop')).profile
  session.disconnect()

  const all = nodes.reduce((sum, { hitCount = 0 }) => sum + hitCount, 0)
  const shares = new Map<string, number>()
  // Callers stand before those whom they call.
  const callers = new Map<number, string>()
  for (const { id, callFrame, hitCount = 0, children = [] } of nodes) {
    const part = partOf(callFrame) ?? callers.get(id) ?? 'runtime'
    shares.set(part, (shares.get(part) ?? 0) + hitCount / all)
    for (const child of children) callers.set(child, part)
  }
  const large = [...shares].filter(([, share]) => share >= LEAST_SHARE).sort(([, a], [, b]) => b - a)
  return [...large, ['rest', large.reduce((left, [, share]) => left - share, 1)]]
}

function partOf({ functionName, url }: Runtime.CallFrame): string | undefined {
  if (functionName === '(garbage collector)') return 'garbage-collection'
  if (url === 'node:internal/crypto/hash' || url === 'node:zlib') return 'sha256-crc32'
  if (url.startsWith(new URL('.', import.meta.url).href)) return 'benchmark'
  const [, name, folder] = /\/packages\/([\w-]+)\/dist\/((?:flow\/|adapters\/)?[\w-]+)/.exec(url) ?? []
  return name === 'core' ? folder?.replace('/', '-') : name
}
