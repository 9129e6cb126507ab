import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { standardError } from '@heddle/sdk/host'
import { expect, it, onTestFinished, vi } from 'vitest'
import type { BuildContext } from '../../builder.ts'
import { checkTypesLater, onlyChecksTypes, runOwnBuild } from './own-build.ts'

const UNUSED = "src/a.ts(1,7): error TS6133: 'a' is declared but its value is never read."
const DEPENDENCY = "node_modules/@types/node/fs.d.ts(9,1): error TS1005: ',' expected."
const TYPE = "src/a.ts(2,7): error TS2322: Type 'string' is not assignable to type 'number'."

it.each([
  ['accepts', 'harmless errors', [DEPENDENCY, UNUSED], true],
  ['refuses', 'harmless errors but no new output', [UNUSED], false],
  ['refuses', 'a type error', [TYPE, UNUSED], true],
  ['refuses', 'a type error before many harmless ones', [TYPE, ...Array(100).fill(UNUSED)], true],
  ['refuses', 'another failure', ['cp: no such file'], true],
])('%s a build with %s', async (verdict, _, lines, writes) => {
  const folder = await mkdtemp(join(tmpdir(), 'heddle-build-'))
  const stderr = vi.spyOn(standardError, 'write').mockReturnValue()
  onTestFinished(async () => {
    stderr.mockRestore()
    await rm(folder, { recursive: true })
  })
  const run: BuildContext['run'] = async (_command, _args, options) => {
    if (writes) await writeFile(join(folder, 'index.js'), '')
    for (const line of lines) options?.onLine?.(line)
    throw new Error('npm exited with status 2')
  }
  const manifest = { main: 'index.js', scripts: { build: 'tsc' }, dependencies: [], devDependencies: [] }
  const building = runOwnBuild({ name: 'cc', folder, run } as Partial<BuildContext> as BuildContext, manifest, 'index.js')
  expect(
    await building.then(
      () => 'accepts',
      () => 'refuses',
    ),
  ).toBe(verdict)
  if (lines.includes(TYPE)) await expect(building).rejects.toThrow(TYPE)
})

it('only prints the type errors of a project that emits nothing', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'heddle-build-'))
  onTestFinished(() => rm(folder, { recursive: true }))
  await mkdir(join(folder, 'node_modules/typescript'), { recursive: true })
  await writeFile(join(folder, 'node_modules/typescript/package.json'), '{}')
  const manifest = { main: 'a.ts', scripts: {}, dependencies: [], devDependencies: [] }
  for (const [setting, expected] of [
    ['// "noEmit": true', false],
    ['"noEmit": true', true],
  ] as const) {
    await writeFile(join(folder, 'tsconfig.json'), `{ "compilerOptions": {\n${setting}\n} }`)
    expect(onlyChecksTypes(folder, manifest)).toBe(expected)
  }
  expect(onlyChecksTypes(folder, { ...manifest, scripts: { build: 'tsc' } })).toBe(false)
  const printed = Promise.withResolvers<unknown>()
  using _ = vi.spyOn(standardError, 'write').mockImplementation(printed.resolve)
  const run: BuildContext['run'] = async (_command, _args, options) => {
    for (const line of [UNUSED, TYPE]) options?.onLine?.(line)
    throw new Error('tsc exited with status 2')
  }
  checkTypesLater({ name: 'outdated', folder, run } as Partial<BuildContext> as BuildContext)
  checkTypesLater({ name: 'cc', folder, run } as Partial<BuildContext> as BuildContext)
  expect(await printed.promise).toContain(`[cc] ${TYPE}`)
})
