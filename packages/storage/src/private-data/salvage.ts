import { readFrame, SEGMENT_HEADER_BYTES } from '@heddle/api/utilities'
import { blockFrames, FRAME_HEADER_BYTES } from '../block-store/frame.ts'

/** Where the header of a file has its salt. It is of use even if the header's checksum fails. */
const SALT_OFFSET = 18

/** What a damaged file has of one block. */
export interface Salvaged {
  /** The body of its last frame that matches its checksum. */
  intact?: Uint8Array
  /** The bytes that may be the bodies of later frames. */
  doubtful: Uint8Array[]
}

/** Finds the frames in a damaged file of `count` blocks from `base` on. */
export async function salvageFrames(bytes: Buffer, base: number, count: number): Promise<Map<number, Salvaged>> {
  const found = new Map<number, Salvaged>()
  if (bytes.length < SEGMENT_HEADER_BYTES) return found
  const layout = blockFrames(bytes.readUInt32BE(SALT_OFFSET))
  const file = { size: bytes.length, read: async (offset: number, length: number) => bytes.subarray(offset, offset + length) }
  for (let at = SEGMENT_HEADER_BYTES; at >= 0 && at + FRAME_HEADER_BYTES <= bytes.length; ) {
    const frame = await readFrame(file, layout, at)
    if (frame !== undefined) {
      found.set(frame.number, { intact: frame.body, doubtful: [] })
      at = frame.end
      continue
    }
    const { number, length } = layout.decodeHeader(bytes.subarray(at), at)!
    const [start, next] = [at + FRAME_HEADER_BYTES, bytes.indexOf(layout.magic, at + 1)]
    // Either the length or the magic bytes of the next frame may be wrong. So may the number.
    const bodies = [bytes.subarray(start, start + length), bytes.subarray(start, next < 0 ? undefined : next)]
    const isInFile = number >= base && number < base + count
    for (const each of isInFile ? [number] : Array.from({ length: count }, (_, i) => base + i))
      found.set(each, { ...found.get(each), doubtful: [...(found.get(each)?.doubtful ?? []), ...bodies] })
    at = next
  }
  return found
}
