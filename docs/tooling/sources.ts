// Collects what VitePress builds from: the repository's pages and images, the home page, and the files of the source viewer.
import { isUtf8 } from 'node:buffer'
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join, posix } from 'node:path'
import { files, read, root, SOURCES } from './repository.ts'
import { IMAGE, isPage, routeOf } from './routes.ts'
import { SOURCE_INDEX, sourceAsset } from './source-assets.ts'

export function writeSources(): void {
  const textFiles: string[] = []
  for (const path of files) {
    const content = readFileSync(join(root, path))
    if (isPage(path)) write(routeOf(path), content + linkToFolder(path))
    if (IMAGE.test(path)) write(`public/${routeOf(path)}`, content)
    else if (isUtf8(content)) {
      write(`public/${sourceAsset(path)}`, content)
      textFiles.push(path)
    }
  }
  write(`public/${SOURCE_INDEX}`, JSON.stringify(textFiles))
  write('source.md', page({ title: 'Source', aside: false, prev: false, next: false }, '<SourceViewer />'))
  write('index.md', homePage())
}

function write(path: string, content: string | Buffer): void {
  mkdirSync(dirname(join(SOURCES, path)), { recursive: true })
  writeFileSync(join(SOURCES, path), content)
}

const page = (frontMatter: object, body: string): string => `---\n${JSON.stringify(frontMatter)}\n---\n\n${body}\n`

/** GitHub shows a README together with the files of its folder, and the READMEs rely on that. */
function linkToFolder(path: string): string {
  return /^(?!docs\/).+\/README\.md$/.test(path) ? `\n<FolderLink path="${posix.dirname(path)}" />\n` : ''
}

const LEARNING_PATHS = [
  [
    'tutorials/application/1-',
    'Build an application',
    'Write a typed contract with users, private data and events, and give it a backend.',
  ],
  [
    'tutorials/network/1-',
    'Compose a network',
    'Describe a network in code. Then swap its consensus and its database, and keep its data.',
  ],
  ['plugins/tutorial', 'Write a plugin', 'Order transactions with your own code, from a simple log to a replicated protocol.'],
] as const

const ACTIONS = [
  ['Get started', '/getting-started.md'],
  ['How Heddle works', '/concepts/how-heddle-works.md'],
  ['Coming from Fabric', '/concepts/coming-from-fabric.md'],
] as const

/** The theme's own hero has no room for code, so this page is Markdown that style.css arranges. */
function homePage(): string {
  // test/docs-snippets.slow.test.ts runs this example, and checks its output.
  const [, example, output] = /^(```ts compose\.ts\n.*?^```)\s+It prints `([^`]+)`/ms.exec(read('README.md')) ?? []
  if (example === undefined) throw new Error('The home page shows compose.ts of README.md and its output, but they are missing.')
  const paths = LEARNING_PATHS.map(([prefix, title, details]) => {
    const first = files.find((path) => path.startsWith(`docs/${prefix}`))
    if (first === undefined) throw new Error(`The home page links to docs/${prefix}…, but no page starts with that.`)
    return `- [${title}](/${routeOf(first)}) ${details}`
  })
  const block = (name: string, ...parts: string[]) => [`<div class="${name}">`, ...parts, '</div>'].join('\n\n')
  const body = [
    block(
      'home-hero',
      block(
        'home-pitch',
        '# Permissioned ledgers in TypeScript',
        'Heddle is an SDK for records that several organizations share and none can change alone. It is modeled on Hyperledger Fabric.',
      ),
      block('home-example', example, `It prints \`${output}\`. The whole network runs in one Node.js process, without Docker.`),
      block('home-actions', ACTIONS.map(([text, link]) => `[${text}](${link})`).join(' ')),
    ),
    '## Follow a tutorial',
    block('home-paths', paths.join('\n')),
    'The [overview](/overview.md) shows how to swap a component, and compares Heddle with Fabric.',
    'A ledger is not the right tool for every job, so also read [when not to use Heddle](/concepts/when-not-to-use-heddle.md).',
  ]
  return page({ layout: 'home', title: 'Heddle', titleTemplate: false }, body.join('\n\n'))
}
