import { existsSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { expect, it } from 'vitest'
import { root } from '../../source-tree.ts'
import { pnpm } from '../support/install.ts'
import { once } from '../support/once.ts'
import { isFull } from '../support/settings.ts'
import { expectSmallInstallation, LIST, SCRIPT_WARNING } from './starter.ts'
import { COMMIT, type Installed, PACKAGES, shell, type Workspace } from './workspace.ts'

const CREATE = `npm --prefix '${root}' run -s create --`

/** Tests `npm run create` and `heddle add`. The other tests share the resulting project, so the packages are packed and installed once. */
export function createTests(workspace: Workspace): Installed {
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

  const installed = once(async () => {
    const cwd = workspace.project('user')
    expect(await shell(cwd, `${CREATE} 'my app'`)).toContain("cd 'my app'")
    const created = join(cwd, 'my app')
    expectSmallInstallation(await shell(created, LIST.npm))
    expect(readFileSync(join(created, 'package-lock.json'), 'utf8')).not.toContain(root)
    await shell(created, `npx heddle plugin create mine --kind blockStore && ${COMMIT} && mv "$PWD" ../moved`)
    const moved = join(cwd, 'moved')
    // The project's .npmrc makes this fail if npm asks a registry for one of our packages. Only the long form compiles the HSM's library.
    await shell(moved, `npm_config_ignore_scripts=${!isFull} npx heddle add ${PACKAGES.map(({ name }) => name).join(' ')}`)
    return moved
  })

  /** Returns a clone of the project as it was created. */
  async function clone(name: string): Promise<string> {
    const folder = workspace.project(name)
    await shell(await installed(), `git clone -q . '${folder}'`)
    return folder
  }

  it('a created project is small, and can add every package after it has moved', async () => {
    const project = await installed()
    expect(PACKAGES.filter(({ name }) => !existsSync(join(project, 'node_modules', name)))).toEqual([])
    expect(await shell(project, 'node --test test/contract.ts')).toMatch(/^\S+ pass 1$/m)
    if (isFull) await shell(project, 'node --require pkcs11js -e 0')
  })

  it.runIf(isFull)('a plugin in a clone of the project installs from the archives (long form)', async () => {
    const output = await shell(join(await clone('with-plugin'), 'mine'), 'npm install 2>&1 && npm run build')
    expect(output).not.toMatch(SCRIPT_WARNING)
  })

  it.runIf(isFull).each(['npm', 'pnpm'] as const)('a clone of the project works with %s (long form)', async (manager) => {
    const project = await clone(manager)
    const run = (script: string) => shell(project, `exec 2>&1; PATH='${dirname(pnpm())}':"$PATH"; ${script}`)
    expect(await run(`${manager} install`)).not.toMatch(SCRIPT_WARNING)
    expectSmallInstallation(await run(LIST[manager]))
    expect(await run('npx heddle add explorer')).toContain(`installing with ${manager}`)
    expect(await run(`cd mine; ${manager} install; cd ..; ${manager} test`)).toMatch(/^\S+ pass [1-9]/m)
  })

  return installed
}
