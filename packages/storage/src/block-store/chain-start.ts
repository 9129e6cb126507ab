import type { ChainStart } from '@heddle/api/block-store'
import { BlockStoreError } from '@heddle/api/block-store'
import { readCheckedJson, writeCheckedJson } from '@heddle/api/internal/files/checked-json'
import { Block } from '@heddle/api/ledger'
import type { Disk } from '@heddle/api/utilities'
import { displayPath, SEGMENT_HEADER_BYTES } from '@heddle/api/utilities'

/** The start of a chain, with the position of its first block in the block files. */
export interface StoredStart extends ChainStart {
  readonly segment: number
  readonly offset: number
}

/** This file is next to the block files of a chain that does not start at block 0. */
export const START_FILE = 'chain-start'

const GENESIS: StoredStart = { first: 0, previousHash: new Uint8Array(0), segment: 0, offset: SEGMENT_HEADER_BYTES }

/** @throws BlockStoreError LEDGER_BLOCK_CORRUPT */
export async function readStart(disk: Disk, folder: string): Promise<StoredStart> {
  const path = `${folder}/${START_FILE}`
  if (!(await disk.exists(path))) return GENESIS
  const stored = await readCheckedJson<Omit<StoredStart, 'previousHash' | 'configBlock'> & Record<string, string>>(disk, path)
  if (stored === undefined) throw new BlockStoreError('LEDGER_BLOCK_CORRUPT', `${displayPath(disk, path)} is damaged`, { path })
  const { first, previousHash, segment, offset, configBlock } = stored
  return {
    first,
    previousHash: Buffer.from(previousHash!, 'hex'),
    segment,
    offset,
    configBlock: configBlock === undefined ? undefined : Block.decode(Buffer.from(configBlock, 'base64')),
  }
}

export function writeStart(disk: Disk, folder: string, start: StoredStart): Promise<void> {
  return writeCheckedJson(disk, `${folder}/${START_FILE}`, {
    ...start,
    previousHash: Buffer.from(start.previousHash).toString('hex'),
    configBlock: start.configBlock && Buffer.from(start.configBlock.encode()).toString('base64'),
  })
}
