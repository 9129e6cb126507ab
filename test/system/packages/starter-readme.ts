import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { it } from 'vitest'
import { type Installed, shell, type Workspace } from './workspace.ts'

/** Starts the network in the background on free ports, and waits until it is ready or has ended. */
const DEV = `npx heddle dev --any-ports > ../dev.log &
until grep -qs '^ready' ../dev.log; do kill -0 $!; sleep 0.2; done`

export function starterTests(workspace: Workspace, installed: Installed): void {
  it("run the starter's README with only what the starter installs", async ({ expect }) => {
    const project = workspace.project('starter/assets')
    await shell(await installed(), `npx heddle init --starter '${project}'`)
    const blocks = [...readFileSync(join(project, 'README.md'), 'utf8').matchAll(/^```sh\n([^`]*)```$/gm)]
    const script = blocks.map(([, commands]) => commands).join('')
    // npx must not fetch a command that the project lacks.
    const printed = await shell(project, `export npm_config_yes=false\n${script.replace(/^npx heddle dev .*/m, () => DEV)}`)
    expect(printed).toMatch(/^\S+ pass 1$[\s\S]+'blue'[\s\S]+of ann, valid until[\s\S]+"color": ?"blue"/m)
  })
}
