// Runs the conformance suite on the plugin in a file, with the source replaced. It exits at the first rule that fails.
import { registerHooks } from 'node:module'
import { conformance } from '@heddle/testkit'

const [url, source] = process.argv.slice(2) as [string, string]
registerHooks({ load: (each, context, next) => (each === url ? { ...next(each, context), source } : next(each, context)) })

const rules: ((context: object) => unknown)[] = []
const it = Object.assign((_title: string, body: () => unknown) => void rules.push(body), { skip() {} })
conformance((await import(url)).default, { describe: (_name, body) => body(), it, timeoutMs: 10_000 })
console.log('loaded')
for (const body of rules) await body({ skip() {} })
console.log('survived')
process.exit()
