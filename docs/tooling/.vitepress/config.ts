import { slug } from 'github-slugger'
import { defineConfig } from 'vitepress'
import { codeBlocks, entryAnchors, literalBraces, repositoryLinks, staticApiPages } from '../markdown.ts'
import { SOURCES } from '../repository.ts'
import { ranking, search } from '../search.ts'
import { apiSidebar, mainSidebar } from '../sidebar.ts'

/** A heddle: the wire with an eye that lifts a thread on a loom. */
const LOGO = `data:image/svg+xml,${encodeURIComponent(
  '<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 24 24" stroke="#5672cd" stroke-width="2.5" stroke-linecap="round" fill="none"><path d="M3 2v20M21 2v20M12 2v6m0 8v6"/><circle cx="12" cy="12" r="3.5"/></svg>',
)}`

export default defineConfig({
  title: 'Heddle',
  description: 'A TypeScript SDK for permissioned ledgers, modeled on Hyperledger Fabric',
  head: [['link', { rel: 'icon', href: LOGO }]],
  srcDir: SOURCES,
  cacheDir: '.cache/vite',
  metaChunk: true,
  // Prefetching would download the whole API reference as soon as its index is on the screen.
  router: { prefetchLinks: false },
  // check-links.ts replaces this check, which ignores anchors and the sidebar.
  ignoreDeadLinks: true,
  markdown: {
    anchor: { slugify: (heading) => slug(heading) },
    attrs: { disable: true },
    theme: { light: 'github-light-high-contrast', dark: 'github-dark-default' },
    config: (md) => void md.use(repositoryLinks).use(literalBraces).use(entryAnchors).use(codeBlocks).use(staticApiPages),
  },
  // The search index is one large chunk, which loads when the reader opens the search.
  vite: { build: { chunkSizeWarningLimit: 4000 }, plugins: [ranking] },
  themeConfig: {
    logo: LOGO,
    nav: [
      { text: 'Get started', link: '/getting-started' },
      { text: 'Contents', link: '/contents' },
      { text: 'Glossary', link: '/glossary' },
      {
        text: 'Reference',
        items: [
          { text: 'API', link: '/api/' },
          { text: 'Command line', link: '/reference/cli' },
          { text: 'Configuration', link: '/reference/configuration' },
          { text: 'Errors', link: '/errors' },
          { text: 'Changelog', link: '/changelog' },
        ],
      },
    ],
    sidebar: { '/api/': apiSidebar(), '/': mainSidebar() },
    outline: [2, 3],
    search: { provider: 'local', options: search },
    notFound: { quote: 'This page does not exist, or it has moved. Try the search.' },
  },
})
