import { existsSync } from 'node:fs'
import { registerHooks } from 'node:module'
import { fileURLToPath } from 'node:url'

/** Returns the source file for a specifier of one of this repository's packages, or undefined for any other specifier. */
export function sourceOf(specifier: string): string | undefined {
  const [, name, entry = 'index'] = /^@heddle\/([a-z-]+)(?:\/([a-z-]+))?$/.exec(specifier) ?? []
  if (name === undefined) return undefined
  const urls = [`${entry}.ts`, `${entry}/index.ts`].map((file) => new URL(`../../../${name}/src/${file}`, import.meta.url))
  return urls.find((url) => existsSync(fileURLToPath(url)))?.href
}

/** Makes later imports load the packages from their sources. Returns a list that receives the URL of every loaded module. */
export function recordLoadedModules(): readonly string[] {
  const loaded: string[] = []
  registerHooks({
    resolve(specifier, context, next) {
      const source = sourceOf(specifier)
      return source === undefined ? next(specifier, context) : { url: source, shortCircuit: true }
    },
    load(url, context, next) {
      loaded.push(url)
      return next(url, context)
    },
  })
  return loaded
}
