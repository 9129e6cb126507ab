// Loads a reference implementation, with the source of one file replaced, and runs each rule that the parent asks for.
import { registerHooks, stripTypeScriptTypes } from 'node:module'
import { REFERENCES, urlOf } from './references.ts'

const [name, file, source] = process.argv.slice(2) as [string, string?, string?]
let isPending = file !== undefined
if (file !== undefined) {
  const url = urlOf(file.replace(/\/src\/(.*)\.ts$/, '/dist/$1.js')).href
  const built = stripTypeScriptTypes(source!).replaceAll(/\.ts'$/gm, ".js'")
  registerHooks({
    load(each, context, next) {
      if (each !== url) return next(each, context)
      isPending = false
      return { format: 'module', source: built, shortCircuit: true }
    },
  })
}

const { suites = /./, register } = REFERENCES[name]!
const rules = new Map<string, (context: object) => unknown>()
let current = ''
await register({
  describe(suite, body) {
    current = suite
    if (suites.test(suite)) body()
  },
  it: Object.assign((title: string, body: () => unknown) => void rules.set(`${current}: ${title}`, body), { skip() {} }),
})
if (isPending) throw new Error(`${name} does not load ${file}`)
process.on('message', async (title: string) => {
  const [outcome] = await Promise.allSettled([rules.get(title)!({ skip() {} })])
  process.send!(outcome.status === 'fulfilled' ? 'passed' : String(outcome.reason))
})
process.send!([...rules.keys()])
