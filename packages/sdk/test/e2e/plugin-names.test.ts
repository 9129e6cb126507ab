import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import type { PluginKind } from '@heddle/api'
import solo from '@heddle/consensus-solo'
import { builtin, createNetwork, definePlugin, loadPlugin } from '@heddle/sdk'
import { afterAll, describe, expect, it } from 'vitest'

const folder = await mkdtemp(join(tmpdir(), 'heddle-plugin-names-'))
const base = pathToFileURL(`${folder}/`).href
afterAll(() => rm(folder, { recursive: true, force: true }))

async function install(name: string, provides: string): Promise<void> {
  const at = join(folder, 'node_modules', name)
  const capabilities = { faultModel: 'none', simulable: false, nodes: { min: 1 } }
  await mkdir(at, { recursive: true })
  await writeFile(join(at, 'package.json'), JSON.stringify({ name, type: 'module', exports: './index.js' }))
  await writeFile(
    join(at, 'index.js'),
    `export default { ...${JSON.stringify({ name, provides, api: 1, capabilities })}, create() {} }`,
  )
}

describe('a misspelled name', () => {
  const messageFor = (kind: PluginKind, use: string) => loadPlugin(kind, { use, options: {} }, base).then(String, String)

  it.each([
    ['ordering', 'rafft', 'raft'],
    ['ordering', 'Solo', 'solo'],
    ['ordering', 'etcdraft', 'raft'],
    ['ordering', '@heddle/consensus-kafak', '@heddle/consensus-kafka'],
    ['stateDb', 'postgresql', 'postgres'],
    ['stateDb', 'leveldb', 'level'],
    ['chaincodeRuntime', 'sandbx', 'sandbox'],
    ['dissemination', 'gosip', 'gossip'],
    ['service', 'explore', 'explorer'],
  ] as const)('of %s, %s, suggests %s', async (kind, use, meant) => {
    expect(await messageFor(kind, use)).toContain(`did you mean '${meant}'?`)
  })

  it('does not suggest a plugin of another kind', async () => {
    expect(await messageFor('ordering', 'levle')).toMatch(/is not found from \S+; if the name is right, run `npm install/)
  })
})

describe('a short name', () => {
  it('prefers the conventional packages to one with the name itself', async () => {
    for (const name of ['redis', 'heddle-consensus-redis', 'only-literal']) await install(name, 'ordering')
    await install('heddle-redis', 'dissemination')
    const nameOf = async (kind: 'ordering' | 'dissemination', use: string) =>
      (await loadPlugin(kind, { use, options: {} }, base)).name
    expect(await nameOf('ordering', 'redis')).toBe('heddle-consensus-redis')
    expect(await nameOf('dissemination', 'redis')).toBe('heddle-redis')
    expect(await nameOf('ordering', 'only-literal')).toBe('only-literal')
    expect(await nameOf('ordering', 'solo')).toBe('@heddle/consensus-solo')
  })

  it.each([
    ['paxos', /run `npm install heddle-consensus-paxos`$/],
    ['@acme/ordering/plugin', /run `npm install @acme\/ordering`$/],
    ['heddle-consensus-paxos', /run `npm install heddle-consensus-paxos`$/],
  ])('gives the install command for the missing %s', async (ordering, message) => {
    await expect(createNetwork({ base, organizations: ['Org1'], ordering })).rejects.toMatchObject({
      code: 'PLUGIN_NOT_FOUND',
      message: expect.stringMatching(message),
    })
  })
})

describe('a plugin factory', () => {
  it('passes its options to create, also for a plugin that extends another', async () => {
    const received: unknown[] = []
    const spy = definePlugin({
      ...solo,
      name: 'spy',
      create(context, options: Parameters<typeof solo.create>[1]) {
        received.push(options)
        return solo.create(context, options)
      },
    })
    await using network = await createNetwork({ organizations: ['Org1'], ordering: spy({ batching: { maxDelay: 7 } }) })
    expect(network.config.ordering.use).toBe(spy)
    // Once to check the plugin, and once for the orderer.
    expect(received).toMatchObject([{ batching: { maxDelay: 7 } }, { batching: { maxDelay: 7 } }])
  })

  it('has its options checked at run time too', async () => {
    const wrong = { nonsense: 1 } as never
    for (const choice of [{ ordering: solo(wrong) }, { dissemination: builtin.deliver(wrong) }])
      await expect(createNetwork({ organizations: ['Org1'], ...choice })).rejects.toMatchObject({ code: 'PLUGIN_BAD_OPTIONS' })
  })
})
