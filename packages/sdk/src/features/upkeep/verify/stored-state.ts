import { constants, existsSync } from 'node:fs'
import { copyFile, mkdtemp, readdir, rm, stat } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import type { StateDB } from '@heddle/api'
import { compareUtf8, isLocalNamespace } from '@heddle/api/ledger'
import { sha256Hex } from '@heddle/api/model'
import { StateError } from '@heddle/api/state-db'
import { VerifyError } from '../../../ledger-tools/offline/errors.ts'
import type { ScratchFolder } from '../../../ledger-tools/offline/scratch-folder.ts'
import type { StateEntry } from '../../snapshots/format.ts'

/** A peer's state database, as far as verification reads it. It must not change meanwhile. */
export type StoredState = Pick<StateDB, 'savePoint' | 'entries'> & { readonly reader?: () => StateDB }

/** The files that hold LevelDB's data, and a finding of damage. Earlier results of table checks are left behind, so that every table is checked. */
const DATA_FILE = /^(CURRENT|DAMAGED|MANIFEST-\d+|\d+\.(ldb|sst|log))$/
const COPY_ATTEMPTS = 10

/**
 * Opens a copy of the LevelDB state in a folder, because LevelDB writes to a folder that it opens and a running peer has it
 * locked. Returns undefined if there is no such state. If it is corrupt, the methods of the result throw.
 *
 * @throws VerifyError VERIFY_FOLDER_UNREADABLE
 */
export async function openStateCopy(folder: string, scratch: ScratchFolder): Promise<StoredState | undefined> {
  const copy = await copyDatabase(folder, scratch)
  if (copy === undefined) return undefined
  let db: StateDB | undefined
  return {
    async savePoint() {
      db ??= await scratch.openState(basename(copy)).catch((error: Error) => {
        error.message = error.message.replaceAll(copy, folder)
        throw error
      })
      return db.savePoint()
    },
    entries: () => db!.entries(),
    reader: () => db!,
  }
}

/**
 * Returns the path of a copy of a LevelDB folder, or undefined if there is no database.
 *
 * @throws VerifyError VERIFY_FOLDER_UNREADABLE
 */
export async function copyDatabase(folder: string, scratch: ScratchFolder): Promise<string | undefined> {
  if (!existsSync(folder) || (await dataFiles(folder)).length === 0) return undefined
  return copyOf(folder, scratch.path).catch((cause: Error) => {
    const message = `${folder} cannot be copied to ${tmpdir()}: ${cause.message}`
    throw new VerifyError('VERIFY_FOLDER_UNREADABLE', message, { folder }, { cause })
  })
}

/** Returns a text that changes with every write to a LevelDB folder. */
export async function versionOf(folder: string): Promise<string> {
  const names = await dataFiles(folder).catch(() => [])
  const sizes = await Promise.all(names.map((name) => stat(join(folder, name)).then(({ size }) => size, String)))
  return `${names} ${sizes}`
}

/** Files are only appended to, so a copy is consistent if the manifest is copied first and no file came or went meanwhile. */
async function copyOf(folder: string, temporary: string): Promise<string> {
  for (let attempt = 0; attempt < COPY_ATTEMPTS; attempt++) {
    const copy = await mkdtemp(join(temporary, 'state-'))
    const names = await dataFiles(folder)
    try {
      for (const name of names) await copyFile(join(folder, name), join(copy, name), constants.COPYFILE_FICLONE)
      if (names.join() === (await dataFiles(folder)).join()) return copy
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error
    }
    await rm(copy, { recursive: true })
  }
  throw new Error('it changes too quickly; stop the peer first')
}

/** In reverse order of their names, which puts the manifest first. */
async function dataFiles(folder: string): Promise<string[]> {
  return (await readdir(folder))
    .filter((name) => DATA_FILE.test(name))
    .sort()
    .reverse()
}

/** What verification expected in the state, and what it found. */
export interface StateDifference {
  readonly expected: string
  readonly got: string
}

/** Converts the error of a corrupt store into a difference, and rethrows any other. */
export function corruption(error: unknown): StateDifference {
  if (!(error instanceof StateError) || error.code !== 'STATE_DB_CORRUPT') throw error
  return { expected: 'an intact state database', got: error.message }
}

/**
 * Yields the differences between two states in keys, values, metadata and versions. Private values and a peer's own
 * bookkeeping do not follow from the blocks, so they are only read, which verifies their checksums.
 */
export async function* stateDifferences(replayed: StoredState, stored: StoredState): AsyncGenerator<StateDifference> {
  const [expected, found] = [sharedEntries(replayed), sharedEntries(stored)]
  try {
    let [a, b] = [(await expected.next()).value, (await found.next()).value]
    while (a !== undefined || b !== undefined) {
      const order = !a ? 1 : !b ? -1 : compareUtf8(a.namespace, b.namespace) || compareUtf8(a.key, b.key)
      if (order !== 0 || !isSame(a!, b!)) {
        const { namespace, key } = order <= 0 ? a! : b!
        const place = `key ${JSON.stringify(key.slice(0, 250))} of ${JSON.stringify(namespace)}`
        yield { expected: `${describe(order <= 0 ? a : undefined)} for ${place}`, got: describe(order >= 0 ? b : undefined) }
      }
      if (order <= 0) a = (await expected.next()).value
      if (order >= 0) b = (await found.next()).value
    }
  } catch (error) {
    yield corruption(error)
  } finally {
    await Promise.all([expected.return(undefined), found.return(undefined)])
  }
}

async function* sharedEntries(state: StoredState): AsyncGenerator<StateEntry, undefined> {
  for await (const entry of state.entries()) if (!isLocalNamespace(entry.namespace)) yield entry
}

function isSame(a: StateEntry, b: StateEntry): boolean {
  return (
    a.version.blockNumber === b.version.blockNumber &&
    a.version.txNumber === b.version.txNumber &&
    Buffer.compare(a.value, b.value) === 0 &&
    (a.metadata && b.metadata ? Buffer.compare(a.metadata, b.metadata) === 0 : a.metadata === b.metadata)
  )
}

function describe(entry: StateEntry | undefined): string {
  if (entry === undefined) return 'no value'
  const { value, metadata, version } = entry
  const digest = (bytes: Uint8Array): string => `${bytes.length} bytes, SHA-256 ${sha256Hex(bytes).slice(0, 16)}`
  const withMetadata = metadata === undefined ? '' : ` with metadata (${digest(metadata)})`
  return `a value (${digest(value)})${withMetadata} of version ${version.blockNumber}:${version.txNumber}`
}
