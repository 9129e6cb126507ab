// The tools, on a network whose signatures the built-in identity plugin rejects.
// @module-tag extended

import { mkdir, readFile, writeFile } from 'node:fs/promises'
import process from 'node:process'
import { fileURLToPath } from 'node:url'
import { Block } from '@heddle/api/ledger'
import { BlockMetadataIndex } from '@heddle/api/model'
import { connect } from '@heddle/client'
import { serveConfigured } from '@heddle/fabric'
import { networkFile, openIdentity } from '@heddle/sdk'
import { mspFolderOf, openLedgerFolder } from '@heddle/sdk/host'
import { freePorts } from '@heddle/testkit'
import { expect, it } from 'vitest'
import { run } from '../src/program.ts'
import { Site } from './backup.fixture.ts'

const PLUGIN = fileURLToPath(new URL('../../sdk/test/support/long-signatures.fixture.ts', import.meta.url))
const IDENTITY = `identity: ${JSON.stringify(PLUGIN)}`
const CLIENT = mspFolderOf('data', 'peer', 'Org1', 'user', 'client')

/** Runs a command that takes no network file. */
async function heddle(...args: string[]): Promise<{ status: number; text: string }> {
  let text = ''
  const add = (more: string): void => {
    text += more
  }
  const status =
    (await run(args, { print: add, log: add, json: (value) => add(JSON.stringify(value)) })) || Number(process.exitCode ?? 0)
  process.exitCode = undefined
  return { status, text }
}

it('clients and administrators sign with the plugin, also across a migration to BFT', async () => {
  const [peer, orderer, rest] = await freePorts(3)
  const services = `services: { peer0.org1: '127.0.0.1:${peer}', orderer0.orderer: '127.0.0.1:${orderer}' }`
  const site = await Site.start(`organizations: [{ name: Org1, peers: 2 }]\ndissemination: gossip\n${IDENTITY}\n${services}`)
  {
    await using _ = await serveConfigured(site.network)
    expect(await site.heddle('submit', 'notes', 'write', 'cli')).not.toHaveProperty('error')
    expect(await site.heddle('blocks', 'list', '--orderer', 'orderer0.orderer')).not.toHaveProperty('error')
    const update = await site.heddle('channel', 'update', '--set', 'Orderer/BatchTimeout=timeout:30ms', '--yes')
    expect(update).toMatchObject({ event: 'updated' })

    using configured = await connect(networkFile(site.path('network.yaml')))
    await configured.contract('notes').submit('write', 'file')
    const identity = { mspFolder: site.path(CLIENT) }
    using plugin = await openIdentity({ identity: PLUGIN })
    using named = await connect(networkFile(site.path('network.yaml')), { identity, identityProvider: plugin.provider })
    await named.contract('notes').submit('write', 'option')
    using local = await connect(site.network, { identity })
    await local.contract('notes').submit('write', 'local')
    using x509 = await openIdentity({})
    using other = await connect(networkFile(site.path('network.yaml')), { identityProvider: x509.provider })
    await expect(other.contract('notes').submit('write', 'x509')).rejects.toMatchObject({ code: 'ENDORSE_REFUSED' })
  }

  await site.network.stop()
  const token = 'a-token-of-some-length'
  await writeFile(site.path('token'), token)
  const options = { port: rest, tokens: [{ file: 'token', identity: { msp: CLIENT } }] }
  const more = `ordering: bft\norderers: 4\npeerServices: ${JSON.stringify({ rest: { use: 'rest', peers: ['peer0.org1'], options } })}\n`
  await writeFile(
    site.path('network.yaml'),
    `${await readFile(site.path('network.yaml'))}${more}channels: { main: { batch: { timeout: 30 } } }\n`,
  )
  expect(await site.heddle('channel', 'migrate', '--yes')).not.toHaveProperty('error')
  await site.restart()
  await site.write('bft')
  expect(await site.read('cli')).toBe('cli, private cli')
  const response = await fetch(`http://127.0.0.1:${rest}/channels/main/chaincodes/notes/evaluate/read`, {
    method: 'POST',
    headers: { authorization: `Bearer ${token}`, 'content-type': 'application/json' },
    body: JSON.stringify({ args: ['bft'] }),
  })
  expect(await response.text()).toContain('private bft')
  await site.network.stop()
  expect(await site.heddle('verify', site.path('data/nodes/peer1.org1'))).toMatchObject({ verified: true })
})

