import { globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'

const ORIGIN = 'http://site.invalid'

/**
 * Checks the built site instead of the Markdown, so that the navigation, the generated pages and the base path are covered too.
 *
 * @returns one line for each link, anchor or image that leads nowhere, and for each resource on another host
 */
export function brokenLinks(folder: string, base: string): string[] {
  const paths = globSync('**/*.*', { cwd: folder }).map((path) => path.replaceAll('\\', '/'))
  const pages = new Map(
    paths.filter((path) => path.endsWith('.html')).map((path) => [path, readFileSync(join(folder, path), 'utf8')]),
  )
  const targets = new Set(paths.map((path) => base + path))
  for (const [path, html] of pages)
    for (const [, id] of html.matchAll(/<\w[^<>]* id="([^"]+)"/g)) targets.add(`${base}${path}#${id}`)

  const broken = new Set<string>()
  for (const [path, html] of pages)
    for (const [, tag, link] of html.matchAll(/<(a|img|link|script)\b[^<>]*? (?:href|src)="([^"]*)"/g)) {
      const url = new URL(link!, ORIGIN + base + path)
      const target = url.pathname.replace(/\/$/, '/index.html') + url.hash
      if (url.origin === ORIGIN) {
        if (!targets.has(decodeURI(target))) broken.add(`${path}: ${link} does not exist`)
      } else if (tag !== 'a' && url.protocol !== 'data:') broken.add(`${path}: ${link} is on another host`)
    }
  return [...broken]
}
