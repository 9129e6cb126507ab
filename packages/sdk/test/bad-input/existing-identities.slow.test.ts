import { cp, mkdtemp, readdir, readFile, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { prepareNetwork, startNetwork } from '@heddle/sdk'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { resolveConfig } from '../../src/config/resolve-config.ts'

const BETA = 'organizations/peerOrganizations/beta'

let root: string
beforeEach(async () => {
  root = await mkdtemp(join(tmpdir(), 'heddle-identities-'))
})
afterEach(() => rm(root, { recursive: true }))

function configOf(machine: string, organizations: string[], members = organizations) {
  const names = ['orderer0.orderer', ...organizations.map((name) => `peer0.${name.toLowerCase()}`)]
  const definition = {
    organizations,
    channels: { main: { organizations: members } },
    storage: { folder: join(root, machine) },
    nodes: Object.fromEntries(names.map((name, i) => [name, `127.0.0.1:${7000 + i}`])),
    services: Object.fromEntries(names.map((name, i) => [name, `127.0.0.1:${7050 + i}`])),
  }
  return resolveConfig(definition, { from: 'code', base: import.meta.url })
}

const prepare = (...network: Parameters<typeof configOf>) => prepareNetwork(configOf(...network))

async function contents(path: string): Promise<Record<string, string>> {
  const entries = await readdir(join(root, path), { recursive: true, withFileTypes: true })
  const files = entries.filter((entry) => entry.isFile()).map(({ parentPath, name }) => join(parentPath, name))
  return Object.fromEntries(await Promise.all(files.map(async (file) => [file, await readFile(file, 'utf8')])))
}

async function copyFromBeta(path: string): Promise<void> {
  await prepare('beta', ['Beta'])
  await cp(join(root, 'beta', path), join(root, 'alpha', path), { recursive: true })
}

it.each([`${BETA}/peers`, `${BETA}/users`, 'nodes/peer0.beta/msp'])(
  'creates no CA for an organization whose %s is already present',
  async (path) => {
    await copyFromBeta(path)
    const before = await contents('alpha')
    await expect(prepare('alpha', ['Alpha', 'Beta'])).rejects.toMatchObject({ code: 'NETWORK_NOT_HERE' })
    expect(await contents('alpha')).toEqual({ ...before, [join(root, 'alpha/.gitignore')]: expect.any(String) })
  },
)

it.each([`${BETA}/msp`, 'nodes/peer0.beta/msp'])('does not overwrite a %s from another CA', async (path) => {
  await prepare('alpha', ['Alpha', 'Beta'])
  await copyFromBeta(path)
  const before = await contents(`alpha/${path}`)
  await expect(prepare('alpha', ['Alpha', 'Beta'])).rejects.toMatchObject({ code: 'NETWORK_DATA_CORRUPT' })
  expect(await contents(`alpha/${path}`)).toEqual(before)
})

it('takes an organization by its public MSP, and keeps knowing it after that folder is gone', async () => {
  await copyFromBeta(`${BETA}/msp`)
  const given = await contents(`alpha/${BETA}`)
  await prepare('alpha', ['Alpha', 'Beta'])
  expect(await contents(`alpha/${BETA}`)).toEqual(given)
  const known = await contents('alpha/public')
  await rm(join(root, 'alpha', BETA), { recursive: true })
  await prepare('alpha', ['Alpha', 'Beta'])
  expect(await contents('alpha/public/channels')).toEqual(
    Object.fromEntries(Object.entries(known).filter(([path]) => path.endsWith('.block'))),
  )
  expect(Object.keys(await contents('alpha')).filter((path) => path.slice(root.length).includes('beta'))).toEqual([])
  await expect(startNetwork(configOf('alpha', ['Alpha', 'Beta']))).rejects.toMatchObject({ code: 'NETWORK_NOT_HERE' })
})

it('creates nothing for an organization that took its folder away, and refuses another root in its place', async () => {
  await prepare('alpha', ['Alpha', 'Beta'])
  await rm(join(root, 'alpha', BETA), { recursive: true })
  const before = await contents('alpha/nodes')
  await prepare('alpha', ['Alpha', 'Beta'])
  expect(await readdir(join(root, 'alpha', BETA, '..'))).toEqual(['alpha'])
  expect(await contents('alpha/nodes')).toEqual(before)
  await copyFromBeta(`${BETA}/msp`)
  await expect(prepare('alpha', ['Alpha', 'Beta'])).rejects.toMatchObject({ code: 'CONSORTIUM_CHANGED_ROOT' })
})

it('keeps a TLS certificate from another CA', async () => {
  await copyFromBeta('nodes/peer0.beta/tls')
  const before = await contents('alpha/nodes/peer0.beta/tls')
  await prepare('alpha', ['Alpha', 'Beta'])
  expect(await contents('alpha/nodes/peer0.beta/tls')).toEqual(before)
})

it.each([`${BETA}/ca`, `${BETA}/tlsca`])('creates no replacement for a missing %s', async (path) => {
  await prepare('alpha', ['Alpha', 'Beta'], ['Alpha'])
  await rm(join(root, 'alpha', path), { recursive: true })
  const before = await contents('alpha')
  await expect(prepare('alpha', ['Alpha', 'Beta'], ['Alpha'])).rejects.toThrow()
  expect(await contents('alpha')).toEqual(before)
})

it('keeps the keys of members when the member list is lost', async () => {
  await prepare('alpha', ['Alpha', 'Beta'], ['Alpha'])
  const keys = () => Promise.all([`${BETA}/peers`, `${BETA}/users`, 'nodes'].map((path) => contents(`alpha/${path}`)))
  const before = await keys()
  await rm(join(root, 'alpha', BETA, 'members.json'))
  await prepare('alpha', ['Alpha', 'Beta'], ['Alpha'])
  expect(await keys()).toEqual(before)
})
