// Builds the search index with the site. ranking.ts searches it in the browser.
import { join } from 'node:path'
import type { DefaultTheme, Plugin } from 'vitepress'
import { INDEX_OPTIONS } from './ranking.ts'
import { files, read } from './repository.ts'
import { siteLink } from './routes.ts'

/** What docs/README.md says about each page, by the page's path on the site. */
const descriptions = new Map(
  [...read('docs/README.md').matchAll(/^- (\[.+?\])\((.+?)\): (.+)/gm)].map(([, title, link, text]) => [
    siteLink(files, 'docs/README.md', link!).slice(1),
    `${title} ${text}`,
  ]),
)

const END_OF_SUMMARY = '\u0001'

/** VitePress gives a section only one text, so a page's summary is the marked start of that text. */
function extractField(section: Record<string, string>, field: string): string | undefined {
  if (field !== 'summary') return section[field]
  return section.text!.slice(0, section.text!.indexOf(END_OF_SUMMARY) + 1)
}

/** VitePress makes one result of each heading, with the text that follows the heading. */
export const search: DefaultTheme.LocalSearchOptions = {
  // An excerpt would load the whole page of each result, and the API pages are large.
  detailedView: false,
  _render(source, env, md) {
    const html = md.render(source, { ...env, isForSearch: true })
    if (env.relativePath.startsWith('api/')) return apiEntries(html)
    // A page's description and its first paragraph say what the whole page is for.
    const description = descriptions.get(env.relativePath) ?? ''
    return html
      .replace(/<\/h1>\s*(<p>.*?<\/p>)?/s, (start) => `${start} ${description}${END_OF_SUMMARY}`)
      .replace(/<\w+ id="([^"]+)" data-entry="([^"]+)">/g, '<h6>$2<a href="#$1"></a></h6>')
  },
  // VitePress also sends these functions to the browser as text, where nothing calls them.
  miniSearch: { options: { ...INDEX_OPTIONS, extractField } as typeof INDEX_OPTIONS },
}

/** Keeps each export and each method with its docstring and its properties. Signatures would only repeat the names of types. */
function apiEntries(html: string): string {
  return html
    .split('<h2 id="references"')[0]!
    .replace(/<blockquote>.*?<\/blockquote>|<thead>.*?<\/thead>/gs, '')
    .replace(/<h[46] id="(type-param|parameters|returns|extend|implement|inherited|overrides).*?(?=<h\d |$)/gs, '')
    .replace(/<h5 id="(constructor|hasinstance|tojson|meaning|type-literal|call-signature).*?<\/h5>|<h[246] .*?<\/h[246]>/g, '')
}

/** The theme's search box only calls `search` on a MiniSearch. This gives it ranking.ts in place of that library. */
export const ranking: Plugin = {
  name: 'heddle-ranking',
  enforce: 'pre',
  resolveId: (id, importer) =>
    id === 'minisearch' && importer?.includes('VPLocalSearchBox') ? join(import.meta.dirname, 'ranking.ts') : undefined,
}
