// Decides where each file of the repository appears on the site. All paths are relative, with `/` as the separator.
import { posix } from 'node:path'

export const IMAGE = /\.(png|svg|jpe?g|gif|webp)$/

/** The home page takes the place that either of these would have. */
const RENAMED: Readonly<Record<string, string>> = { 'README.md': 'overview.md', 'docs/README.md': 'contents.md' }

/** Whether a file becomes a page. The READMEs in templates describe a generated project, so their links lead nowhere here. */
export function isPage(path: string): boolean {
  return path.endsWith('.md') && !/(^|\/)(\.|templates?\/)/.test(path)
}

/** Returns the path that a page or an image has among the sources of the site. */
export function routeOf(path: string): string {
  return (
    RENAMED[path] ??
    path
      .replace(/^docs\//, '')
      .replace(/README\.md$/, 'index.md')
      .toLowerCase()
  )
}

/**
 * Translates a link that works on GitHub into one from the root of the site. Source files and folders open in the source viewer.
 * A link to a missing file becomes a link to a missing page, which the check of the built site reports.
 */
export function siteLink(files: readonly string[], page: string, link: string): string {
  if (/^([a-z][a-z+.-]*:|\/\/|#)/i.test(link)) return link
  const [, target = '', anchor = ''] = /^([^#]*)(.*)$/.exec(decodeURI(link))!
  const path = posix.join(target.startsWith('/') ? '.' : posix.dirname(page), target).replace(/\/$/, '')
  const file = [path, posix.join(path, 'README.md')].find((each) => files.includes(each))
  if (file !== undefined && (isPage(file) || IMAGE.test(file))) return `/${routeOf(file)}${anchor}`
  if (file !== undefined || files.some((each) => each.startsWith(`${path}/`))) return `/source.html?path=${path}`
  return `/missing/${path}`
}
