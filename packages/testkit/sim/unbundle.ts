// Importing this makes the process load the compiler's own output at the URLs of the build, and so no bundle. Only then can a test
// replace one module.
import { existsSync, readFileSync } from 'node:fs'
import { registerHooks } from 'node:module'

const packages = new URL('../../', import.meta.url).href

registerHooks({
  load(url, context, next) {
    const loaded = next(url, context)
    const [, name, path] = (url.startsWith(packages) && /^([\w-]+)\/dist\/(.*)/.exec(url.slice(packages.length))) || []
    const compiled = name === undefined ? undefined : new URL(`../.cache/modules/${name}/src/${path}`, packages)
    return compiled !== undefined && existsSync(compiled) ? { ...loaded, source: readFileSync(compiled, 'utf8') } : loaded
  },
})
