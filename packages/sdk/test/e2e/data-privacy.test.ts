// biome-ignore-all lint/suspicious/noTemplateCurlyInString: these are the references under test
import { chmodSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { definePlugin } from '@heddle/consensus-kit'
import { solo } from '@heddle/consensus-solo'
import { createNetwork, loadConfigFile, startNetwork } from '@heddle/sdk'
import { expect, it, onTestFinished, vi } from 'vitest'

function temporaryFolder(): string {
  const folder = mkdtempSync(join(tmpdir(), 'heddle-privacy-'))
  onTestFinished(() => {
    rmSync(folder, { recursive: true })
    vi.unstubAllEnvs()
  })
  return folder
}

const entriesOf = (folder: string) => readdirSync(folder, { recursive: true, encoding: 'utf8' }).map((path) => join(folder, path))

/** Returns the files below a folder that a user outside its group can open by name. */
function worldReadable(folder: string): string[] {
  return readdirSync(folder).flatMap((name) => {
    const path = join(folder, name)
    const status = statSync(path)
    if (status.isDirectory()) return status.mode & 0o001 ? worldReadable(path) : []
    return status.mode & 0o004 && name !== '.gitignore' ? [path] : []
  })
}

it('keeps the data of nodes from other users, also in a folder that was world-readable', async () => {
  const folder = temporaryFolder()
  const run = async () => (await createNetwork({ organizations: ['Org1'], storage: { folder } })).stop()
  await run()
  expect(entriesOf(folder).filter((path) => path.endsWith('state/CURRENT'))).toHaveLength(1)
  expect(worldReadable(folder)).toEqual([])

  for (const path of entriesOf(folder)) chmodSync(path, statSync(path).isDirectory() ? 0o755 : 0o644)
  expect(worldReadable(join(folder, 'nodes'))).not.toEqual([])
  await run()
  expect(worldReadable(join(folder, 'nodes'))).toEqual([])
})

it('gives a plugin its secret from the environment, and neither stores it nor puts it into the configuration', async () => {
  const folder = temporaryFolder()
  const file = join(folder, 'network.yaml')
  writeFileSync(
    file,
    "organizations:\n  - ${ORG}\nordering: { use: x, options: { login: 'me:${LOGIN}', retries: '${TRIES:-3}' } }\n",
  )
  await expect(loadConfigFile(file)).rejects.toThrow('network.yaml:2:5: organizations[0] needs the environment variable ORG')
  vi.stubEnv('ORG', 'Org1')
  let received: unknown
  const use = definePlugin<'ordering', object>({
    name: 'recording',
    provides: 'ordering',
    capabilities: solo.capabilities,
    options: { type: 'object', properties: { login: { type: 'string' }, retries: { type: 'integer' } } },
    create(context, options) {
      received = options
      return solo.create(context, {})
    },
  })
  const loaded = await loadConfigFile(file)
  const config = { ...loaded, ordering: { ...loaded.ordering, use } }
  await expect(startNetwork(config)).rejects.toThrow('options.login needs the environment variable LOGIN, which is not set')
  vi.stubEnv('LOGIN', 'hunter2')
  const network = await startNetwork(config)
  await network.stop()
  expect(received).toEqual({ login: 'me:hunter2', retries: 3 })
  expect(JSON.stringify(network.config)).not.toContain('hunter2')
  const stored = entriesOf(folder).flatMap((path) => (statSync(path).isFile() ? readFileSync(path, 'latin1') : []))
  expect(stored.filter((content) => content.includes('me:${LOGIN}'))).toHaveLength(2)
  expect(stored.filter((content) => content.includes('hunter2'))).toEqual([])
})
