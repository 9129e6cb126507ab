import { MAX_MESSAGE_BYTES, MAX_MESSAGE_DEPTH, MAX_MESSAGE_ELEMENTS } from '../protocol-limits.ts'

/** The limits of one decode call. */
export interface DecodeLimits {
  /** The size of the input. */
  readonly maxBytes: number
  /** The levels of embedded messages below the outermost one. */
  readonly maxDepth: number
  /**
   * The elements of repeated and map fields at all levels. An empty element takes two bytes on the wire but an object
   * in memory.
   */
  readonly maxElements: number
}

export const defaultDecodeLimits: DecodeLimits = Object.freeze({
  maxBytes: MAX_MESSAGE_BYTES,
  maxDepth: MAX_MESSAGE_DEPTH,
  maxElements: MAX_MESSAGE_ELEMENTS,
})

/**
 * The limits for what a client sends to be endorsed or answered. They never apply to a transaction in a block. With the default limits,
 * 1 MiB of empty elements would take 100 MiB of memory.
 */
export const requestDecodeLimits: DecodeLimits = Object.freeze({ ...defaultDecodeLimits, maxElements: 50_000 })
