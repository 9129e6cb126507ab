// Reads a node's folder without the node's help. Its files are append-only or replaced atomically, so the order of reads is enough for
// consistency: checkpoints and the base snapshot never refer to a later block than the chain has, and private data is written before its
// block. The former are therefore read before the end of each chain is fixed, and the latter afterward.

import { statSync } from 'node:fs'
import { readdir, stat } from 'node:fs/promises'
import { join } from 'node:path'
import { DataFolder, LEDGERS_FOLDER, ledgerFolder, trustedMspsFile } from '@heddle/api/internal/files/data-folder'
import { isForeignEntry } from '@heddle/api/internal/files/list-folder'
import { Block } from '@heddle/api/ledger'
import { type Disk, DiskError, readFile } from '@heddle/api/utilities'
import type { NetworkConfig } from '@heddle/core/internal/config/definition'
import { CHAINCODE_SETTINGS_FILE, readSettings } from '@heddle/core/internal/lifecycle/running/recorded-settings'
import { KEY_FOLDERS } from '@heddle/core/internal/node/node-folder'
import { readStart, START_FILE } from '@heddle/storage/internal/block-store/chain-start'
import { BLOCK_FILE_FORMAT } from '@heddle/storage/internal/block-store/frame'
import { segmentPath, segmentsEnd } from '@heddle/storage/internal/block-store/segment'
import { readingFileDisk } from '@heddle/storage/internal/disk/file-disk'
import { PRIVATE_FILE_FORMAT } from '@heddle/storage/internal/private-data/private-file-store'
import { BackupError } from '../../../ledger-tools/backup-error.ts'
import { pluginFolders } from '../../../ledger-tools/node-plugins.ts'
import { locateNode } from '../../../ledger-tools/stopped-node.ts'
import { findGenesis } from '../../../pki/stored-genesis.ts'
import { numbersIn } from '../../snapshots/base.ts'
import { scrubRecordFile } from '../scrub/scrub-record.ts'
import { checkLedgerFiles, checkPackage, checkPrivateData } from './check-whole.ts'
import { type BackedUpChannel, type BackupFile, type BackupInfo, isBackupPath } from './contents.ts'
import { type IntactPart, LiveFile } from './live-file.ts'

/** The entries of a node's folder that core writes: a backup contains them, or a restored node does without. */
const KNOWN_ENTRY =
  /^(joined|ledgers|chaincodes|chaincode-settings\.json|contract-metadata\.json|services|state-owner|owner|ordering-options\.json|msp|tls|renewed|snapshots|private|recovery|founded|running|space-probe|imported|set-aside|log-starts|consensus|LOCK\..*)$/

/** A consistent view of a node's data. */
export interface NodeCapture {
  readonly info: BackupInfo
  /** An estimate of the total size of the files. */
  readonly bytes: number
  /** The entries of the node's folder that are left out although neither core nor a plugin declares them. */
  readonly unknown: readonly string[]
  /** @throws BackupError BACKUP_SOURCE_DAMAGED or BACKUP_SOURCE_CHANGED while it is iterated */
  readonly files: AsyncIterable<BackupFile>
}

/** The files of one channel up to a fixed height. */
interface Chain {
  readonly channel: BackedUpChannel
  readonly start: { readonly first: number; readonly offset: number }
  readonly base: readonly string[]
  /** The block files. All but the last are complete. */
  readonly segments: readonly string[]
  readonly last: IntactPart | undefined
}

/**
 * Captures what is needed to restore a peer or an orderer, which may be running. It takes no lock and changes no file.
 *
 * @throws BackupError, BlockStoreError, DiskError
 */
