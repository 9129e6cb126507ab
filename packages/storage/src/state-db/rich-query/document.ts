import { isDeeper, type JsonObject } from './json.ts'
import { MAX_DOCUMENT_DEPTH } from './limits.ts'

const decoder = new TextDecoder('utf-8', { fatal: true })
const OPENING_BRACE = 0x7b

/**
 * Parses a value that is a JSON object, and adds its key as `_id`. Returns undefined for any other value, which queries
 * treat as a document that has only an `_id`.
 */
export function documentOf(key: string, value: Uint8Array): JsonObject | undefined {
  // Only whitespace may precede the opening brace.
  const first = value.find((byte) => byte > 0x20)
  if (first !== OPENING_BRACE) return undefined
  try {
    const content = JSON.parse(decoder.decode(value)) as JsonObject
    // Each level needs at least two bytes.
    return value.length > 2 * MAX_DOCUMENT_DEPTH && isDeeper(content, MAX_DOCUMENT_DEPTH)
      ? undefined
      : Object.assign(content, { _id: key })
  } catch {
    return undefined
  }
}
