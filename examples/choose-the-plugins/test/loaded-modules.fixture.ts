// A child process that commits a transaction on the built packages and prints the URLs of the modules that it has loaded, by
// importing the SDK and in all. Its arguments
// are a network file, or `code` for a network in memory, and the plugins to replace with forks, as JSON. A fork is a second copy of a
// built-in plugin. It stands in for a third party's plugin, because it shares no module of its package with the original.
import { readFileSync, writeFileSync } from 'node:fs'
import { registerHooks } from 'node:module'
import process from 'node:process'
import { fileURLToPath } from 'node:url'

const FORK = '?fork'
const loaded: string[] = []
registerHooks({
  resolve(specifier, context, next) {
    const found = next(specifier, context)
    return specifier.startsWith('.') && context.parentURL?.endsWith(FORK) ? { ...found, url: found.url + FORK } : found
  },
  load(url, context, next) {
    loaded.push(url)
    // A bundle counts as the modules in it, which its source map lists.
    if (/\/dist\/heddle-bundle-\w+-\w+\.js$/.test(url))
      for (const source of JSON.parse(readFileSync(new URL(`${url}.map`), 'utf8')).sources as string[])
        loaded.push(new URL(source.replace(/^\.\.\/src\/(.*)\.ts$/, '$1.js'), url).href)
    return next(url, context)
  },
})

const [file, replaced] = process.argv.slice(2) as [string, string]
const forks = Object.entries<string>(JSON.parse(replaced)).map(([kind, name]) => [
  kind,
  { use: import.meta.resolve(name) + FORK },
])
const module = fileURLToPath(new URL('../src/notes.ts', import.meta.url))
const definition = { organizations: ['Org1'], chaincodes: { notes: { module } }, ...Object.fromEntries(forks) }

const { createNetwork, createNetworkFromFile } = await import('@heddle/sdk')
const imported = [...loaded]
if (file !== 'code') writeFileSync(file, JSON.stringify(definition))
const network = file === 'code' ? await createNetwork(definition) : await createNetworkFromFile(file)
await network.gateway('Org1').contract('notes').submit('put', 'greeting', 'hello')
await network.stop()
process.stdout.write(`${JSON.stringify({ imported, loaded })}\n`)
