/** msp.MSPRole.PEER */
const PEER_ROLE = 3

const varint = (value: number): number[] => (value < 0x80 ? [value] : [(value & 0x7f) | 0x80, ...varint(value >>> 7)])
const integer = (field: number, value: number): number[] => [field << 3, ...varint(value)]
const message = (field: number, bytes: readonly number[]): number[] => [(field << 3) | 2, ...varint(bytes.length), ...bytes]

/** Returns the serialized common.SignaturePolicyEnvelope that requires a peer of each organization; no bytes for an empty list. */
export function endorsementPolicy(mspIds: readonly string[]): Buffer {
  const distinct = [...new Set(mspIds)]
  if (distinct.length === 0) return Buffer.alloc(0)
  const rules = distinct.flatMap((_, index) => message(2, integer(1, index)))
  const principals = distinct.flatMap((id) =>
    message(3, message(2, [...message(1, [...Buffer.from(id)]), ...integer(2, PEER_ROLE)])),
  )
  return Buffer.from([...message(2, message(2, [...integer(1, distinct.length), ...rules])), ...principals])
}
