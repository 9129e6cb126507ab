import { cp, mkdir, readdir, readFile, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { sha256Hex } from '@heddle/api/model'
import { chaincodeWithoutHistory, historyWrite, pastCollections } from '@heddle/core/internal/commit/collection-history'
import { X509IdentityProvider } from '@heddle/identity-x509/internal/msp/x509-identity-provider'
import { InlineSignaturePool } from '@heddle/identity-x509/internal/signature-pool/inline-signature-pool'
import { MemoryStateDB } from '@heddle/storage/internal/state-db/memory/memory-state-db'
import { describe, expect, it } from 'vitest'
import {
  collect,
  FABRIC_LAST_SNAPSHOT,
  FABRIC_LEDGER,
  FABRIC_SNAPSHOT,
  filesIn,
  temporaryFolder,
} from '../../../../test/support/network/snapshot.fixture.ts'
import { ADDITIONAL_METADATA, SIGNABLE_METADATA } from '../../snapshots/format.ts'
import { restoreState } from '../../snapshots/restore-state.ts'
import { openSnapshotFolder } from '../../snapshots/snapshot-folder.ts'
import { SnapshotReader } from '../../snapshots/snapshot-reader.ts'
import { exportSnapshot } from './export-snapshot.ts'
import { verifyFolder } from './verify-folder.ts'

const provider = new X509IdentityProvider(new InlineSignaturePool())
const recorded = Object.fromEntries(
  Object.entries(await filesIn(FABRIC_SNAPSHOT)).map(([name, content]) => [name, Buffer.from(content, 'base64')]),
)

async function laterBlocks(): Promise<string> {
  const folder = await temporaryFolder()
  for (let number = 38; number <= 62; number++)
    await cp(join(FABRIC_LEDGER, `00${number}.block`), join(folder, `00${number}.block`))
  return folder
}

/** Opens files in memory, in pieces of a given size. */
function openFiles(files: Readonly<Record<string, Buffer>>, size = 1 << 16): Promise<SnapshotReader> {
  return SnapshotReader.open({
    place: 'memory',
    async *read(name) {
      const content = files[name]!
      for (let at = 0; at < content.length; at += size) yield content.subarray(at, at + size)
    },
  })
}

/** Returns the recorded files with changes, and with hashes that match them. */
function forged(changed: Readonly<Record<string, Buffer>>, fields: object = {}): Record<string, Buffer> {
  const signable = { ...JSON.parse(`${recorded[SIGNABLE_METADATA]}`), ...fields }
  for (const [name, content] of Object.entries(changed)) signable.snapshot_files_raw_hashes[name] = sha256Hex(content)
  const text = Buffer.from(JSON.stringify(signable))
  const additional = Buffer.from(JSON.stringify({ snapshot_hash: sha256Hex(text), last_block_commit_hash: '' }))
  return { ...recorded, ...changed, [SIGNABLE_METADATA]: text, [ADDITIONAL_METADATA]: additional }
}

const check = async (files: Readonly<Record<string, Buffer>>) => (await openFiles(files)).check(provider)

describe("Fabric's snapshots", () => {
  it('are exported from its ledger byte for byte', async () => {
    const output = join(await temporaryFolder(), 'new', 'snapshot')
    const info = await exportSnapshot(FABRIC_LEDGER, { block: 37, output })
    expect(await filesIn(output)).toEqual(await filesIn(FABRIC_SNAPSHOT))
    expect(info).toEqual((await openSnapshotFolder(FABRIC_SNAPSHOT)).info)
  })

  it('are exported into a folder that has only foreign entries', async () => {
    const output = await temporaryFolder()
    await writeFile(join(output, '.DS_Store'), '')
    await exportSnapshot(FABRIC_LEDGER, { block: 37, output })
    expect(await filesIn(output)).toEqual({ ...(await filesIn(FABRIC_SNAPSHOT)), '.DS_Store': '' })
  })

  it('give the flags and commit hashes of the later blocks, and then the next snapshot', async () => {
    const blocks = await laterBlocks()
    expect(await verifyFolder(blocks, { snapshot: FABRIC_SNAPSHOT })).toMatchObject({
      verified: true,
      firstBlock: 38,
      blocks: 25,
      flagsEqual: true,
      commitHashEqual: true,
    })
    const output = await temporaryFolder()
    await exportSnapshot(blocks, { snapshot: FABRIC_SNAPSHOT, output })
    expect(await filesIn(output)).toMatchObject(await filesIn(FABRIC_LAST_SNAPSHOT))
  })

  it('are not exported over other files, beyond the ledger or from a ledger with a gap', async () => {
    const folder = await temporaryFolder()
    const blocks = await laterBlocks()
    const options = { snapshot: FABRIC_SNAPSHOT, output: join(folder, 'out') }
    await expect(exportSnapshot(blocks, { ...options, block: 36 })).rejects.toThrow('starts with a snapshot at block 37')
    await rm(join(blocks, '0039.block'))
    await expect(exportSnapshot(blocks, options)).rejects.toMatchObject({ code: 'SNAPSHOT_LEDGER_INVALID' })
    expect(await readdir(folder)).toEqual([])
    await mkdir(options.output)
    await writeFile(join(options.output, 'notes'), 'keep')
    await expect(exportSnapshot(blocks, options)).rejects.toMatchObject({ code: 'SNAPSHOT_BAD_REQUEST' })
    expect(await readFile(join(options.output, 'notes'), 'utf8')).toBe('keep')
  })

  it('give the same state whatever the size of the pieces, and whatever an interrupted import left', async () => {
    const restored = async (size: number, state = new MemoryStateDB()) => {
      await restoreState(await openFiles(recorded, size), state)
      return collect(state.entries())
    }
    const expected = await restored(1 << 16)
    expect(await restored(7)).toEqual(expected)
    const used = new MemoryStateDB()
    const version = { blockNumber: 3, txNumber: 0 }
    used.commit([{ namespace: 'old', key: 'k', value: Uint8Array.of(1), metadata: undefined, version }], version)
    const interrupted = restoreState(await openFiles(recorded), used, (keys) => {
      if (keys > 1) throw new Error('stopped')
    })
    await expect(interrupted).rejects.toThrow('stopped')
    expect(await restored(1 << 16, used)).toEqual(expected)
  })

  it('carry the collections of earlier definitions', async () => {
    const snapshot = await openFiles(recorded)
    const state = new MemoryStateDB()
    await restoreState(snapshot, state)
    const records = await collect(snapshot.collectionHistory())
    const { chaincode } = records.at(-1)!
    expect((await collect(pastCollections(state, chaincode))).flat()).not.toEqual([])
    expect(await collect(pastCollections(state, chaincode.slice(0, -1)))).toEqual([])
    expect(await chaincodeWithoutHistory(state)).toBeUndefined()
    state.commit(
      records.map((record) => ({ ...historyWrite(record), value: undefined })),
      { blockNumber: 38, txNumber: 0 },
    )
    expect(await chaincodeWithoutHistory(state)).toBeDefined()
  })
})

describe('a damaged snapshot', () => {
  it.each(Object.keys(recorded).filter((name) => name !== ADDITIONAL_METADATA))('is refused if %s has changed', async (name) => {
    const content = recorded[name]!
    const flipped = Buffer.from(content)
    flipped[content.length >> 1]! ^= 1
    for (const damaged of [flipped, content.subarray(0, -1), Buffer.concat([content, Buffer.of(32)]), Buffer.alloc(0)])
      await expect(check({ ...recorded, [name]: damaged })).rejects.toMatchObject({
        code: 'SNAPSHOT_DAMAGED',
        data: { file: name },
      })
  })

  it('is refused if a file is missing', async () => {
    const folder = await temporaryFolder()
    await expect(openSnapshotFolder(folder)).rejects.toMatchObject({ code: 'SNAPSHOT_UNREADABLE' })
    await cp(FABRIC_SNAPSHOT, folder, { recursive: true })
    await rm(join(folder, 'txids.data'))
    await expect((await openSnapshotFolder(folder)).check(provider)).rejects.toThrow('it has no file txids.data')
  })

  const counts = (namespace: string) => Buffer.concat([Buffer.of(1, 1, namespace.length), Buffer.from(namespace), Buffer.of(0)])
  it.each<[string, Record<string, Buffer>, object?]>([
    ['a path as its channel', {}, { channel_name: '../x' }],
    ['a path as a file', { '../x.data': Buffer.of(1) }],
    ['versions above its block', {}, { last_block_number: 5 }],
    ['fewer records than it counts', { 'txids.metadata': Buffer.of(1, 127) }],
    ['more records than it counts', { 'txids.metadata': Buffer.of(1, 1) }],
    ['a huge record', { 'txids.data': Buffer.of(1, 255, 255, 255, 255, 127) }],
    ['an unknown format', { 'txids.metadata': Buffer.of(2, 76) }],
    ['no config', { 'public_state.metadata': counts('cc'), 'public_state.data': Buffer.of(1) }],
    ['private values', { 'public_state.metadata': counts('cc$$pc') }],
    ["the peer's bookkeeping", { 'public_state.metadata': counts('\0state') }],
  ])('is refused if its hashes match but it has %s', async (_, files, fields) => {
    await expect(check(forged(files, fields))).rejects.toMatchObject({ code: 'SNAPSHOT_DAMAGED' })
  })
})
