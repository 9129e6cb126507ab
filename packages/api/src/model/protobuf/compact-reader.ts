// A list element can take two bytes on the wire and a hundred times that as an object. A peer must decode whatever has been ordered, so it
// keeps only the positions of such elements, and decodes each one again when it is used.

import { DecodeError } from './errors.ts'
import { lazyList } from './lazy-list.ts'
import { defaultDecodeLimits } from './limits.ts'
import type { MessageType } from './message.ts'
import { Reader } from './reader.ts'

/** The elements of a list that are always held as objects. */
export const EAGER_ELEMENTS = 16
/** A message is dense if its further elements are smaller than this on average. */
const SPARSE_ELEMENT_BYTES = 16

/** The elements of one list: the first ones as objects, and the rest as positions. */
class Positions {
  length = EAGER_ELEMENTS
  private positions = new Uint32Array(2 * EAGER_ELEMENTS)
  private readonly head: readonly unknown[]
  private readonly bytes: Uint8Array
  private readonly type: MessageType<unknown> | undefined

  constructor(head: readonly unknown[], bytes: Uint8Array, type: MessageType<unknown> | undefined) {
    this.head = head
    this.bytes = bytes
    this.type = type
  }

  add(position: number): void {
    if (this.length === this.positions.length) {
      const grown = new Uint32Array(2 * this.length)
      grown.set(this.positions)
      this.positions = grown
    }
    this.positions[this.length++] = position
  }

  at(index: number): unknown {
    if (index < EAGER_ELEMENTS) return this.head[index]
    const reader = new CompactReader(this.bytes)
    reader.pos = this.positions[index]!
    if (this.type === undefined) return reader.byteString()
    reader.enter()
    return this.type.read(undefined, reader, 0)
  }
}

/** Checks every element like any reader, but makes the long lists lazy. */
class CompactReader extends Reader {
  private lists: Map<unknown[], Positions> | undefined

  override append(list: unknown[], element: unknown, position: number, type: MessageType<unknown> | undefined): unknown[] {
    let positions = this.lists?.get(list)
    if (positions === undefined) {
      if (list.length < EAGER_ELEMENTS) return super.append(list, element, position, type)
      positions = new Positions(list, this.bytes, type)
      list = lazyList(positions)
      this.lists ??= new Map()
      this.lists.set(list, positions)
    }
    positions.add(position)
    return list
  }
}

/**
 * Decodes a message of a transaction with memory in proportion to its size. The result and the errors are those of `type.decode`, but the
 * lists must not be modified.
 *
 * @param read reads the message in the usual way, which is tried first
 */
export function readCompact<T>(
  type: MessageType<T>,
  read: (reader: Reader) => T,
  bytes: Uint8Array,
  start = 0,
  end = bytes.length,
): T {
  const within = (reader: Reader): Reader => {
    reader.pos = start
    reader.end = end
    return reader
  }
  const sparse = EAGER_ELEMENTS + Math.floor((end - start) / SPARSE_ELEMENT_BYTES)
  try {
    return read(within(new Reader(bytes, defaultDecodeLimits, sparse)))
  } catch (error) {
    if (!(error instanceof DecodeError) || error.code !== 'DECODE_TOO_MANY') throw error
  }
  return type.read(undefined, within(new CompactReader(bytes)), 0)
}
