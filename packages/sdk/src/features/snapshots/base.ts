// A ledger whose chain does not start at block 0 consists of a base snapshot and the blocks after it. The peer keeps its own copy of
// that snapshot, because the state and the index of transaction IDs can be rebuilt only from both.

import type { BlockStore } from '@heddle/api/block-store'
import { readCheckedJson, writeCheckedJson } from '@heddle/api/internal/files/checked-json'
import { ledgerFolder } from '@heddle/api/internal/files/data-folder'
import type { Block } from '@heddle/api/ledger'
import type { Disk } from '@heddle/api/utilities'
import type { LedgerBase } from '@heddle/core/internal/extension-points/ledger-base'
import { assertSupportsSnapshots } from './errors.ts'
import type { SnapshotReader } from './snapshot-reader.ts'

/** A copy of the snapshot's commit hash, which has no checksum in Fabric's format. All later commit hashes depend on it. */
const COMMIT_HASH_FILE = 'commit-hash'

/** Returns the numbers that name the entries of a folder, in ascending order. Temporary folders have other names. */
export async function numbersIn(disk: Disk, folder: string): Promise<number[]> {
  const names = (await disk.list(folder)).filter((name) => /^\d+$/.test(name))
  return names.map(Number).sort((a, b) => a - b)
}

/**
 * Opens the base snapshot of a channel's ledger, if it has one.
 *
 * @throws SnapshotError
 */
export async function retainedSnapshot(disk: Disk, channel: string): Promise<SnapshotReader | undefined> {
  const block = (await numbersIn(disk, baseFolder(channel))).at(-1)
  if (block === undefined) return undefined
  const { openStoredSnapshot } = await import('./snapshot-files.ts')
  const folder = `${baseFolder(channel)}/${block}`
  return openStoredSnapshot(disk, folder, await readCheckedJson(disk, `${folder}/${COMMIT_HASH_FILE}`))
}

/**
 * Makes a copy of a snapshot the base of its channel's ledger, atomically. Whatever else a join or a prune has to do follows from the
 * base, and is completed when the ledger is opened.
 *
 * @param progress called after each piece of a file; it may throw to abort
 * @throws SnapshotError, DiskError
 */
export async function retainSnapshot(disk: Disk, snapshot: SnapshotReader, progress: () => void): Promise<SnapshotReader> {
  const { openStoredSnapshot, writeFile, writeFolder } = await import('./snapshot-files.ts')
  const { channel, block } = snapshot.info
  const parent = baseFolder(channel)
  async function* copy(name: string): AsyncIterable<Uint8Array> {
    for await (const chunk of snapshot.file(name)) {
      progress()
      yield chunk
    }
  }
  await writeFolder(disk, `${parent}/${block}`, async (temporary) => {
    for (const name of snapshot.fileNames) await writeFile(disk, `${temporary}/${name}`, copy(name))
    await writeCheckedJson(disk, `${temporary}/${COMMIT_HASH_FILE}`, snapshot.info.commitHash)
  })
  for (const name of await disk.list(parent)) if (name !== `${block}`) await disk.remove(`${parent}/${name}`)
  return openStoredSnapshot(disk, `${parent}/${block}`)
}

/** Like `retainSnapshot`, for a new channel that starts with the public chaincode state of another ledger's snapshot. */
export async function retainFork(
  disk: Disk,
  genesis: Block,
  source: SnapshotReader,
  progress: (records: number) => void,
): Promise<SnapshotReader> {
  const { openStoredSnapshot, writeFolder } = await import('./snapshot-files.ts')
  const { writeSnapshot } = await import('./snapshot-writer.ts')
  const { forkContent } = await import('./fork.ts')
  const content = forkContent(genesis, source)
  const folder = `${baseFolder(content.channel)}/0`
  await writeFolder(disk, folder, (temporary) => writeSnapshot(disk, temporary, content, progress))
  return openStoredSnapshot(disk, folder)
}

/**
 * Returns a retained snapshot as the base of a ledger.
 *
 * @param onImport called with the number of keys that a restore has written so far; it may throw to abort
 * @throws SnapshotError SNAPSHOT_UNSUPPORTED
 */
export function asBase(snapshot: SnapshotReader, blocks: BlockStore, onImport?: (keys: number) => void): LedgerBase {
  assertSupportsSnapshots(blocks)
  return {
    info: snapshot.info,
    transactionIds: () => snapshot.transactionIds(),
    config: async (provider) => (await snapshot.check(provider)).config,
    nodeLists: () => snapshot.nodeLists(),
    async restore(state, privateStore) {
      const { restoreState } = await import('./restore-state.ts')
      await restoreState(snapshot, state, onImport, privateStore)
    },
  }
}

function baseFolder(channel: string): string {
  return `${ledgerFolder(channel)}/base`
}
