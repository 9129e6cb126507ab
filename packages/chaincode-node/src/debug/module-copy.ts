import module from 'node:module'
import { fileURLToPath } from 'node:url'
import { Mutex } from '@heddle/api/utilities'
import { isUserFile } from './call-site.ts'

const mutex = new Mutex()

/**
 * Loads a module, and the user's files that it imports by path, apart from the copies that this process already has. Packages stay shared.
 * Node never unloads a copy, so equal IDs give the same one.
 *
 * @param load imports the URL that it is given
 */
export function loadCopy<T>(url: string, id: string, load: (url: string) => Promise<T>): Promise<T> {
  if (!url.startsWith('file:')) return load(url)
  const mark = `heddle-copy=${id}`
  const marked = (each: string): string => `${each}${each.includes('?') ? '&' : '?'}${mark}`
  return mutex.run(async () => {
    const hooks = module.registerHooks({
      resolve(specifier, context, next) {
        const resolved = next(specifier, context)
        const isCopied = context.parentURL?.endsWith(mark) && /^([.#/]|file:)/.test(specifier) && isUserFile(resolved.url)
        return isCopied ? { ...resolved, url: marked(resolved.url) } : resolved
      },
    })
    // CommonJS modules are cached by path, whatever the URL.
    const { cache } = module.createRequire(url)
    const originals = new Set([cache[fileURLToPath(url)]].filter((each) => each !== undefined))
    for (const { filename, children } of originals) {
      for (const child of children) if (isUserFile(child.filename)) originals.add(child)
      delete cache[filename]
    }
    try {
      return await load(marked(url))
    } finally {
      hooks.deregister()
      for (const each of originals) cache[each.filename] = each
    }
  })
}
