// Leaves optional features out of a built node, by emptying their lists of providers as its modules load.
import { globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'

/** `status` is optional too, but `heddle node start` needs it for its health checks. */
export const FEATURES = {
  'key-holds': ['KEY_HOLDS'],
  tracing: ['TRACING'],
  'fabric-channels': ['FABRIC_CHANNELS'],
  snapshots: ['SNAPSHOTS'],
  upkeep: ['PEER_NODE_UPKEEP', 'PEER_UPKEEP', 'ORDERER_UPKEEP'],
}

/**
 * Returns the option of Node.js with which a node has only the named features.
 *
 * @throws Error if the build has no such list, and so would keep a feature unnoticed
 */
export function onlyFeatures(checkout: string, kept: readonly string[]): string {
  const lists = Object.entries(FEATURES).flatMap(([name, each]) => (kept.includes(name) ? [] : each))
  const declaration = (names: readonly string[]) => `\\b((?:const|var) (?:${names.join('|')}) = )\\[`
  const code = globSync(join(checkout, 'packages/sdk/dist/**/*.js')).map((file) => readFileSync(file, 'utf8'))
  for (const list of lists)
    if (!code.some((each) => new RegExp(declaration([list])).test(each))) throw new Error(`the build has no list ${list}`)
  const hook = `import { registerHooks } from 'node:module'
    registerHooks({ load(url, context, next) {
      const loaded = next(url, context)
      if (!url.includes('/sdk/dist/')) return loaded
      return { ...loaded, source: String(loaded.source).replace(new RegExp(${JSON.stringify(declaration(lists))}, 'g'), '$1[] ?? [') }
    } })`
  return `--import=data:text/javascript,${encodeURIComponent(hook)}`
}
