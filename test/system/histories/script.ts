import { createHash } from 'node:crypto'

/** One step of a transaction, which both the chaincode and the model execute. */
export type Step =
  | readonly ['get', key: string]
  | readonly ['many', keys: readonly string[]]
  /** See {@link expand} for the value. */
  | readonly ['put', key: string, value: string]
  | readonly ['delete', key: string]
  /** Reads a number and writes the sum. */
  | readonly ['add', key: string, amount: number]
  /** Reads at most `limit` entries of a range. */
  | readonly ['range', start: string, end: string, limit: number]
  /** Reads a range and writes a digest of it. */
  | readonly ['digest', start: string, end: string, into: string]
  /** Reads a range to its end, page by page. */
  | readonly ['pages', start: string, end: string, size: number]
  | readonly ['put composite', type: string, attributes: readonly string[], value: string]
  | readonly ['composites', type: string, attributes: readonly string[]]
  | readonly ['composite pages', type: string, attributes: readonly string[], size: number]
  /** Sets a key-level endorsement policy, given in base64. Null removes it. */
  | readonly ['set policy', key: string, policy: string | null]
  | readonly ['policy', key: string]
  | readonly ['event', name: string, payload: string]
  | readonly ['history', key: string]
  /** Finds the values that are JSON objects with this color. */
  | readonly ['find', color: string]
  | readonly ['find pages', color: string, size: number]
  /** Writes a private value. An empty one deletes the key. */
  | readonly ['private put', collection: string, key: string, value: string]
  | readonly ['private purge', collection: string, key: string]
  | readonly ['private set policy', collection: string, key: string, policy: string | null]
  | readonly ['private hash', collection: string, key: string]
  /** Only queries read private values, because endorsers may differ in which they have received. */
  | readonly ['private get', collection: string, key: string]
  | readonly ['private range', collection: string]
  /** Calls a chaincode on another channel, or on the same one if `channel` is empty. */
  | readonly ['call', chaincode: string, channel: string, steps: readonly Step[]]
  /** Runs steps concurrently. */
  | readonly ['together', steps: readonly Step[]]
  | readonly ['version']
  | readonly ['throw', message: string]

/** The private data collections of every chaincode. Writes to a collection without `endorser` follow the chaincode's policy. */
export const COLLECTIONS: Readonly<Record<string, { members: readonly string[]; blockToLive: number; endorser?: string }>> = {
  lasting: { members: ['Org1MSP', 'Org2MSP', 'Org3MSP'], blockToLive: 0 },
  brief: { members: ['Org1MSP', 'Org2MSP', 'Org3MSP'], blockToLive: 4 },
  pair: { members: ['Org1MSP', 'Org2MSP'], blockToLive: 0, endorser: 'Org2MSP' },
}

/**
 * Matches a peer's errors for a chaincode that was upgraded while its organization was down, or whose block it does not
 * have yet; a new peer that finds all others down cannot know that it is behind. These errors are local to one peer, so
 * they must not become part of a transaction's result.
 */
export const NOT_DEPLOYED_YET = /has not yet been approved by this org|chaincode \S+ not found|chaincode is not installed/

/** The maximum number of pages that a step reads. */
export const MAX_PAGES = 12

/** Expands the shorthand for long values: `~1000x` stands for a thousand letters x. */
export function expand(value: string): string {
  const match = /^~(\d+)(.)$/su.exec(value)
  return match === null ? value : match[2]!.repeat(Number(match[1]))
}

/** Returns a value for the transcript, or its digest if it is long. */
export function show(value: Uint8Array): string {
  const bytes = Buffer.from(value)
  return bytes.length <= 80
    ? bytes.toString()
    : `#${bytes.length} ${createHash('sha256').update(bytes).digest('hex').slice(0, 16)}`
}

export function digest(seen: unknown): string {
  return createHash('sha256').update(JSON.stringify(seen)).digest('hex').slice(0, 16)
}

/** Returns the number in a value. Anything else counts as 0. */
export function numberIn(text: string): number {
  return /^\d{1,9}$/.test(text) ? Number(text) : 0
}
