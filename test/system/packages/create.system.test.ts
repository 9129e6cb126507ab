// Tests `npm run create` as a user runs it, in a folder outside the repository. It needs only npm's registry.
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { root } from '../../source-tree.ts'
import { PACKAGES, shell, Workspace } from './workspace.ts'

const CREATE = `npm --prefix '${root}' run -s create --`
const workspace = new Workspace()
beforeAll(() => workspace.open())
afterAll(() => workspace.close())

it.each([
  ['--help', 0, 'Usage: npm run create -- FOLDER'],
  ['', 1, 'takes one folder'],
  ['my app', 1, 'put a name with spaces in quotes'],
  ['--force', 1, 'no options'],
  ['.', 1, 'is not empty; name a new or empty folder'],
  ['mine.txt', 1, 'is a file'],
  ['mine.txt/app', 1, 'name another folder'],
  [`'${join(root, 'examples/app')}'`, 1, 'as a workspace of this clone'],
])('answers the arguments "%s" and writes nothing', async (args, status, message) => {
  const cwd = workspace.project('refused', { 'mine.txt': '' })
  expect(await shell(cwd, `${CREATE} ${args} 2>&1`, status)).toContain(message)
  expect(await shell(cwd, 'ls -A')).toBe('mine.txt\n')
})

it('writes a project that works after it is committed and cloned, with every plugin and without the repository', async () => {
  const cwd = workspace.project('user')
  expect(await shell(cwd, `${CREATE} 'my app'`)).toContain("cd 'my app'")
  const created = join(cwd, 'my app')
  expect(await shell(created, 'npm test')).toMatch(/^\S+ pass 1$/m)
  await shell(created, 'npx heddle plugin create mine --kind ordering')
  expect(readFileSync(join(created, 'package-lock.json'), 'utf8')).not.toContain(root)

  const commit = 'git init -q && git add . && git -c user.name=a -c user.email=a@example.com commit -qm start'
  await shell(created, `${commit} && git clone -q . ../moved && rm -rf "$PWD"`)
  const moved = join(cwd, 'moved')
  // The project's .npmrc makes this fail if npm asks a registry for one of our packages.
  await shell(moved, 'npm install && npm install @heddle/consensus-raft')
  expect(PACKAGES.filter(({ name }) => !existsSync(join(moved, 'node_modules', name)))).toEqual([])
  expect(await shell(moved, 'npx heddle --version')).toMatch(/^heddle \d/)
  expect(await shell(join(moved, 'mine'), 'npm install && npm test')).toMatch(/^\S+ pass [1-9]/m)

  const test = join(moved, 'test/contract.ts')
  writeFileSync(test, readFileSync(test, 'utf8').replace('base:', "ordering: { use: '@heddle/consensus-raft' }, base:"))
  expect(await shell(moved, 'rm -rf mine && npm test')).toMatch(/^\S+ pass 1$/m)
})
