// Prepares and times the rows of one file for one checkout. The arguments are that checkout, the file and the seed.
import { cp, mkdtemp, rm, symlink } from 'node:fs/promises'
import { registerHooks } from 'node:module'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import process from 'node:process'
import { pathToFileURL } from 'node:url'
import { seededRandom } from '@heddle/api/utilities'
import { totalCpuTime } from './cpu-time.ts'
import type { Input, Row, Work } from './row.ts'

/** Each request has one reply. */
export type Request =
  | { readonly kind: 'list' | 'close' }
  | { readonly kind: 'prepare'; readonly row: string; readonly size: number }
  /** `side` is 0 for the feature and 1 for its baseline. The reply is the milliseconds of one run. */
  | { readonly kind: 'time'; readonly side: number; readonly forMs: number }

const [checkout = '', file = '', seed = ''] = process.argv.slice(2)
const here = new URL('.', import.meta.url).href
const parentURL = pathToFileURL(join(checkout, 'package.json')).href
// The rows use that checkout's packages. The code that starts servers keeps those of this one.
registerHooks({
  resolve: (specifier, context, next) =>
    next(
      specifier,
      specifier.startsWith('@heddle/') && context.parentURL?.startsWith(here) ? { ...context, parentURL } : context,
    ),
})
const rows: readonly Row[] = (await import(`./rows/${file}`)).default

const forFile = new AsyncDisposableStack()
const project = forFile.adopt(await mkdtemp(join(tmpdir(), 'heddle-breadth-')), (path) => rm(path, { recursive: true }))
await cp(new URL('project', here), project, { recursive: true })
await symlink(join(checkout, 'node_modules'), join(project, 'node_modules'))
const created = new Map<string, Promise<unknown>>()
const shared: Input['shared'] = (name, create) => {
  if (!created.has(name)) created.set(name, create(forFile))
  return created.get(name) as never
}

let stack = new AsyncDisposableStack()
let sides: readonly Work[] = []

async function time(work: Work, forMs: number): Promise<number> {
  const { clock = totalCpuTime } = work
  const [before, end] = [clock(), performance.now() + forMs]
  let runs = 0
  do await work()
  while (++runs > 0 && performance.now() < end)
  return (clock() - before) / runs
}

async function answer(request: Request): Promise<unknown> {
  if (request.kind === 'list') return rows
  if (request.kind === 'time') return time(sides[request.side]!, request.forMs)
  await stack.disposeAsync()
  if (request.kind !== 'prepare') return forFile.disposeAsync()
  const { row, size } = request
  stack = new AsyncDisposableStack()
  const input = { size, random: seededRandom(`${seed} ${row} ${size}`), checkout, project, stack, shared }
  sides = await rows.find(({ name }) => name === row)!.prepare(input)
  return undefined
}

process.on('message', (request: Request) =>
  answer(request).then(
    (value) => process.send!({ value }),
    (error: Error) => process.send!({ error: error.stack ?? String(error) }),
  ),
)
