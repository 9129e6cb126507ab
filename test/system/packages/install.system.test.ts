// Installs Heddle into projects from a Git URL and from `npm pack`, and upgrades them. It needs only npm's registry.
// @module-tag extended
import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { afterAll, beforeAll, expect, it } from 'vitest'
import repository from '../../../package.json' with { type: 'json' }
import { root } from '../../source-tree.ts'
import { nodeProgram, npm12 } from '../support/install.ts'
import { builtRelease } from '../support/last-release.ts'
import { once } from '../support/once.ts'
import { expectSmallInstallation, LIST } from './starter.ts'
import { COMMIT, ENVIRONMENT, PACKAGES, shell, Workspace } from './workspace.ts'

const MAX_MEGABYTES = 130
const PROJECT = {
  'package.json': JSON.stringify({ name: 'app', private: true, type: 'module' }),
  '.gitignore': 'node_modules\n*.tgz\n',
  '.npmrc': 'save-exact=true',
  'main.js': `import '@heddle/client'
    import { createNetwork, defineChaincode } from '@heddle/sdk'
    const chaincode = defineChaincode({ put: (stub, value) => stub.putState('key', value), get: (stub) => stub.getState('key') })
    await using network = await createNetwork({ organizations: ['Bank'], chaincodes: { store: { chaincode } } })
    const store = network.gateway('Bank').contract('store')
    await store.submit('put', 'blue')
    console.log(Buffer.from(await store.evaluate('get')).toString())`,
}

const workspace = new Workspace()
beforeAll(() => workspace.open())
afterAll(() => workspace.close())

const read = (...path: string[]) => readFileSync(join(...path), 'utf8')
const onPath = (folder: string) => ({ PATH: `${folder}:${ENVIRONMENT.PATH}` })
const gitUrl = (folder: string) => `git+file://${folder}`
/** Without `--yes`, npx would wait for a confirmation. */
const upgrade = (source: string) => `npx --yes --allow-git=root '${source}' upgrade`

const packed = once(async () => {
  const folder = workspace.project('packed')
  await shell(root, `npm pack --pack-destination '${folder}'`)
  return join(folder, `heddle-${repository.version}.tgz`)
})

/** Returns a Git repository with the content of the packed package, which npm can install without a build of minutes. */
async function builtRepository(name: string): Promise<string> {
  const folder = workspace.project(name)
  await shell(folder, `tar -xzf '${await packed()}' --strip-components=1 && npm pkg delete scripts workspaces && ${COMMIT}`)
  return folder
}

/** Runs `heddle add` in a project that has the installer, and checks the result. */
async function expectAddToWork(project: string, env = {}): Promise<void> {
  const log = await shell(project, 'npx heddle add sdk client 2>&1', 0, { ...env, npm_config_loglevel: 'http' })
  const requests = log.match(/(?<= )https?:\/\/\S+/g)!.map((url) => new URL(url).pathname)
  expect(requests).toContainEqual(expect.stringContaining('/commander'))
  expect(requests.filter((path) => path.includes('heddle'))).toEqual([])
  expect(await shell(project, 'node main.js')).toBe('blue\n')
  expect(await shell(project, 'npx heddle dev --help', 0, env)).toContain('Usage: heddle dev')
  const list = await shell(project, LIST.npm)
  expectSmallInstallation(list)
  expect(list).not.toMatch(/node_modules\/(heddle|node-.*64|typescript|vitest|rolldown)$/m)
  expect(Number.parseInt(await shell(project, 'du -sm node_modules'), 10)).toBeLessThanOrEqual(MAX_MEGABYTES)
  const { dependencies } = JSON.parse(read(project, 'package.json'))
  expect(Object.keys(dependencies)).toEqual(expect.arrayContaining(['@heddle/sdk', '@heddle/client']))
  expect(read(project, '.npmrc')).toMatch(/^save-exact=true$/m)
}

/** Commits a project, and returns a clone of it. */
async function cloneOf(project: string): Promise<string> {
  await shell(project, `${COMMIT} && git clone -q . "$PWD-clone"`)
  return `${project}-clone`
}

it('installs from a Git URL with npm 12, and a clone of the project then needs neither that repository nor allow-git', async () => {
  // The working tree, so that the test also covers what is not committed.
  const source = workspace.project('source')
  await shell(root, `git ls-files -zco --exclude-standard | tar -c --null --ignore-failed-read -T - | tar -xC '${source}'`)
  await shell(source, COMMIT)
  const [project, env] = [workspace.project('from-git', PROJECT), onPath(npm12())]
  await shell(project, `npm install --allow-git=root '${gitUrl(source)}'`, 0, env)
  expect(readdirSync(join(project, 'node_modules/.bin'))).toEqual(['heddle'])
  await expectAddToWork(project, env)
  await shell(source, 'rm -rf .git')
  expect(await shell(await cloneOf(project), 'npm ci >&2 && node main.js', 0, env)).toBe('blue\n')
}, 1_800_000)

it('npm 12 needs allow-git=root for npm install, and for npm ci until the first heddle add', async () => {
  const url = gitUrl(await builtRepository('allowed'))
  const [project, env] = [workspace.project('allowing', PROJECT), onPath(npm12())]
  expect(await shell(project, `npm install '${url}' 2>&1`, 1, env)).toContain('EALLOWGIT')
  await shell(project, `npm install --allow-git=root '${url}'`, 0, env)
  const clone = await cloneOf(project)
  expect(await shell(clone, 'npm ci 2>&1', 1, env)).toContain('EALLOWGIT')
  expect(await shell(clone, 'npm ci --allow-git=root && npx heddle --version', 0, env)).toContain(`heddle ${repository.version}`)
})

