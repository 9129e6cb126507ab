// @module-tag extended
// Follows Getting started and each tutorial from its first page to its last, in a project outside the repository.
import { globSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { delimiter, join } from 'node:path'
import { afterAll, describe } from 'vitest'
import { root } from '../../source-tree.ts'
import { ENVIRONMENT } from '../packages/workspace.ts'
import { startPostgres } from '../state/servers.ts'
import { postgresPrograms } from '../support/install.ts'
import { once } from '../support/once.ts'
import { freePortRange } from '../support/ports.ts'
import { startRegistry } from '../support/registry.ts'
import { sequence } from '../support/sequence.ts'
import { isFull, keepsFolders } from '../support/settings.ts'
import { Reader } from './reader.ts'
import { stepsOf } from './steps.ts'

const CREATE = /^npm run create -- \.\.\/(\S+)\ncd .*$/m
const DATABASE_URL = /(?<=^export DATABASE_URL=)\S+/m

/** How each way to install Heddle changes the commands of a page. The last two use a local registry. */
const INSTALLERS = {
  clone: (page: string) => page.replace(CREATE, `npm run --prefix '${root}' create -- $1\ncd $1`),
  npm: (page: string) => page.replace(CREATE, 'npm create heddle $1\ncd $1'),
  pnpm: (page: string) =>
    page
      .replace(CREATE, 'pnpm create heddle $1\ncd $1')
      .replace(/^npm install /gm, 'pnpm add ')
      .replace(/^npm (?=test|run)/gm, 'pnpm ')
      .replace(/^npx /gm, 'pnpm exec '),
}

/** The short form follows each path with one installer, and the long form with all of them. */
const PATHS = [
  { name: 'getting started', pages: 'docs/getting-started.md', installer: 'npm' },
  { name: 'application', pages: 'docs/tutorials/application/*.md', installer: 'pnpm' },
  { name: 'network', pages: 'docs/tutorials/network/*.md', installer: 'npm', tags: ['extended'] },
  { name: 'plugin', pages: 'docs/plugins/tutorial.md', parts: /^(?=## \d)/m, installer: 'pnpm', tags: ['extended'] },
]

const servers = new AsyncDisposableStack()
const registry = once(async () => servers.adopt(await startRegistry(), (each) => each.stop()))
afterAll(() => servers.disposeAsync())

/** Replaces what belongs to the reader's machine: the fixed ports, which other tests may be using, and the database server. */
async function onThisMachine(page: string, port: number): Promise<string> {
  const text = page
    .replace(/^npx heddle dev/gm, '$& --any-ports')
    .replace(/(?<=port: |127\.0\.0\.1:)3000/g, String(port))
    .replace(/:(7050|7051|9051)\b/g, ':…')
  if (!DATABASE_URL.test(text)) return text
  const { url } = servers.adopt(await startPostgres(), (each) => each.stop())
  return text.replace(DATABASE_URL, `${url} PATH="$PATH${delimiter}${postgresPrograms()}"`)
}

for (const path of PATHS)
  for (const [installer, adapt] of Object.entries(INSTALLERS).filter(([each]) => isFull || each === path.installer))
    describe(`${path.name}, from ${installer}`, { tags: path.tags ?? [] }, () => {
      const cleanups = new AsyncDisposableStack()
      afterAll(() => cleanups.disposeAsync())
      const begin = once(async () => {
        const folder = mkdtempSync(join(tmpdir(), 'heddle-tutorial-'))
        if (keepsFolders) console.log(`the project is in ${folder}`)
        else cleanups.defer(() => rmSync(folder, { recursive: true, maxRetries: 3 }))
        const env = { ...ENVIRONMENT, ...(installer === 'clone' ? {} : (await registry()).env) }
        return { reader: cleanups.adopt(new Reader(folder, env), (each) => each.stop()), port: await freePortRange(1) }
      })
      const step = sequence()
      const pages = globSync(join(root, path.pages))
        .sort()
        .map((file) => readFileSync(file, 'utf8'))
      // A tutorial on one page has a test, and so a time limit, for each of its parts.
      for (const text of pages.flatMap((page) => (path.parts ? page.split(path.parts) : page)))
        step(/^#+ (.+)/.exec(text)![1]!, async () => {
          const { reader, port } = await begin()
          for (const each of stepsOf(adapt(await onThisMachine(text, port)))) await reader.follow(each)
        })
    })
