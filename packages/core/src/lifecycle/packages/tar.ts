/** An entry of a tar archive. */
export interface TarEntry {
  readonly name: string
  /** The type flag, such as `0` for a regular file, `5` for a directory and `2` for a symbolic link. */
  readonly type: string
  /** The target of a link, cut off at 100 bytes; empty for other entries. */
  readonly link: string
  readonly content: Uint8Array
  /** The size of its pax headers and long names, which take much longer to read than its content. */
  readonly extensionBytes: number
}

const BLOCK_BYTES = 512
/** The most entries of an archive. A chaincode with its libraries has a few thousand. */
const MAX_ENTRIES = 50_000
/** The size of the pax headers and long names of one entry. Go's archive/tar has the same limit for each of them. */
const MAX_EXTENSION_BYTES = 1024 * 1024
/** The longest path that Linux accepts. Normalizing a path, and using it as the key of a Map, can take quadratic time. */
const MAX_NAME_CHARS = 4_096
/** The type flags of links, devices, folders and pipes. */
const WITHOUT_CONTENT = /[1-6]/

/**
 * Reads an in-memory tar archive (POSIX 1003.1 ustar and pax, and GNU long names). The contents are views of the
 * archive.
 *
 * @throws Error if the archive is malformed
 */
export function* readTar(archive: Uint8Array): Generator<TarEntry, void, undefined> {
  const bytes = Buffer.from(archive.buffer, archive.byteOffset, archive.byteLength)
  let longName: string | undefined
  let paxSize: string | undefined
  let extensionBytes = 0
  let entries = 0
  for (let at = 0; at < bytes.length; ) {
    if (at + BLOCK_BYTES > bytes.length) throw new Error('unexpected EOF')
    const header = bytes.subarray(at, at + BLOCK_BYTES)
    at += BLOCK_BYTES
    if (header.every((byte) => byte === 0)) return
    if (++entries > MAX_ENTRIES) throw new Error(`more than ${MAX_ENTRIES} entries`)
    if (checksumOf(header) !== octal(header, 148, 8)) throw new Error('invalid tar header')
    const size = octal(header, 124, 12)
    if (at + size > bytes.length) throw new Error('unexpected EOF')
    const content = bytes.subarray(at, at + size)
    at += Math.ceil(size / BLOCK_BYTES) * BLOCK_BYTES
    const flag = header[156] === 0 ? '0' : header.toString('latin1', 156, 157)
    if (flag === 'x' || flag === 'L') extensionBytes += size
    if (extensionBytes > MAX_EXTENSION_BYTES) throw new Error(`the headers of an entry exceed ${MAX_EXTENSION_BYTES} bytes`)
    if (flag === 'x') {
      const pax = paxFields(content)
      longName = pax.path ?? longName
      paxSize = pax.size ?? paxSize
    } else if (flag === 'L') longName = text(content, 0, content.length)
    else if (flag !== 'g') {
      const name = longName ?? nameOf(header)
      if (name.length > MAX_NAME_CHARS) throw new Error(`a name is longer than ${MAX_NAME_CHARS} characters`)
      // `tar` would look for the next entry elsewhere, so a reviewer of the archive would not see the files that a peer runs.
      if (Number(paxSize ?? size) !== size || (size > 0 && WITHOUT_CONTENT.test(flag)))
        throw new Error(`the size of the entry '${name.slice(0, 200)}' is ambiguous`)
      yield { name, type: flag, link: text(header, 157, 100), content, extensionBytes }
      longName = paxSize = undefined
      extensionBytes = 0
    }
  }
}

function nameOf(header: Buffer): string {
  const name = text(header, 0, 100)
  const prefix = header.toString('latin1', 257, 262) === 'ustar' ? text(header, 345, 155) : ''
  return prefix === '' ? name : `${prefix}/${name}`
}

/** Returns the path and the size in a pax header, which consists of lines of the form `length key=value`. */
function paxFields(content: Buffer): { path?: string; size?: string } {
  const fields: { path?: string; size?: string } = {}
  for (let at = 0; at < content.length; ) {
    const space = content.indexOf(0x20, at)
    const length = space < 0 ? Number.NaN : Number(content.toString('latin1', at, space))
    if (!Number.isInteger(length) || length <= space - at || at + length > content.length) throw new Error('invalid tar header')
    const record = content.toString('utf8', space + 1, at + length - 1)
    if (record.startsWith('path=')) fields.path = record.slice('path='.length)
    if (record.startsWith('size=')) fields.size = record.slice('size='.length)
    at += length
  }
  return fields
}

function text(bytes: Buffer, at: number, length: number): string {
  const found = bytes.subarray(at, at + length)
  const end = found.indexOf(0)
  return found.toString('utf8', 0, end < 0 ? found.length : end)
}

function octal(header: Buffer, at: number, length: number): number {
  const digits = header
    .toString('latin1', at, at + length)
    .replace(/[\0 ]+$/, '')
    .trimStart()
  if (!/^[0-7]+$/.test(digits)) throw new Error('invalid tar header')
  return Number.parseInt(digits, 8)
}

/** Computes the checksum of a header, counting its checksum field as spaces. */
function checksumOf(header: Buffer): number {
  let sum = 8 * 0x20
  for (let i = 0; i < BLOCK_BYTES; i++) if (i < 148 || i >= 156) sum += header[i]!
  return sum
}
