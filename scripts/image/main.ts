/**
 * `npm run image -- [--tag NAME] [--base IMAGE]`: builds the Dockerfile with Docker or buildah, commits a transaction inside the image,
 * and reports its size.
 */
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import process from 'node:process'
import { parseArgs } from 'node:util'
import { buildStandIn, findEngine } from './engines.ts'

const TARGET_MB = 150
const STAND_IN = 'localhost/heddle-stand-in-base'

const root = resolve(import.meta.dirname, '../..')
const { version } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8')) as { version: string }
const { values } = parseArgs({ options: { tag: { type: 'string', default: `heddle:${version}` }, base: { type: 'string' } } })
const log = (line: string) => process.stderr.write(`image: ${line}\n`)
const quoted = (words: readonly string[]): string => words.map((word) => `'${word.replaceAll("'", "'\\''")}'`).join(' ')

const engine = findEngine()
let base = values.base ?? /^ARG BASE=(.*)$/m.exec(readFileSync(join(root, 'Dockerfile'), 'utf8'))![1]!
if (!engine.provide(base)) {
  if (values.base !== undefined || engine.name !== 'buildah' || process.getuid?.() !== 0)
    throw new Error(`${engine.name} cannot pull ${base}; name another image with Node 24 and npm in --base`)
  log(`${base} cannot be pulled; using a stand-in made with debootstrap, which is for testing only`)
  base = STAND_IN
  if (!engine.provide(base)) buildStandIn(join(tmpdir(), `heddle-stand-in-${process.pid}`), base)
}
const { tag } = values
log(`building ${tag} on ${base} with ${engine.name}`)
engine.build(root, base, tag)

checkDefaultCommand()
checkPlugins()
checkSize()

function checkDefaultCommand(): void {
  const { Entrypoint, Cmd, Healthcheck } = engine.config(tag)
  const health = quoted(Healthcheck.Test.slice(1))
  const output = engine.run(
    tag,
    `test "$(id -u)" != 0
    if ${health}; then echo 'healthy before it runs' >&2; exit 1; fi
    ${quoted([...Entrypoint, ...Cmd])} >/tmp/output & network=$!
    until grep -q ' is up ' /tmp/output; do kill -0 $network; sleep 1; done
    ${health}
    heddle submit kv put color blue --json
    heddle query kv get color
    kill $network
    wait $network`,
  )
  assert.match(output, /"VALID".*\nblue$/s)
  log('the default command commits a transaction as a non-root user, is healthy, and stops on SIGTERM')
}

function checkPlugins(): void {
  const { dependencies, peerDependencies } = JSON.parse(readFileSync(join(root, 'packages/cli/package.json'), 'utf8')) as Record<
    string,
    object
  >
  const imports = Object.keys({ ...dependencies, ...peerDependencies }).map((name) => `await import('${name}')`)
  // These are loaded only on first use, and contain native code.
  const native = "await import('@platformatic/kafka'); await (await import('esbuild')).transform('')"
  engine.run(tag, `cd /opt/heddle/packages/cli; ${quoted(['node', '--input-type=module', '-e', [...imports, native].join(';')])}`)
  log('every bundled plugin loads')
}

function checkSize(): void {
  const [before, after] = [base, tag].map((image) => Number.parseInt(engine.run(image, 'du -sxb /', '0'), 10) / 1e6) as [
    number,
    number,
  ]
  const figures = `${Math.round(after - before)} MB on ${Math.round(before)} MB of ${base}, uncompressed`
  assert.ok(after - before <= TARGET_MB, `the image adds more than ${TARGET_MB} MB: ${figures}`)
  log(`the image adds at most ${TARGET_MB} MB to its base: ${figures}`)
}