export async function captureNode(config: NetworkConfig, node: string, { withKeys = false } = {}): Promise<NodeCapture> {
  const located = locateNode(config, node, 'BACKUP_NOT_POSSIBLE')
  const { role, mspId, folder, dataFolder } = located
  const disk = readingFileDisk(folder)
  const isLedger = (name: string): boolean =>
    statSync(join(folder, ledgerFolder(name)), { throwIfNoEntry: false })?.isFile() !== true
  const names = (await disk.list(LEDGERS_FOLDER)).filter(isLedger)
  if (names.length === 0) throw new BackupError('BACKUP_NOT_POSSIBLE', `${folder} has no ledger`, { node })
  const keys = withKeys ? (await Promise.all(KEY_FOLDERS.map((name) => filesIn(disk, name)))).flat() : []
  if (withKeys && keys.length === 0) {
    const message = `${folder} has no keys; those of a network in one process are in ${new DataFolder(dataFolder).organizations}`
    throw new BackupError('BACKUP_NOT_POSSIBLE', message, { node })
  }

  const early = new Map<string, Uint8Array>()
  const starts = names.map((name) => `${ledgerFolder(name)}/blocks/${START_FILE}`)
  for (const path of [
    ...(await filesIn(disk, 'services')),
    ...(await filesIn(disk, 'joined')),
    ...starts,
    ...names.map(trustedMspsFile),
    // The blocks may have results that damage has changed, and only this file says so.
    ...names.map(scrubRecordFile),
    'state-owner',
    CHAINCODE_SETTINGS_FILE,
  ])
    if (await disk.exists(path)) early.set(path, await readFile(disk, path).catch(changedIfMissing))
  const chains: Chain[] = []
  for (const name of names) chains.push(await fixChain(disk, name, dataFolder).catch(changedIfMissing))
  const whole = [...keys, ...chains.flatMap(({ base }) => base)]
  for (const name of ['chaincodes', 'private']) whole.push(...(await filesIn(disk, name, false)))
  const privateFiles = (await Promise.all(names.map((name) => filesIn(disk, `${ledgerFolder(name)}/private`)))).flat()

  async function* files(): AsyncIterable<BackupFile> {
    try {
      for (const [path, bytes] of early) yield { path, size: bytes.length, content: once(bytes) }
      for (const path of whole) yield* copy(disk, path, async ({ size }) => size)
      for (const chain of chains) yield* blockFiles(disk, chain)
      for (const path of privateFiles)
        yield* copy(disk, path, async (file) => (await file.intactPart(PRIVATE_FILE_FORMAT, 'bytes')).bytes)
    } catch (error) {
      changedIfMissing(error)
    }
    for (const { channel, start } of chains)
      if ((await readStart(disk, `${ledgerFolder(channel.name)}/blocks`)).first !== start.first)
        throw new BackupError('BACKUP_SOURCE_CHANGED', `${node} pruned channel ${channel.name} during the backup`)
    for (const name of names) await checkPrivateData(disk, name)
  }

  // This throws if the settings are damaged, because a peer that is restored with them would not start.
  await readSettings(disk)
  for (const name of names) await checkPrivateData(disk, name).then(() => checkLedgerFiles(disk, name))
  for (const path of whole) if (path.startsWith('chaincodes/')) await checkPackage(join(folder, path)).catch(changedIfMissing)
  let bytes = 0
  for (const path of [...whole, ...privateFiles, ...chains.flatMap(({ segments }) => segments)])
    bytes += (await stat(join(folder, path)).catch(changedIfMissing)).size
  const channels = chains.map(({ channel }) => channel)
  const others = (await disk.list('')).filter((name) => !KNOWN_ENTRY.test(name))
  // The list only warns, so a plugin that cannot be loaded must not prevent a backup.
  const declared = others.length === 0 ? [] : await pluginFolders(config, located).catch((): string[] => [])
  return {
    info: { network: config.name, node, role, mspId, createdAt: new Date().toISOString(), hasKeys: withKeys, channels },
    bytes,
    unknown: others.filter((name) => !declared.includes(name)),
    files: files(),
  }
}

