// Makes VitePress render Markdown that was written for GitHub.
import { posix } from 'node:path'
import type { MarkdownRenderer } from 'vitepress'
import { files } from './repository.ts'
import { isPage, routeOf, siteLink } from './routes.ts'

const pathByRoute = new Map(files.filter(isPage).map((path) => [routeOf(path), path]))

/** Translates the links of the repository's pages. Generated pages already link within the site. */
export function repositoryLinks(md: MarkdownRenderer): void {
  md.core.ruler.push('repository-links', ({ tokens, env }) => {
    const page = pathByRoute.get(env.relativePath)
    if (page === undefined) return
    for (const attribute of tokens.flatMap(({ children }) => children ?? []).flatMap(({ attrs }) => attrs ?? []))
      if (attribute[0] === 'href' || attribute[0] === 'src') attribute[1] = siteLink(files, page, attribute[1])
  })
}

/** Keeps Vue from evaluating `{{ }}`, which occurs in Helm templates and in types. */
export function literalBraces(md: MarkdownRenderer): void {
  for (const name of ['text', 'code_inline']) {
    const render = md.renderer.rules[name]!
    md.renderer.rules[name] = (...args) => render(...args).replaceAll('{{', '<span v-pre>{{</span>')
  }
}

/** Hands the API pages to Vue as finished HTML. They have no components, and are too large to compile as templates. */
export function staticApiPages(md: MarkdownRenderer): void {
  const render = md.render.bind(md)
  md.render = (source, env) => {
    const html = render(source, env)
    if (!env.relativePath.startsWith('api/') || env.isForSearch) return html
    env.frontmatter.html = html
    return '<div class="api" v-html="$frontmatter.html"></div>'
  }
}

/** Gives each error code and configuration key an anchor, so that a search result can lead straight to its entry. */
export function entryAnchors(md: MarkdownRenderer): void {
  md.core.ruler.push('entry-anchors', ({ tokens, env }) => {
    if (!['errors.md', 'reference/configuration.md'].includes(env.relativePath)) return
    let section = ''
    for (const [index, token] of tokens.entries()) {
      if (token.type === 'heading_open') section = token.attrGet('id')!
      if (token.type !== 'list_item_open') continue
      const name = /^`([\w.[\]]+)` \(/.exec(tokens[index + 2]?.content ?? '')?.[1]
      if (name === undefined) continue
      token.attrSet('id', `${section}-${name.replace(/\W+/g, '-')}`)
      token.attrSet('data-entry', name)
    }
  })
}

/** Renders diagrams, the title that follows a block's language, and diffs in the language of their file. */
export function codeBlocks(md: MarkdownRenderer): void {
  const render = md.renderer.rules.fence!
  const { escapeHtml } = md.utils
  md.renderer.rules.fence = (tokens, index, options, env, self) => {
    const token = tokens[index]!
    const [language = '', ...words] = token.info.trim().split(' ')
    const title = words.join(' ')
    if (language === 'mermaid') return `<MermaidDiagram source="${encodeURIComponent(token.content)}" />`
    if (env.isForSearch) return `<pre>${escapeHtml(token.content)}</pre>`

    const highlight = (info: string, content: string): string => {
      Object.assign(token, { info, content })
      return render(tokens, index, options, env, self)
    }
    if (title === '') return highlight(language, token.content)
    // Each hunk is a block of its own, so that its copy button gives the text for one place in the file.
    const hunk = (text: string): string => {
      const lines = text.replace(/\n$/, '').split('\n')
      const gap = text.startsWith('@@') ? `<div class="gap" v-pre>${escapeHtml(lines.shift()!.slice(3))}</div>` : ''
      return gap + markLines(highlight(posix.extname(title).slice(1), lines.map((line) => line.slice(1)).join('\n')), lines)
    }
    const code =
      language === 'diff'
        ? token.content
            .split(/^(?=@@)/m)
            .map(hunk)
            .join('')
        : highlight(language, token.content)
    return `<figure class="titled-code"><figcaption v-pre>${escapeHtml(title)}</figcaption>${code}</figure>`
  }
}

const LINE_CLASSES: Readonly<Record<string, string>> = { '+': ' diff add', '-': ' diff remove' }

function markLines(html: string, diff: readonly string[]): string {
  let line = 0
  const marked = html.replaceAll('<span class="line"', () => `<span class="line${LINE_CLASSES[diff[line++]![0]!] ?? ''}"`)
  // The copy button leaves out a removed line, but it would keep the line break.
  return marked.replace(/(<span class="line diff remove".*)\n/g, '$1<span class="vp-copy-ignore">\n</span>')
}
