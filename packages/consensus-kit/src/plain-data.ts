// JSON in which any value may be a Uint8Array. The bytes follow the text, so they are neither escaped nor copied when they are read.

import { type ByteReader, type ByteWriter, MalformedError } from '@heddle/api/utilities'

/** The only key of the object that stands for bytes. Other keys that start with its first character get one more of it. */
const BYTES_KEY = '$'

const isRecord = (value: unknown): value is Record<string, unknown> =>
  typeof value === 'object' && value !== null && !Array.isArray(value)

const mapKeys = (record: object, rename: (key: string) => string): object =>
  Object.fromEntries(Object.entries(record).map(([key, value]) => [key.startsWith(BYTES_KEY) ? rename(key) : key, value]))

/** @throws TypeError for a value that would not be read back as it is, such as a Map or NaN. An undefined property is omitted. */
export function writePlainData(writer: ByteWriter, data: unknown): ByteWriter {
  const blobs: Uint8Array[] = []
  // The replacer's second argument has been through `toJSON`, which a Buffer and a Date have.
  const text = JSON.stringify([data], function (this: Record<string, unknown>, key) {
    const value = this[key]
    if (value instanceof Uint8Array) return { [BYTES_KEY]: blobs.push(value) - 1 }
    if (value === undefined ? Array.isArray(this) : !isPlain(value))
      throw new TypeError(
        `${Object.prototype.toString.call(value)} at '${key}' is not plain data; use JSON values and Uint8Array`,
      )
    return isRecord(value) ? mapKeys(value, (name) => BYTES_KEY + name) : value
  })
  writer.text(text).varint(blobs.length)
  for (const blob of blobs) writer.bytes(blob)
  return writer
}

/** @throws MalformedError */
export function readPlainData(reader: ByteReader): unknown {
  const text = reader.text(Number.MAX_SAFE_INTEGER)
  const blobs = Array.from({ length: reader.count() }, () => reader.bytes())
  const revive = (_: string, value: unknown): unknown => {
    if (!isRecord(value)) return value
    if (!(BYTES_KEY in value)) return mapKeys(value, (name) => name.slice(1))
    const blob = blobs[Number(value[BYTES_KEY])]
    if (blob === undefined) throw new MalformedError('unknown bytes')
    return blob
  }
  try {
    const [data] = JSON.parse(text, revive)
    return data
  } catch (cause) {
    throw new MalformedError('not plain data', { cause })
  }
}

/** Returns a copy of plain data in which each Uint8Array is replaced. */
export function mapBytes(data: unknown, replace: (bytes: Uint8Array) => Uint8Array): unknown {
  if (data instanceof Uint8Array) return replace(data)
  if (Array.isArray(data)) return data.map((each) => mapBytes(each, replace))
  if (!isRecord(data) || !isPlain(data)) return data
  return Object.fromEntries(Object.entries(data).map(([key, value]) => [key, mapBytes(value, replace)]))
}

function isPlain(value: unknown): boolean {
  if (isRecord(value)) return Object.prototype.toString.call(value) === '[object Object]'
  return typeof value === 'object' || typeof value === 'string' || typeof value === 'boolean' || Number.isFinite(value)
}