/** Fixes the end of a channel's chain at its last complete block. */
async function fixChain(disk: Disk, name: string, dataFolder: string): Promise<Chain> {
  const ledger = ledgerFolder(name)
  const blocks = `${ledger}/blocks`
  if (!(await disk.exists(blocks)))
    throw new BackupError(
      'BACKUP_NOT_POSSIBLE',
      `the blocks of channel ${name} are not in ${disk.realPath(blocks)}; if a block store plugin keeps them elsewhere, back them up with that store's tools`,
    )
  // A peer that prunes stores the base first, so a base that is read later is never older than the start.
  const start = await readStart(disk, blocks)
  const { first, segment } = start
  const baseBlock = (await numbersIn(disk, `${ledger}/base`)).at(-1)
  if (first > 0 && baseBlock === undefined)
    throw new BackupError('BACKUP_SOURCE_DAMAGED', `the snapshot in ${disk.realPath(`${ledger}/base`)} is missing`)
  const base = baseBlock === undefined ? [] : await filesIn(disk, `${ledger}/base/${baseBlock}`)
  const length = (await segmentsEnd(disk, blocks, segment)) - segment
  const segments = Array.from({ length }, (_, i) => segmentPath(blocks, segment + i))
  let last: IntactPart | undefined
  while (last === undefined && segments.length > 0) {
    await using file = await LiveFile.open(disk.realPath(segments.at(-1)!)!)
    const part = await file.intactPart(BLOCK_FILE_FORMAT, 'blocks', start)
    if (part.bytes > 0) last = part
    else segments.pop()
  }
  const genesis = await findGenesis(dataFolder, name)
  const genesisHash = genesis && { genesisHash: Buffer.from(genesis.hash()).toString('hex') }
  return {
    channel: { name, height: last === undefined ? first : last.base + last.frames, ...genesisHash },
    start,
    base,
    segments,
    last,
  }
}

async function* blockFiles(disk: Disk, { channel, start, segments, last }: Chain): AsyncIterable<BackupFile> {
  let next: number | undefined
  for (const path of segments)
    yield* copy(disk, path, async (file) => {
      const isLast = path === segments.at(-1)
      const { bytes, base, frames, firstFrame } = isLast ? last! : await file.intactPart(BLOCK_FILE_FORMAT, 'blocks', start)
      if (!isLast && bytes < file.size) throw file.damaged(bytes)
      if (base !== (next ?? base))
        throw new BackupError('BACKUP_SOURCE_DAMAGED', `${disk.realPath(path)} starts at block ${base} instead of ${next}`)
      const hash = base === 0 && firstFrame !== undefined && Buffer.from(Block.decode(firstFrame).hash()).toString('hex')
      if (hash && hash !== channel.genesisHash)
        throw new BackupError('BACKUP_SOURCE_DAMAGED', `${disk.realPath(path)} starts with the genesis block of another network`)
      next = base + frames
      return bytes
    })
}

/** Yields the first bytes of a file, and keeps it open until the caller asks for the next. */
async function* copy(disk: Disk, path: string, sizeOf: (file: LiveFile) => Promise<number>): AsyncIterable<BackupFile> {
  await using file = await LiveFile.open(disk.realPath(path)!)
  yield { path, ...file.prefix(await sizeOf(file)) }
}

/** Returns the paths of the files in a folder that belong in a backup. */
async function filesIn(disk: Disk, folder: string, recursive = true): Promise<string[]> {
  if (!(await disk.exists(folder))) return []
  const paths: string[] = []
  for (const entry of await readdir(disk.realPath(folder)!, { withFileTypes: true })) {
    if (isForeignEntry(entry)) continue
    const path = `${folder}/${entry.name}`
    const isFolder = entry.isSymbolicLink() ? (await stat(disk.realPath(path)!)).isDirectory() : entry.isDirectory()
    if (!isFolder && isBackupPath(path)) paths.push(path)
    else if (isFolder && recursive) paths.push(...(await filesIn(disk, path)))
  }
  return paths.sort()
}

async function* once(bytes: Uint8Array): AsyncIterable<Uint8Array> {
  yield bytes
}

function changedIfMissing(error: unknown): never {
  const { code, path } = (error instanceof DiskError ? (error.cause ?? error) : error) as NodeJS.ErrnoException
  if (code !== 'ENOENT') throw error
  throw new BackupError('BACKUP_SOURCE_CHANGED', `the node removed ${path} during the backup`, { path }, { cause: error })
}
