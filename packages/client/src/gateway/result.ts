import { NodeBuffer } from '@heddle/api/internal/model/bytes'
import { utf8Text } from '@heddle/api/internal/model/utf8'

/** Returns a copy of a chaincode's result. In a browser, which has no Buffer, it is a Uint8Array whose `toString()` decodes UTF-8. */
export function resultOf(payload: Uint8Array): Buffer {
  if (NodeBuffer !== undefined) return NodeBuffer.from(payload)
  const bytes = new Uint8Array(payload)
  return Object.defineProperty(bytes, 'toString', { value: () => utf8Text(bytes) }) as Buffer
}
