// The edits of `channel update` in the folder of one member, on a Raft channel that was founded from bundles.

import { mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { ConfigEnvelope } from '@heddle/api/model'
import { type ChannelConfig, loadConfigFile, openIdentity, prepareNetwork } from '@heddle/sdk'
import { exportBundle, foundChannel } from '@heddle/sdk/admin'
import { readChannelConfig } from '@heddle/sdk/host'
import { configDocument } from '@heddle/sdk/inspect'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { applyEdits } from '../../test/support/edits.fixture.ts'
import { channelMembers, consentersOf } from './channel-members.ts'
import { type Edits } from './edited-config.ts'

const { provider } = await openIdentity({})

let root: string
let founded: ChannelConfig
const configOf = (name: string): string => join(root, name, 'network.yaml')

/** Prepares an organization with one peer, and writes its bundle to NAME.json. */
async function organization(name: string, orderers: number, host = name) {
  const nodes = ['peer0', ...Array.from({ length: orderers }, (_, index) => `orderer${index}`)]
  const definition = {
    consortium: true,
    organizations: [name],
    ...(orderers > 0 ? { orderers: { organization: name, nodes: orderers } } : {}),
    nodes: Object.fromEntries(nodes.map((node, index) => [`${node}.${name}`, `${host}.example.com:${7000 + index}`])),
  }
  await mkdir(join(root, name), { recursive: true })
  await writeFile(configOf(name), JSON.stringify(definition))
  const config = await loadConfigFile(configOf(name))
  await prepareNetwork(config)
  const bundle = await exportBundle(config)
  await writeFile(join(root, `${name}.json`), JSON.stringify(bundle))
  return bundle
}

async function edited(at: string, edits: Edits) {
  const channel = readChannelConfig(
    'main',
    (await applyEdits('main', founded.config, { config: configOf(at), ...edits })).config,
    provider,
  )
  return {
    members: channelMembers(channel).map(({ section, name, nodes }) => `${section} ${name} ${nodes.length}`),
    consenters: consentersOf(channel).map(({ name }) => name),
  }
}

beforeAll(async () => {
  root = await mkdtemp(join(tmpdir(), 'heddle-edits-'))
  const bundles = [await organization('a', 2), await organization('b', 1), await organization('c', 0)]
  const genesis = await foundChannel({ name: 'main', bundles })
  founded = readChannelConfig('main', ConfigEnvelope.decode(genesis.envelope(0).data).config!, provider)
})
afterAll(() => rm(root, { recursive: true }))

it('admits an organization whose orderer follows the chain without becoming a consenter', async () => {
  await organization('d', 1)
  const { members, consenters } = await edited('c', { add: [join(root, 'd.json')] })
  expect(members).toEqual(expect.arrayContaining(['application d 1', 'orderer d 1']))
  expect(consenters).toEqual(['orderer0.a', 'orderer1.a', 'orderer0.b'])
})

it("refuses a bundle with a member's address or CA", async () => {
  await organization('e', 0, 'b')
  await expect(edited('c', { add: [join(root, 'e.json')] })).rejects.toThrow('the same address b.example.com:7000')
  const copy = JSON.parse(await readFile(join(root, 'b.json'), 'utf8'))
  const renamed = { ...copy, name: 'f', group: 'f', sections: ['application'], msp: { ...copy.msp, mspId: 'fMSP' }, nodes: [] }
  await writeFile(join(root, 'f.json'), JSON.stringify(renamed))
  await expect(edited('c', { add: [join(root, 'f.json')] })).rejects.toThrow('the same CA key')
})

it('admits on request a bundle whose address a member has claimed, but never one with its MSP ID', async () => {
  await organization('i', 0, 'b')
  expect((await edited('c', { add: [join(root, 'i.json')], allowConflicts: true })).members).toContain('application i 1')
  await expect(edited('c', { add: [join(root, 'b.json')], allowConflicts: true })).rejects.toThrow('already has the MSP ID')
})

it('lets an organization sign blocks only while it has a consenter', async () => {
  const signers = async (at: string, edits: Edits) => {
    const { config } = await applyEdits('main', founded.config, { config: configOf(at), ...edits })
    return configDocument(config).groups!.Orderer!.policies!.BlockValidation!.policy
  }
  await organization('j', 1)
  expect(await signers('c', { add: [join(root, 'j.json')] })).toBe("OR('aMSP.orderer', 'bMSP.orderer')")
  expect(await signers('c', { remove: ['orderer1.a'] })).toBe("OR('aMSP.orderer', 'bMSP.orderer')")
  expect(await signers('c', { remove: ['orderer0.b'] })).toBe("OR('aMSP.orderer')")
  await organization('c', 1)
  expect(await signers('c', { add: ['orderer0.c'] })).toBe("OR('aMSP.orderer', 'bMSP.orderer', 'cMSP.orderer')")
})

it('refuses two bundles with the same CA in one update', async () => {
  const bundle = await organization('g', 0)
  const twin = { ...bundle, name: 'h', group: 'h', msp: { ...bundle.msp, mspId: 'hMSP' }, nodes: [] }
  await writeFile(join(root, 'h.json'), JSON.stringify(twin))
  await expect(edited('c', { add: [join(root, 'g.json'), join(root, 'h.json')] })).rejects.toThrow('the same CA key')
})

it("removes another organization with its consenter, or one of its consenters, by the channel's names", async () => {
  expect(await edited('c', { remove: ['bMSP'] })).toEqual({
    members: ['application a 1', 'application c 1', 'orderer a 2'],
    consenters: ['orderer0.a', 'orderer1.a'],
  })
  expect((await edited('c', { remove: ['orderer1.a'] })).consenters).toEqual(['orderer0.a', 'orderer0.b'])
  await expect(edited('c', { remove: ['a'] })).rejects.toThrow('one consenter at a time')
  await expect(edited('c', { remove: ['z'] })).rejects.toThrow('expected one of a, b, c, orderer0.a')
})

it.each([
  ['b', 2],
  ['c', 1],
])('lists the new consenter of %s among its orderers', async (name, count) => {
  await organization(name, count)
  const added = `orderer${count - 1}.${name}`
  const { members, consenters } = await edited(name, { add: [added] })
  expect(members).toContain(`orderer ${name} ${count}`)
  expect(consenters).toContain(added)
})

it('empties a list with `nodes: []`, and leaves it current if the field is deleted', async () => {
  const peersAfter = async (edit: (value: { nodes?: unknown }) => unknown) => {
    const document = structuredClone(configDocument(founded.config))
    edit(document.groups!.Application!.groups!.c!.values!.AnchorPeers!.value as object)
    const { config } = await applyEdits('main', founded.config, { config: configOf('c'), document })
    config.channelGroup!.groups.get('Application')!.groups.get('c')!.values.get('AnchorPeers')!.version = 1
    expect(configDocument(config)).toEqual(document)
    return readChannelConfig('main', config, provider, founded).organizations.application[2]!.nodes.length
  }
  expect(await peersAfter((value) => (value.nodes = []))).toBe(0)
  expect(await peersAfter((value) => delete value.nodes)).toBe(1)
})
