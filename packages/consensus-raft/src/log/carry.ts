import type { Disk } from '@heddle/api/utilities'
import type { Entry } from '../core/types.ts'
import type { ChannelLog, EntryMetadata } from './channel-log.ts'
import { Kind } from './frame.ts'
import { decodeCarried, decodeChange } from './record.ts'
import type { FrameLocation } from './replay.ts'
import { corrupt, openSegment, readFrameAt, type Segment } from './segment.ts'

/** The live entries to copy forward into the current segment, captured when no accepted change was still unwritten. */
export interface CarryPlan {
  readonly carried: readonly { readonly id: number; readonly entries: readonly EntryMetadata[] }[]
  /** The oldest segment that is still needed after the copy. */
  readonly needed: number
}

/** Returns the sequence number of the oldest segment with a live entry, or `current` if no earlier segment has one. */
export function oldestNeededSegment(logs: Iterable<ChannelLog>, current: number): number {
  let needed = current
  for (const { entries } of logs) needed = Math.min(needed, entries[0]?.location.segment ?? current)
  return needed
}

/** Plans to copy the entries of the channels that keep the oldest segment alive. */
export function planCarry(logs: Iterable<ChannelLog>, oldest: number, current: number): CarryPlan {
  const carried: { id: number; entries: readonly EntryMetadata[] }[] = []
  const others: ChannelLog[] = []
  for (const log of logs) {
    if (log.entries[0]?.location.segment === oldest) carried.push({ id: log.id, entries: log.entries.slice() })
    else others.push(log)
  }
  return { carried, needed: oldestNeededSegment(others, current) }
}

/**
 * Reads stored entries in chunks of about `chunkBytes`. Each frame is verified again, so that corrupt data never gets a
 * new checksum.
 */
export async function* readEntries(
  disk: Disk,
  folder: string,
  current: Segment,
  known: readonly EntryMetadata[],
  chunkBytes: number,
): AsyncGenerator<Entry[]> {
  let segment = current
  let location: FrameLocation | undefined
  let frame: readonly Entry[] = []
  let chunk: Entry[] = []
  let bytes = 0
  try {
    for (const entry of known) {
      if (entry.location !== location) {
        location = entry.location
        if (segment.sequence !== location.segment) {
          if (segment !== current) await segment.file.close()
          segment = current
          if (location.segment !== current.sequence) segment = await openSegment(disk, folder, location.segment)
        }
        const { kind, body } = await readFrameAt(segment, location.offset, location.length)
        frame = kind === Kind.carried ? decodeCarried(body).entries : decodeChange(body).entries
      }
      const found = frame[entry.index - (frame[0]?.index ?? 0)]
      if (found?.index !== entry.index || found.term !== entry.term)
        throw corrupt(segment, location.offset, `does not contain entry ${entry.index}`)
      chunk.push(found)
      bytes += entry.bytes
      if (bytes < chunkBytes) continue
      yield chunk
      chunk = []
      bytes = 0
    }
    yield chunk
  } finally {
    if (segment !== current) await segment.file.close()
  }
}
