// A child process that starts a network with the ordering plugin named in its argument and prints the loaded modules.
import { registerHooks } from 'node:module'
import process from 'node:process'

const loaded: string[] = []

registerHooks({
  load(url, context, next) {
    loaded.push(url)
    return next(url, context)
  },
})

const { createNetwork } = await import('@heddle/sdk')
const network = await createNetwork({ base: import.meta.url, organizations: ['Org1'], ordering: process.argv[2]! })
await network.stop()
process.stdout.write(`${JSON.stringify(loaded)}\n`)
process.exit(0)
