import { mkdtemp, readdir, readFile, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { onTestFinished } from 'vitest'

const vector = (name: string): string => fileURLToPath(new URL(`../../../../core/test/vectors/${name}`, import.meta.url))

export const FABRIC_LEDGER = vector('fabric-bft-ledger')
export const FABRIC_SNAPSHOT = vector('fabric-snapshot/37')
/** Only the metadata of the snapshot after the last block. */
export const FABRIC_LAST_SNAPSHOT = vector('fabric-snapshot/62')

/** Returns a folder that is removed when the test ends. */
export async function temporaryFolder(): Promise<string> {
  const folder = await mkdtemp(join(tmpdir(), 'heddle-snapshot-'))
  onTestFinished(() => rm(folder, { recursive: true, force: true }))
  return folder
}

/** Returns the files of a folder by name, in base64. */
export async function filesIn(folder: string): Promise<Record<string, string>> {
  const names = await readdir(folder)
  return Object.fromEntries(await Promise.all(names.map(async (name) => [name, await readFile(join(folder, name), 'base64')])))
}

export async function collect<T>(items: AsyncIterable<T>): Promise<T[]> {
  const all: T[] = []
  for await (const item of items) all.push(item)
  return all
}
