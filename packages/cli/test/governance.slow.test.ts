// Two members change a channel through the CLI while the third, Mallory, does what it can alone.
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import process from 'node:process'
import { AnchorPeers, type ConfigGroup, ImplicitMetaPolicy, PolicyType, SignaturePolicyEnvelope } from '@heddle/api/model'
import { serveConfigured } from '@heddle/fabric'
import { loadConfigFile, type Network, startNetwork } from '@heddle/sdk'
import { configEdits } from '@heddle/sdk/admin'
import { freePorts } from '@heddle/testkit'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { run } from '../src/program.ts'

let folder: string
let network: Network
let services: AsyncDisposable

async function heddle(...args: string[]) {
  let json: Record<string, unknown> = {}
  await run([...args, '--json', '--config', join(folder, 'network.yaml')], {
    print: () => {},
    json: (value) => {
      json = JSON.parse(JSON.stringify(value))
    },
    log: () => {},
  })
  process.exitCode = undefined
  return json
}

const update = (...args: string[]) => heddle('channel', 'update', '--yes', ...args)
const asMallory = (edit: (group: ConfigGroup) => unknown) =>
  network
    .channel('main')
    .update((config) => configEdits.editConfig(config, (root) => edit(root.groups.get('Application')!.groups.get('Mallory')!)), {
      signedBy: ['Mallory'],
    })
const listHosts = (...hosts: string[]) =>
  asMallory(({ values }) => {
    const value = AnchorPeers.encode({ anchorPeers: hosts.map((host) => ({ host, port: -1 })) })
    values.get('AnchorPeers')!.value = value
  })

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'heddle-governance-'))
  const served = ['orderer0.orderer', 'peer0.buyer']
  const ports = await freePorts(served.length)
  const definition = {
    organizations: ['Buyer', 'Seller', 'Mallory'],
    storage: { folder: './data' },
    log: { level: 'silent' },
    services: Object.fromEntries(served.map((name, i) => [name, `127.0.0.1:${ports[i]}`])),
  }
  await writeFile(join(folder, 'network.yaml'), JSON.stringify(definition))
  network = await startNetwork(await loadConfigFile(join(folder, 'network.yaml')))
  services = await serveConfigured(network)
  await asMallory(({ policies }) => {
    const add = (name: string, type: number, value: Uint8Array) =>
      policies.set(name, { version: 0, modPolicy: 'Admins', policy: { type, value } })
    add('constructor', PolicyType.IMPLICIT_META, ImplicitMetaPolicy.encode({ subPolicy: '\x1b[2K \n' }))
    const identities = [{ principalClassification: 99, principal: Buffer.of(0xff) }]
    add('1e3', PolicyType.SIGNATURE, SignaturePolicyEnvelope.encode({ rule: { signedBy: 0 }, identities }))
  })
  await listHosts(' \n', 'base64:AA==', '\n'.repeat(5000))
})

afterAll(async () => {
  await services[Symbol.asyncDispose]()
  await network.stop()
  await rm(folder, { recursive: true })
})

it('warns about a policy that lets other members sign blocks, and names the command that repairs it', async () => {
  expect(await heddle('status')).toMatchObject({ warnings: [] })
  await network.channel('main').setPolicy('/Channel/Orderer/BlockValidation', 'ANY Writers')
  expect(await heddle('status')).toMatchObject({ warnings: [expect.stringContaining('update --channel main --block-signers')] })
  const file = join(folder, 'signers.yaml')
  expect(await update('--block-signers', '--signed-by', 'Buyer', '--output', file)).toMatchObject({ event: 'signed' })
  expect(await update('--file', file, '--signed-by', 'Orderer')).toMatchObject({ event: 'updated' })
  expect(await heddle('status')).toMatchObject({ warnings: [] })
})

it('keeps a signed file usable across other updates, and does not undo them', async () => {
  const file = join(folder, 'endorsement.yaml')
  await update('--set', 'Application/Endorsement=ANY Endorsement', '--signed-by', 'Buyer', '--output', file)
  await listHosts('first')
  const sign = ['--file', file, '--signed-by', 'Orderer', '--output', file]
  const unsigned = await readFile(file, 'utf8')
  expect(await heddle('channel', 'update', ...sign)).toMatchObject({ error: { code: 'COMMAND_NOT_CONFIRMED' } })
  expect(await readFile(file, 'utf8')).toBe(unsigned)
  await update(...sign)
  await listHosts('second')
  expect(await update('--file', file, '--signed-by', 'Seller')).toMatchObject({
    event: 'updated',
    diff: [expect.stringContaining('Endorsement'), expect.stringMatching(/^-.*MAJORITY/), expect.stringMatching(/^\+.*ANY/)],
  })
  const mallory = network.channel('main').config.organizations.application.find(({ name }) => name === 'Mallory')
  expect(mallory?.anchorPeers).toMatchObject([{ host: 'second' }])
})

it('refuses a signed file once something that it reads has changed', async () => {
  const file = join(folder, 'stale.yaml')
  await update('--set', 'Application/Endorsement=ALL Endorsement', '--signed-by', 'Buyer', '--output', file)
  await network.channel('main').setPolicy('/Channel/Application/Endorsement', 'MAJORITY Endorsement')
  expect(await update('--file', file, '--signed-by', 'Seller')).toMatchObject({ error: { code: 'CONFIG_UPDATE_STALE' } })
})

it('removes a member that changes its group between the signatures', async () => {
  const file = join(folder, 'removal.yaml')
  await update('--remove', 'Mallory', '--signed-by', 'Buyer', '--output', file)
  await asMallory(({ policies }) => policies.delete('Readers'))
  expect(await update('--file', file, '--signed-by', 'Seller')).toMatchObject({ event: 'updated' })
  expect(network.channel('main').config.membership.mspIds).not.toContain('MalloryMSP')
})