it('installs from a packed package, and a clone of the project can add more', async () => {
  const project = workspace.project('from-package', PROJECT)
  await shell(project, `npm install '${await packed()}'`)
  await expectAddToWork(project)
  const script = 'npm ci >&2 && npx heddle add contract >&2 && node --import @heddle/contract main.js'
  expect(await shell(await cloneOf(project), script)).toBe('blue\n')
})

it('installs into a member of an npm workspace', async () => {
  const top = workspace.project('monorepo', { 'package.json': JSON.stringify({ workspaces: ['app'] }) })
  const member = workspace.project('monorepo/app', { 'package.json': PROJECT['package.json'], 'main.js': PROJECT['main.js'] })
  await shell(member, `npm install '${await packed()}' && npx heddle add sdk client`)
  expect(read(top, '.npmrc')).toContain('@heddle:registry')
  await shell(top, 'npm install && node_modules/.bin/heddle dev --help && node app/main.js')
})

it('upgrades a starter of the last release in one step', async () => {
  const parent = workspace.project('old')
  await shell(parent, `npm --prefix '${builtRelease()}' run -s create -- starter`)
  const project = join(parent, 'starter')
  const zod = () => JSON.parse(read(project, 'package-lock.json')).packages['node_modules/zod'].version
  await shell(project, 'npm install zod@4.2.0 && npx heddle add rest')
  await shell(project, upgrade(gitUrl(await builtRepository('newer'))), 0, onPath(npm12()))
  expect(zod()).toBe('4.2.0')
  expect(readdirSync(join(project, 'vendor')).sort()).toEqual(['.gitignore', ...PACKAGES.map(({ archive }) => archive).sort()])
  const clone = await cloneOf(project)
  expect(await shell(clone, 'npm ci && npm test')).toMatch(/^\S+ pass 1$/m)
  for (const folder of [project, clone])
    for (const name of ['cli', 'rest', 'sdk'])
      await shell(folder, `diff -r -x .tsbuildinfo node_modules/@heddle/${name}/dist '${root}/packages/${name}/dist'`)
})

it('upgrades to another build of the same version, from a URL or a package that npx has seen before', async () => {
  const source = await builtRepository('moving')
  const project = workspace.project('following', PROJECT)
  const archive = `dist/archives/heddle-sdk-${repository.version}.tgz`
  const build = (mark: string) =>
    shell(
      source,
      `tar -xzf ${archive} && echo ${mark} > package/mark && tar -czf ${archive} package && rm -r package && ${COMMIT}
       npm pack --pack-destination ..`,
    )
  const markAfter = (script: string) => shell(project, `(${script}) >&2; cat node_modules/@heddle/sdk/mark`)
  for (const from of [gitUrl(source), `file:${source}/../heddle-${repository.version}.tgz`]) {
    await build('first')
    expect(await markAfter(upgrade(from))).toBe('first\n')
    await build('second')
    expect(await markAfter(upgrade(from))).toBe('second\n')
  }
  await build('third')
  expect(await markAfter(`rm package-lock.json; ${upgrade(gitUrl(source))}`)).toBe('third\n')
})

const withInstaller = once(async () => {
  const project = workspace.project('refusing', PROJECT)
  await shell(project, `npm install '${await packed()}' && ${COMMIT}`)
  return project
})

it.each([
  ['an unknown package', 'add sdk clint', 2, "did you mean 'client'?", () => ({})],
  ['a command of the full CLI', 'dev', 2, 'run `npx heddle add cli`', () => ({})],
  ['an old Node.js', 'add sdk', 1, 'install Node 22.22 or later', () => onPath(dirname(nodeProgram('20.19.0')))],
  [
    'a failure of npm',
    'add sdk',
    1,
    'run this command again',
    () => ({ npm_config_offline: 'true', npm_config_cache: workspace.project('empty-cache') }),
  ],
])('the installer says what to do about %s, and changes no file', async (_, args, status, advice, env) => {
  const project = await withInstaller()
  expect(await shell(project, `npx heddle ${args} 2>&1`, status, env())).toContain(advice)
  expect(await shell(project, 'git status --short --ignored=matching -uall')).toBe('!! node_modules/\n')
})

it('a build that fails or does not run says what to do', async () => {
  // The real scripts, without the compiler and the sources.
  const { devDependencies, workspaces, ...manifest } = repository
  const source = workspace.project('broken')
  writeFileSync(join(source, 'package.json'), JSON.stringify(manifest))
  await shell(source, `cp -r '${root}/scripts' '${root}/tsconfig.json' . && ${COMMIT}`)
  const project = workspace.project('unbuilt', PROJECT)
  const install = `npm install --allow-git=root '${gitUrl(source)}' 2>&1`
  expect(await shell(project, install, 1)).toMatch(/the build failed.+Remove the cause above and try again/s)
  expect(existsSync(join(project, 'node_modules/heddle'))).toBe(false)
  const skipped = await shell(project, `${install} --ignore-scripts; npx heddle add sdk 2>&1`, 1)
  expect(skipped).toContain('install it again with --ignore-scripts=false')
})

it('npx heddle in the root of a clone is the full command', async () => {
  const env = { npm_config_cache: workspace.project('npx-cache') }
  expect(await shell(root, 'npx heddle dev --help', 0, env)).toContain('Usage: heddle dev')
})
