import assert from 'node:assert/strict'
import { readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { it } from 'vitest'
import { TEMPLATES } from '../../../packages/cli/src/plugin/templates.ts'
import { isFull } from '../support/settings.ts'
import { type Installed, shell, type Workspace } from './workspace.ts'

/** Generates a plugin of each kind with the installed command, and follows the steps that it prints. */
export function pluginTests(workspace: Workspace, installed: Installed): void {
  /** The project whose node_modules serves each set of dependencies. Only the long form installs each set, so that a missing one shows. */
  const installations = new Map<string, Promise<string>>()

  async function heddle(cwd: string, args: string, status = 0): Promise<string> {
    return shell(cwd, `PATH='${await installed()}/node_modules/.bin':"$PATH"; ${args}`, status)
  }

  async function generate(name: string, kind: string): Promise<string> {
    const parent = workspace.project('plugins')
    await heddle(parent, `heddle plugin create @acme/${name} --kind ${kind}`)
    const folder = join(parent, name)
    const { devDependencies, peerDependencies } = JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8'))
    const key = JSON.stringify([devDependencies, peerDependencies])
    if (!installations.has(key)) installations.set(key, isFull ? shell(folder, 'npm install').then(() => folder) : installed())
    const first = await installations.get(key)!
    if (first !== folder) symlinkSync(join(first, 'node_modules'), join(folder, 'node_modules'))
    return folder
  }

  for (const kind of Object.keys(TEMPLATES))
    it(`a generated ${kind} plugin builds and passes its tests`, async () => {
      const output = await shell(await generate(kind.toLowerCase(), kind), 'npm test')
      assert.match(output, /^\S+ pass [1-9]/m, `no test ran:\n${output}`)
    })

  it('the simulator passes a generated ordering plugin, finds a missing sync, and replays the seed', async () => {
    const folder = await generate('simulated', 'ordering')
    await shell(folder, 'npm run build')
    assert.match(await heddle(folder, 'heddle plugin simulate --seeds 0..4 --jobs 1'), /no violations/)

    const source = join(folder, 'src/index.ts')
    writeFileSync(source, readFileSync(source, 'utf8').replaceAll('await this.file.datasync()', ''))
    const report = await heddle(folder, 'heddle plugin simulate src/index.ts --seeds 0..4 --jobs 1 --json', 1)
    const [{ replay, checker, message }] = JSON.parse(report).violations
    const [again] = JSON.parse(await heddle(folder, `${replay} --json`, 1)).violations
    assert.deepEqual([again.checker, again.message], [checker, message])
  })
}
