// Builds the site, checks it, and serves it on request. scripts/run.mjs checks the command line, and passes the options as JSON.
import { spawnSync } from 'node:child_process'
import { readFileSync, rmSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import sirv from 'sirv'
import { build } from 'vitepress'
import { brokenLinks } from './check-links.ts'
import { root, SOURCES } from './repository.ts'
import { writeSources } from './sources.ts'

const { serve, port, base } = JSON.parse(process.argv[2]!) as { serve: boolean; port: number; base: string }
const outDir = join(root, 'docs/dist')

rmSync(SOURCES, { recursive: true, force: true })
writeSources()

console.error('heddle: writing the API reference')
// A separate process frees the compiler's memory before the bundler starts.
const api = spawnSync(process.execPath, ['api-pages.mjs', join(SOURCES, 'api')], { cwd: import.meta.dirname, stdio: 'inherit' })
if (api.status !== 0) fail('the API reference is incomplete; fix the exports above')

await build(import.meta.dirname, { base, outDir })
const broken = brokenLinks(outDir, base)
if (broken.length > 0) fail(`the site has broken links:\n${broken.join('\n')}`)
console.error('heddle: the site is in docs/dist')
if (serve) startServer()

/** VitePress has a server too, but that one listens on every network interface. */
function startServer(): void {
  const serveFile = sirv(outDir, { dev: true })
  const notFound = readFileSync(join(outDir, '404.html'))
  const server = createServer((request, response) => {
    if (!request.url?.startsWith(base)) return void response.writeHead(302, { location: base }).end()
    request.url = request.url.slice(base.length - 1)
    serveFile(request, response, () => void response.writeHead(404, { 'content-type': 'text/html' }).end(notFound))
  })
  server.on('error', ({ message }) => fail(`cannot serve the site (${message}); choose another port with --port`))
  server.listen(port, '127.0.0.1', () =>
    console.log(`Serving the site at http://127.0.0.1:${(server.address() as AddressInfo).port}${base} (Ctrl+C stops it)`),
  )
}

function fail(message: string): never {
  console.error(`heddle: ${message}`)
  process.exit(1)
}
