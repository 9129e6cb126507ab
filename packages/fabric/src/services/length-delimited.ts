import { varint } from '@heddle/api/model'

/** Wraps an encoded message as a protobuf field, so that it need not be encoded again. */
export function lengthDelimited(number: number, message: Uint8Array): Uint8Array {
  const head = [(number << 3) | 2, ...varint(message.length)]
  const bytes = new Uint8Array(head.length + message.length)
  bytes.set(head)
  bytes.set(message, head.length)
  return bytes
}