it('a channel is restored, recovered and rebuilt', async () => {
  const site = await Site.start(`organizations: [Org1]\nordering: raft\norderers: 3\n${IDENTITY}`)
  await site.write('a')
  await site.backup('peer0.org1')
  await site.write('b')
  await site.network.stop()
  await site.restore('peer0.org1')
  const lost = 'orderer2.orderer'
  await site.lose(lost)
  expect(await site.heddle('channel', 'recover', '--lost', lost, '--yes')).toMatchObject({ event: 'recovery-requested' })
  await site.restart()
  await site.untilReady('orderer0.orderer', 'orderer1.orderer')
  await site.write('c')
  await site.network.stop()
  expect(await site.heddle('node', 'rebuild', '--node', 'peer0.org1')).not.toHaveProperty('error')
  expect(await site.heddle('verify', site.path('data/nodes/peer0.org1'))).toMatchObject({ verified: true, stateEqual: true })
})

it('a tool that lacks the plugin says so, and still finds damage', async () => {
  const site = await Site.start(`organizations: [Org1]\n${IDENTITY}`)
  const proposal = site.network.gateway('Org1').contract('notes').newProposal('write', 'a')
  const { transactionId } = await (await (await proposal.endorse()).submit()).getStatus()
  await site.network.stop()
  const ledger = site.path('data/nodes/peer0.org1')
  const lacking = { status: 1, text: expect.stringMatching(/VERIFY_IDENTITY_PLUGIN_MISSING.*--identity/s) }
  expect(await heddle('verify', ledger)).toEqual(lacking)
  expect(await heddle('snapshot', 'export', ledger, '--output', site.path('snapshot'))).toEqual(lacking)
  const explain = ['tx', 'explain', transactionId, '--ledger', ledger]
  expect((await heddle(...explain)).text).toContain('need another identity plugin')

  for (const plugin of [PLUGIN, site.path('network.yaml')])
    expect(await heddle('verify', ledger, '--identity', plugin)).toMatchObject({ status: 0 })
  expect(await heddle('snapshot', 'export', ledger, '--output', site.path('snapshot'), '--identity', PLUGIN)).toMatchObject({
    status: 0,
  })
  expect((await heddle(...explain, '--identity', PLUGIN)).text).not.toContain('identity plugin')
  expect(await site.heddle('tx', 'replay', transactionId)).toMatchObject({ differences: [] })

  const blocks: Uint8Array[] = []
  for await (const { bytes } of await openLedgerFolder(ledger)) blocks.push(bytes!)
  const verifyWith = async (number: number, changed: Uint8Array, ...options: string[]) => {
    await mkdir(site.path('blocks'), { recursive: true })
    for (const [i, bytes] of blocks.with(number, changed).entries()) await writeFile(site.path('blocks', `${i}.block`), bytes)
    return heddle('verify', site.path('blocks'), ...options)
  }
  const differs = (what: string) => ({ status: 1, text: expect.stringMatching(new RegExp(`LEDGER_DIFFERS.*${what}`, 's')) })
  const last = Block.decode(blocks.at(-1)!)
  const shortened = Block.of(last.header, [last.data[0]!.subarray(1)], last.metadata).encode()
  expect(await verifyWith(last.number, shortened)).toEqual(differs(`data-hash in block ${last.number}`))
  const first = Block.decode(blocks[1]!)
  const signatures = Buffer.from(first.metadataAt(BlockMetadataIndex.SIGNATURES))
  signatures[signatures.length - 1]! ^= 1
  const forged = first.withMetadata({ [BlockMetadataIndex.SIGNATURES]: signatures }).encode()
  expect(await verifyWith(1, forged, '--identity', PLUGIN)).toEqual(differs('signatures in block 1'))
})
