// test/system/packages runs the published command with npm and pnpm.
import { execFileSync, spawnSync } from 'node:child_process'
import { mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, it } from 'vitest'

const PROGRAM = join(import.meta.dirname, '../bin/create-heddle.js')
const cwd = mkdtempSync(join(tmpdir(), 'create-heddle-'))
writeFileSync(join(cwd, 'mine.txt'), '')
// The command reads what is packed with it.
beforeAll(() => void execFileSync(process.execPath, [join(import.meta.dirname, '../../../scripts/pack-starter.ts')]))
afterAll(() => rmSync(cwd, { recursive: true }))

function create(args: string[], node = process.versions.node) {
  const setVersion = `--import=data:text/javascript,Object.defineProperty(process.versions,'node',{value:'${node}'})`
  const { status, stdout, stderr } = spawnSync(process.execPath, [setVersion, PROGRAM, ...args], { cwd, encoding: 'utf8' })
  return { status, output: stdout + stderr, files: readdirSync(cwd) }
}

it.each([
  [['--help'], 0, 'create heddle FOLDER'],
  [[], 1, 'name a folder'],
  [['my', 'app'], 1, 'in quotes'],
  [['--force'], 1, 'no options'],
  [['.'], 1, 'is not empty'],
  [['mine.txt'], 1, 'is a file'],
])('answers the arguments %j and writes nothing', (args, status, message) => {
  expect(create(args)).toEqual({ status, output: expect.stringContaining(message), files: ['mine.txt'] })
})

it.each(['20.19.0', '22.21.0', '23.11.0', '24.5.0'])('refuses Node %s', (node) => {
  expect(create(['app'], node)).toEqual({
    status: 1,
    output: expect.stringContaining(`Node ${node}; install`),
    files: ['mine.txt'],
  })
})
