import { crc32 } from 'node:zlib'
import type { ChainStart } from '@heddle/api/block-store'
import { BlockStoreError } from '@heddle/api/block-store'
import { writeAtomic } from '@heddle/api/internal/files/write-atomic'
import { Block } from '@heddle/api/ledger'
import type { Disk } from '@heddle/api/utilities'
import { displayPath, readFile, SEGMENT_HEADER_BYTES } from '@heddle/api/utilities'

/** The start of a chain, with the position of its first block in the block files. */
export interface StoredStart extends ChainStart {
  readonly segment: number
  readonly offset: number
}

/** This file is next to the block files of a chain that does not start at block 0. It holds a line of JSON and the line's CRC-32. */
export const START_FILE = 'chain-start'

const GENESIS: StoredStart = { first: 0, previousHash: new Uint8Array(0), segment: 0, offset: SEGMENT_HEADER_BYTES }

/** @throws BlockStoreError LEDGER_BLOCK_CORRUPT */
export async function readStart(disk: Disk, folder: string): Promise<StoredStart> {
  const path = `${folder}/${START_FILE}`
  if (!(await disk.exists(path))) return GENESIS
  const [json = '', checksum] = (await readFile(disk, path)).toString().split('\n')
  if (checksum !== `${crc32(json)}`)
    throw new BlockStoreError(
      'LEDGER_BLOCK_CORRUPT',
      `${displayPath(disk, path)} does not match its checksum; restore the peer`,
      { path },
    )
  const { first, previousHash, segment, offset, configBlock } = JSON.parse(json)
  return {
    first,
    previousHash: Buffer.from(previousHash, 'hex'),
    segment,
    offset,
    configBlock: configBlock === undefined ? undefined : Block.decode(Buffer.from(configBlock, 'base64')),
  }
}

export function writeStart(disk: Disk, folder: string, start: StoredStart): Promise<void> {
  const json = JSON.stringify({
    ...start,
    previousHash: Buffer.from(start.previousHash).toString('hex'),
    configBlock: start.configBlock && Buffer.from(start.configBlock.encode()).toString('base64'),
  })
  return writeAtomic(disk, `${folder}/${START_FILE}`, Buffer.from(`${json}\n${crc32(json)}\n`))
}
