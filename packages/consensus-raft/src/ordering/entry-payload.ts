import { ByteReader, ByteWriter } from '@heddle/api/utilities'

/*
 * Payloads of log entries. A `normal` entry holds the envelopes of one block. A `config` entry holds the config
 * envelope and the consenter ids from that block on, so that block and membership are committed atomically.
 */

const VERSION = 1

/** The consenter ids in configuration order and the next unused id: etcdraft.BlockMetadata without the index. */
export interface ConsenterIds {
  readonly ids: readonly number[]
  readonly next: number
}

export interface ConfigPayload {
  readonly envelope: Uint8Array
  readonly consenters: ConsenterIds
}

export function encodeBatch(envelopes: readonly Uint8Array[]): Uint8Array {
  let size = 16
  for (const envelope of envelopes) size += envelope.length + 8
  const writer = new ByteWriter(size).u8(VERSION).varint(envelopes.length)
  for (const envelope of envelopes) writer.bytes(envelope)
  return writer.done()
}

/** Returns the envelopes as views of the payload, or undefined if the payload is malformed. */
export function decodeBatch(payload: Uint8Array): readonly Uint8Array[] | undefined {
  return decodePayload(payload, (reader) => {
    const count = reader.count()
    return count === 0 ? undefined : Array.from({ length: count }, () => reader.bytes())
  })
}

export function encodeConfig({ envelope, consenters }: ConfigPayload): Uint8Array {
  const writer = new ByteWriter(envelope.length + 64).u8(VERSION).varint(consenters.next).varint(consenters.ids.length)
  for (const id of consenters.ids) writer.varint(id)
  return writer.bytes(envelope).done()
}

/** Returns undefined if the payload is malformed. */
export function decodeConfig(payload: Uint8Array): ConfigPayload | undefined {
  return decodePayload(payload, (reader) => {
    const next = reader.varint()
    const ids = Array.from({ length: reader.count() }, () => reader.varint())
    return { consenters: { ids, next }, envelope: reader.bytes() }
  })
}

function decodePayload<T>(payload: Uint8Array, read: (reader: ByteReader) => T | undefined): T | undefined {
  return ByteReader.parse(payload, (reader) => (reader.u8() === VERSION ? read(reader) : undefined))
}
