// Tests what users will do after publication, against a local registry.
// @module-tag extended

import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { once } from '../support/once.ts'
import { RELEASE, type Registry, startRegistry } from '../support/registry.ts'
import { isFull } from '../support/settings.ts'
import { applicationTests } from './applications.ts'
import { DEV, expectSmallInstallation, LIST, readmeScript, SCRIPT_WARNING } from './starter.ts'
import { PACKAGES, shell, Workspace } from './workspace.ts'

const workspace = new Workspace()
let registry: Registry
beforeAll(async () => {
  workspace.open()
  registry = await startRegistry()
  return () => registry.stop()
})
afterAll(() => workspace.close())

describe.each(['npm', 'pnpm'] as const)('%s create heddle', (manager) => {
  const project = () => join(workspace.project(manager), 'my-ledger')
  const created = once(() => shell(workspace.project(manager), `${manager} create heddle my-ledger 2>&1`, 0, registry.env))
  const run = (script: string, status = 0) => created().then(() => shell(project(), `exec 2>&1\n${script}`, status, registry.env))

  it('installs few packages, and leaves no install script undecided', async () => {
    expect(await created()).toContain(`cd my-ledger\n  ${manager} test`)
    expect(await created()).not.toMatch(SCRIPT_WARNING)
    expectSmallInstallation(await run(LIST[manager]))
  })

  it('gets packages that link to the repository of the release', async () => {
    await created()
    const read = (file: string) => readFileSync(join(project(), 'node_modules/@heddle/sdk', file), 'utf8')
    const { repository, ref } = RELEASE
    expect(JSON.parse(read('package.json'))).toMatchObject({
      repository: { url: `git+${repository}.git`, directory: 'packages/sdk' },
      homepage: `${repository}/tree/${ref}/packages/sdk#readme`,
      bugs: { url: `${repository}/issues` },
    })
    expect(read('README.md')).toContain(`](${repository}/blob/${ref}/docs/getting-started.md`)
    expect(read('README.md')).not.toMatch(/\]\((?!https:|#)/)
  })

  // In the short form, the application tutorial runs such commands with pnpm.
  it.runIf(isFull || manager === 'npm')('writes a README whose commands work', { tags: ['extended'] }, async () => {
    await created()
    expect(await run(readmeScript(project()))).toMatch(
      /^\S+ pass 1$.+npx heddle add explorer.+'blue'.+of ann, valid until.+"color": ?"blue"/ms,
    )
  })

  it('has BFT, and names the command that adds a missing plugin', async () => {
    await run("echo '{ organizations: [Org1], orderers: 4, ordering: bft, chaincodeRuntime: sandbox }' > sandbox.yaml")
    expect(await run('! npx heddle config check sandbox.yaml')).toContain('`npx heddle add chaincode-sandbox`')
    const added = await run('npx heddle add chaincode-sandbox')
    expect(added).toContain(`installing with ${manager}`)
    expect(added).not.toMatch(SCRIPT_WARNING)
    expect(await run('npx heddle config check sandbox.yaml')).toMatch(/@heddle\/consensus-bft.+@heddle\/chaincode-sandbox/s)
  })

  it.runIf(isFull)('adds every package, and runs the explorer and the sandbox (long form)', async () => {
    // The HSM plugin needs a compiler.
    const names = PACKAGES.map(({ name }) => name).filter((name) => name !== '@heddle/pkcs11')
    expect(await run(`npx heddle add ${names.join(' ')}`)).not.toMatch(SCRIPT_WARNING)
    expect(await run(`${DEV.replace('--any-ports', '$& --runtime sandbox')}\n${manager} run client`)).toMatch(
      /^explorer +http.+'blue'/ms,
    )
  })

  it.runIf(isFull)('generates a plugin that passes its tests (long form)', async () => {
    const output = await run(`npx heddle plugin create mine --kind blockStore; cd mine; ${manager} install; ${manager} test`)
    expect(output).toMatch(/^\S+ pass [1-9]/m)
    expect(output).not.toMatch(SCRIPT_WARNING)
  })
})

describe('the client', () => applicationTests(workspace, () => registry))
