// What the value of a chained protocol stands for.

import { sha256Hex } from '@heddle/api/internal/model/sha256'
import { type ByteReader, ByteWriter } from '@heddle/api/utilities'
import type { Value } from '../protocol/ports.ts'
import { readOptional, readValue, writeOptional, writeValue } from './fields.ts'
import { fromValue, toValue } from './values.ts'

/** One proposal of a chained protocol. Its value is the hash of these fields, so a vote for it also names all of its ancestors. */
export interface Link {
  /** Undefined for the first link of a chain. */
  readonly parent: Value | undefined
  readonly round: number
  readonly proposer: number
  /** The block that it adds, as a seal names it. An empty link has none. */
  readonly block: Value | undefined
  /** The number of that block or, if the link is empty, of the last block before it. */
  readonly number: number
}

export function valueOfLink(link: Link): Value {
  const digest = sha256Hex(writeLink(new ByteWriter().text('heddle-link/1'), link).done())
  return toValue({ digest, proposer: link.proposer, isConfig: link.block !== undefined && fromValue(link.block).isConfig })
}

export function writeLink(writer: ByteWriter, { parent, round, proposer, block, number }: Link): ByteWriter {
  writeOptional(writer, parent, writeValue).varint(round).varint(proposer)
  return writeOptional(writer, block, writeValue).varint(number)
}

export function readLink(reader: ByteReader): Link {
  const [parent, round, proposer] = [readOptional(reader, readValue), reader.varint(), reader.varint()]
  return { parent, round, proposer, block: readOptional(reader, readValue), number: reader.varint() }
}
