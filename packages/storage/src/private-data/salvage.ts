import { readFrame, SEGMENT_HEADER_BYTES } from '@heddle/api/utilities'
import { blockFrames, FRAME_HEADER_BYTES } from '../block-store/frame.ts'

/** Where the header of a file has its salt. It is of use even if the header's checksum fails. */
const SALT_OFFSET = 18

/** What a damaged file has, by the block number in each frame. */
export interface Salvaged {
  /** The body of a block's last frame that matches its checksum. */
  readonly intact: Map<number, Uint8Array>
  /** The bytes that may be the bodies of the other frames. Their numbers may be wrong too. */
  readonly doubtful: Map<number, Uint8Array[]>
}

/** Finds the frames in a damaged file. */
export async function salvageFrames(bytes: Buffer): Promise<Salvaged> {
  const found: Salvaged = { intact: new Map(), doubtful: new Map() }
  if (bytes.length < SEGMENT_HEADER_BYTES) return found
  const layout = blockFrames(bytes.readUInt32BE(SALT_OFFSET))
  const file = { size: bytes.length, read: async (offset: number, length: number) => bytes.subarray(offset, offset + length) }
  for (let at = SEGMENT_HEADER_BYTES; at >= 0 && at + FRAME_HEADER_BYTES <= bytes.length; ) {
    const frame = await readFrame(file, layout, at)
    if (frame !== undefined) {
      found.intact.set(frame.number, frame.body)
      at = frame.end
      continue
    }
    const { number, length } = layout.decodeHeader(bytes.subarray(at), at)!
    const [start, next] = [at + FRAME_HEADER_BYTES, bytes.indexOf(layout.magic, at + 1)]
    // Either the length or the magic bytes of the next frame may be wrong.
    const bodies = [bytes.subarray(start, start + length), bytes.subarray(start, next < 0 ? undefined : next)]
    found.doubtful.set(number, [...(found.doubtful.get(number) ?? []), ...bodies])
    at = next
  }
  return found
}
