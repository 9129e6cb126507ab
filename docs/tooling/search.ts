import type { DefaultTheme } from 'vitepress'

/** The index is built with the site and searched in the browser. VitePress sends `miniSearch` there as text, so its functions use no outer names. */
export const search: DefaultTheme.LocalSearchOptions = {
  // An excerpt would load the whole page of each result, and the API pages are large.
  detailedView: false,
  _render(source, env, md) {
    const html = md.render(source, { ...env, isForSearch: true })
    // Only the exported names of the API are indexed. Its text would double the index, and bury the guides.
    if (env.relativePath.startsWith('api/'))
      return `${html
        .split('<h2 id="references"')[0]!
        .match(/<h[13] .*?<\/h[13]>/g)
        ?.join('API')}API`
    // VitePress makes one result of each heading.
    return html.replace(/<\w+ id="([^"]+)" data-entry="([^"]+)">/g, '<h6>$2<a href="#$1"></a></h6>')
  },
  miniSearch: {
    options: {
      // An error code is indexed both whole and word by word.
      tokenize: (text) =>
        (text.match(/[\p{L}\d_]+/gu) ?? []).flatMap((word) => (word.includes('_') ? [word, ...word.split('_')] : word)),
    },
    searchOptions: {
      // A query for a whole error code must not match pages that merely have its words.
      tokenize: (query) => query.match(/[\p{L}\d_]+/gu) ?? [],
      combineWith: 'AND',
      fuzzy: 0.15,
      boost: { title: 6, text: 1, titles: 1 },
      boostDocument(id: string) {
        if (id.includes('/glossary.')) return 3
        if (/\/(getting-started|tutorials|guides|concepts)[/.]/.test(id)) return 1.5
        if (id.includes('/errors.')) return 0.5
        return /\/(api\/|changelog\.|contents\.)/.test(id) ? 0.25 : 1
      },
    },
  },
}
