import { cpSync, existsSync, mkdirSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { Block } from '@heddle/api/ledger'
import {
  BlockMetadataIndex,
  ConfigEnvelope,
  type ConfigGroup,
  Envelope,
  FabricMSPConfig,
  MSPConfig,
  Payload,
  sha256Hex,
  varint,
} from '@heddle/api/model'
import { type ImportOptions, importNode } from '@heddle/fabric/adopt'
import { openLedgerFolder } from '@heddle/sdk/host'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { CHANNEL, type NodeLayout } from './layout.ts'
import { type MixedNetwork, settingsFile } from './mixed-network.ts'
import { restoreNetwork } from './recorded-network.ts'

let network: MixedNetwork
let peer: NodeLayout
let target: string
let blocks: Block[]

const commitHashIn = (block: Block) => block.metadataAt(BlockMetadataIndex.COMMIT_HASH).subarray(-32)
const chain = () => join(peer.home, network.peers.includes(peer) ? 'data/ledgersData/chains/chains' : 'data/chains', CHANNEL)
const run = (options: Partial<ImportOptions> = {}) =>
  importNode({ source: settingsFile(peer), file: join(target, 'network.yaml'), env: {}, ...options })
const whole = () => ({
  channels: [{ height: blocks.length, commitHash: Buffer.from(commitHashIn(blocks.at(-1)!)).toString('hex') }],
  packages: [network.packageId],
})
const filesIn = (folder: string) =>
  readdirSync(folder, { recursive: true, withFileTypes: true })
    .filter((each) => each.isFile())
    .map((each) => join(each.parentPath, each.name))
const hashesIn = (folder: string) => filesIn(folder).map((path) => `${path} ${sha256Hex(readFileSync(path))}`)

beforeEach(async () => {
  ;({ network } = await restoreNetwork())
  peer = network.peers[0]!
  target = join(network.root, 'target')
  mkdirSync(target)
  blocks = await readChain()
})
afterEach(() => network.close())

async function readChain(): Promise<Block[]> {
  const all: Block[] = []
  for await (const { bytes } of await openLedgerFolder(chain())) all.push(Block.decode(Uint8Array.from(bytes!)))
  return all
}

/** Writes blocks in the format of Fabric's files. */
function writeChain(all: readonly Block[], tail = Buffer.alloc(0)): void {
  const sized = (bytes: Uint8Array) => Buffer.concat([Buffer.from(varint(bytes.length)), bytes])
  const list = (items: readonly Uint8Array[]) => [Buffer.from(varint(items.length)), ...items.map(sized)]
  const records = all.map(({ number, header, data, metadata }) =>
    sized(
      Buffer.concat([
        Buffer.from(varint(number)),
        sized(header.dataHash),
        sized(header.previousHash),
        ...list(data),
        ...list(metadata),
      ]),
    ),
  )
  writeFileSync(join(chain(), 'blockfile_000000'), Buffer.concat([...records, tail]))
}

function damage(part: (block: Block) => Uint8Array): void {
  const bytes = part(blocks[5]!)
  bytes[bytes.length - 1]! ^= 1
  writeChain(blocks)
}

function editGenesis(edit: (application: ConfigGroup) => void): void {
  const payload = Payload.decode(blocks[0]!.envelope(0).payload)
  const config = ConfigEnvelope.decode(payload.data)
  edit(config.config!.channelGroup!.groups.get('Application')!)
  writeChain([
    Block.create(0, new Uint8Array(0), [
      Envelope.encode({ payload: Payload.encode({ ...payload, data: ConfigEnvelope.encode(config) }) }),
    ]),
  ])
}

it("a dry run leaves nothing, and no run changes Fabric's files or copies a purged value", async () => {
  const before = [peer.home, peer.keys].map(hashesIn)
  expect(await run({ dryRun: true })).toMatchObject(whole())
  expect(readdirSync(target)).toEqual([])
  expect(await run()).toMatchObject(whole())
  expect([peer.home, peer.keys].map(hashesIn)).toEqual(before)
  const isCopied = (value: string) => filesIn(target).some((path) => readFileSync(path).includes(value))
  expect(['secret of pending', 'secret of purged'].map(isCopied)).toEqual([true, false])
})

it('an interrupted import cannot be started, and continues where it stopped', async () => {
  const imported: number[] = []
  const onProgress: ImportOptions['onProgress'] = ({ stage, blocks }) => {
    if (stage === 'importing' && imported.push(blocks) === 4) throw new Error('interrupted')
  }
  await expect(run({ onProgress })).rejects.toThrow('interrupted')
  expect(existsSync(join(target, 'network.yaml'))).toBe(false)
  expect(await run({ onProgress })).toMatchObject(whole())
  expect(imported).toEqual([2, 3, 4, 5, 6, 7, 8])
})

it('a backup cannot be started, and the private values that it lacks are reported and added later', async () => {
  const [data, backup] = [join(peer.home, 'data'), join(network.root, 'backup')]
  cpSync(data, backup, { recursive: true })
  for (const path of filesIn(join(backup, 'ledgersData/pvtdataStore'))) if (path.endsWith('.log')) writeFileSync(path, '')
  const gap = expect.stringContaining('private values of 1 transaction in mychannel/records/shared')
  expect((await run({ backup: true, mounts: { [data]: backup } })).warnings).toContainEqual(gap)
  expect(readdirSync(target)).toEqual(['data'])
  expect(await run()).toMatchObject({ channels: [{ missing: [] }] })
})

it.each(['peer', 'orderer'])('block metadata that the orderers have not signed is not stored by the %s', async (role) => {
  const junk = Buffer.from('unsigned junk')
  if (role === 'orderer') {
    peer = network.orderers[0]!
    blocks = await readChain()
  }
  writeChain(blocks.map((block) => (block.number === 5 ? block.withAllMetadata([...block.metadata, junk]) : block)))
  expect(await run()).toMatchObject({ channels: [{ height: blocks.length }] })
  expect(filesIn(target).filter((path) => readFileSync(path).includes(junk))).toEqual([])
})

it.each<[string, () => void]>([
  ['a signature', () => damage((block) => block.metadataAt(BlockMetadataIndex.SIGNATURES))],
  ['the genesis block', () => editGenesis((application) => void Object.assign(application, { modPolicy: 'Writers' }))],
])('a source in which %s changes after the check is refused', async (_, change) => {
  const onProgress: ImportOptions['onProgress'] = (progress) => {
    if (progress.stage === 'checking' && progress.blocks === blocks.length) change()
  }
  await expect(run({ onProgress })).rejects.toMatchObject({ code: 'VERIFY_IMPORT_DIFFERS' })
})

it('settings that are not taken over are reported', async () => {
  const env = { CORE_CHAINCODE_EXECUTETIMEOUT: '300s', CORE_LEDGER_STATE_TOTALQUERYLIMIT: '100000' }
  const { warnings } = await run({ env, admin: join(network.user('Org1', 'Admin'), 'msp'), dryRun: true })
  expect(warnings).toEqual([expect.stringContaining('chaincode.executetimeout is 300s')])
})

it('an admin listener that gains mutual TLS is reported', async () => {
  peer = network.orderers[0]!
  const warning = expect.stringContaining('now requires mutual TLS')
  expect((await run({ dryRun: true })).warnings).toContainEqual(warning)
  expect((await run({ dryRun: true, env: { ORDERER_ADMIN_TLS_ENABLED: 'true' } })).warnings).not.toContainEqual(warning)
})

it('a block that the source was writing when it was killed is left out', async () => {
  writeChain(blocks, Buffer.of(100, blocks.length, 32))
  expect(await run()).toMatchObject(whole())
})

it("variables and mounts locate the folders of a node's container", async () => {
  const volume = join(network.root, 'volume')
  renameSync(join(peer.home, 'data'), volume)
  const env = { CORE_PEER_FILESYSTEMPATH: '/var/hyperledger/production', CORE_PEER_GOSSIP_EXTERNALENDPOINT: 'localhost:1' }
  await expect(run({ env })).rejects.toThrow('/var/hyperledger/production, which does not exist')
  expect(await run({ env, mounts: { '/var/hyperledger/production': volume } })).toMatchObject({
    ...whole(),
    address: 'localhost:1',
  })
})

it.each<[string, string, RegExp, () => void]>([
  ['a changed transaction', 'VERIFY_IMPORT_DIFFERS', /block 5/, () => damage((block) => block.data[0]!)],
  [
    'a forged block signature',
    'VERIFY_IMPORT_DIFFERS',
    /block 5/,
    () => damage((block) => block.metadataAt(BlockMetadataIndex.SIGNATURES)),
  ],
  [
    'a changed verdict',
    'VERIFY_IMPORT_DIFFERS',
    /transaction 4 is VALID/,
    () => damage((block) => block.metadataAt(BlockMetadataIndex.TRANSACTIONS_FILTER)),
  ],
  ['a changed commit hash', 'VERIFY_IMPORT_DIFFERS', /another commit hash/, () => damage(commitHashIn)],
  ['a missing channel', 'ADOPT_BAD_SOURCE', /lacks.* mychannel/, () => renameSync(chain(), `${chain()}2`)],
  ['missing blocks', 'ADOPT_BAD_SOURCE', /block 6 of 8/, () => writeChain(blocks.slice(0, 6))],
  [
    'an unknown capability',
    'CHANNEL_UNKNOWN_CAPABILITY',
    /block 0 of channel mychannel.*V9_5/,
    () =>
      editGenesis(({ values }) => {
        const { value } = values.get('Capabilities')!
        value.set(Buffer.from('V9'), Buffer.from(value).indexOf('V2'))
      }),
  ],
  [
    'an Idemix MSP',
    'CHANNEL_BAD_MSP',
    /Idemix/i,
    () =>
      editGenesis(
        ({ groups }) =>
          void Object.assign(groups.get('Org2Group')!.values.get('MSP')!, {
            // The name is field 1 in the configs of both types.
            value: MSPConfig.encode({ type: 1, config: FabricMSPConfig.encode({ name: 'Org2MSP' }) }),
          }),
      ),
  ],
  ['no signing key', 'ADOPT_BAD_SOURCE', /keystore/, () => rmSync(join(peer.keys, 'msp/keystore'), { recursive: true })],
  [
    "another node's TLS key",
    'ADOPT_BAD_SOURCE',
    /server.key/,
    () => cpSync(join(network.peers[1]!.keys, 'tls/server.key'), join(peer.keys, 'tls/server.key')),
  ],
  ['a damaged package', 'ADOPT_BAD_SOURCE', /package/, () => writeFileSync(filesIn(join(peer.home, 'data/lifecycle'))[0]!, 'x')],
])('a source with %s is refused with %s, and nothing is left', async (_, code, message, prepare) => {
  prepare()
  await expect(run()).rejects.toMatchObject({ code, message: expect.stringMatching(message) })
  expect(readdirSync(target)).toEqual([])
})
