// Small files whose damage must be noticed: a line of JSON, and the line's CRC-32.

import { crc32 } from 'node:zlib'
import type { Disk } from '../ports/disk.ts'
import { readFile } from './read-file.ts'
import { unlessUnreadable } from './unreadable.ts'
import { writeAtomic } from './write-atomic.ts'

/** Returns undefined if the file is missing or damaged. */
export async function readCheckedJson<T>(disk: Disk, path: string): Promise<T | undefined> {
  const [json = '', checksum] = String(await unlessUnreadable(readFile(disk, path))).split('\n')
  return checksum === `${crc32(json)}` ? JSON.parse(json) : undefined
}

export function writeCheckedJson(disk: Disk, path: string, value: unknown): Promise<void> {
  const json = JSON.stringify(value)
  return writeAtomic(disk, path, Buffer.from(`${json}\n${crc32(json)}\n`))
}
