// Loads a reference implementation or a mutant of it, and runs its rules, as the parent asks.
import { registerHooks, stripTypeScriptTypes } from 'node:module'
import '../../../packages/testkit/sim/unbundle.ts'
import { REFERENCES, urlOf } from './references.ts'

/** The title of a rule to run, or the source to load in place of a file. */
type Request = string | { readonly file?: string; readonly source?: string }

const { files, importers = [], suites = /./, register } = REFERENCES[process.argv[2]!]!
const builtUrl = (file: string): string => urlOf(file.replace(/\/src\/(.*)\.ts$/, '/dist/$1.js')).href
const reloaded = [...files, ...importers].map(builtUrl)
const replacements = new Map<string, string>()
const rules = new Map<string, (context: object) => unknown>()
let version = 0

// Starting a process costs more than most mutants do, so each gets new copies of only these modules.
registerHooks({
  resolve(specifier, context, next) {
    const found = next(specifier, context)
    return reloaded.includes(found.url) ? { ...found, url: `${found.url}?${version}` } : found
  },
  load(url, context, next) {
    const source = replacements.get(url)
    return replacements.delete(url) ? { format: 'module', source: source!, shortCircuit: true } : next(url, context)
  },
})

async function load({ file, source }: Exclude<Request, string>): Promise<string[]> {
  version++
  if (file !== undefined)
    replacements.set(`${builtUrl(file)}?${version}`, stripTypeScriptTypes(source!).replaceAll(/\.ts'$/gm, ".js'"))
  let current = ''
  await register({
    describe(suite, body) {
      current = suite
      if (suites.test(suite)) body()
    },
    it: Object.assign((title: string, body: () => unknown) => void rules.set(`${current}: ${title}`, body), { skip() {} }),
  })
  if (replacements.size > 0) throw new Error(`${file} was not loaded`)
  return [...rules.keys()]
}

async function run(title: string): Promise<string> {
  const [outcome] = await Promise.allSettled([rules.get(title)!({ skip() {} })])
  return outcome.status === 'fulfilled' ? 'passed' : String(outcome.reason)
}

process.on('message', async (request: Request) =>
  process.send!(await (typeof request === 'string' ? run(request) : load(request))),
)
