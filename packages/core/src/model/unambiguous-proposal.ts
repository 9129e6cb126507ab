import { Reader } from './protobuf/reader.ts'

const VARINT = 0
const BYTES = 2

/** The fields of a message in the order of their numbers: a wire type, or the layout of an embedded message. */
type Layout = readonly (typeof VARINT | typeof BYTES | Layout)[]

const TIMESTAMP: Layout = [VARINT, VARINT]
const CHANNEL_HEADER: Layout = [VARINT, VARINT, TIMESTAMP, BYTES, BYTES, VARINT, BYTES, BYTES]
const SIGNATURE_HEADER: Layout = [BYTES, BYTES]
const PROPOSAL: Layout = [[CHANNEL_HEADER, SIGNATURE_HEADER], BYTES, BYTES]

/**
 * Whether every protobuf library reads the same headers from a proposal: no field has the wrong wire type, and there is one timestamp. Fabric's shims
 * decode the proposal again, and google-protobuf keeps the last of two embedded messages, where Go and Heddle merge them.
 *
 * @throws DecodeError
 */
export function isUnambiguousProposal(proposalBytes: Uint8Array): boolean {
  return hasLayout(new Reader(proposalBytes), PROPOSAL)
}

function hasLayout(reader: Reader, layout: Layout): boolean {
  let timestamps = 0
  while (reader.pos < reader.end) {
    const tag = reader.tag()
    const field = layout[Math.floor(tag / 8) - 1]
    if (field !== undefined && tag % 8 !== (field === VARINT ? VARINT : BYTES)) return false
    // The other layouts describe the content of a bytes field, of which every library keeps the last.
    if (field === TIMESTAMP && ++timestamps > 1) return false
    if (typeof field === 'object') {
      const outer = reader.enter()
      if (!hasLayout(reader, field)) return false
      reader.leave(outer)
    } else reader.skip(tag)
  }
  return true
}
