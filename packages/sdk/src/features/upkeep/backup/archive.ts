// A backup is a tar archive of regular files, so that `tar` and `sha256sum -c` can read it too:
//
//   manifest.json   the BackupInfo, with the format and its version
//   node/...        the files of the node's folder
//   SHA256SUMS      the checksums of all of the above; an archive without it is incomplete

import { createHash } from 'node:crypto'
import type { Readable, Writable } from 'node:stream'
import { buffer } from 'node:stream/consumers'
import { pipeline } from 'node:stream/promises'
import { extract, pack } from 'tar-stream'
import { BackupError } from '../../../ledger-tools/backup-error.ts'
import { type BackupFile, type BackupInfo, FORMAT, isBackupPath, MANIFEST } from './contents.ts'

const VERSION = 1
const CHECKSUMS = 'SHA256SUMS'
const PREFIX = 'node/'
const MAX_MANIFEST_BYTES = 4 << 20

/** Called with the number of bytes of file content so far. */
type OnProgress = (bytes: number) => void

/** An archive that is being read. `files` throws BACKUP_DAMAGED, at the latest after the last file, unless everything is intact. */
export interface OpenArchive {
  readonly info: BackupInfo
  readonly files: AsyncIterable<BackupFile>
}

/** Computes the content of the checksum file while the files pass through. */
class Checksums {
  text = ''
  private bytes = 0
  private readonly onProgress: OnProgress

  constructor(onProgress: OnProgress) {
    this.onProgress = onProgress
  }

  async *of(name: string, content: AsyncIterable<Uint8Array> | Iterable<Uint8Array>): AsyncIterable<Uint8Array> {
    const hash = createHash('sha256')
    for await (const chunk of content) {
      hash.update(chunk)
      this.bytes += chunk.length
      this.onProgress(this.bytes)
      yield chunk
    }
    this.text += `${hash.digest('hex')}  ${name}\n`
  }
}

/** Streams a backup to `output`, and ends it. It takes charge of the stream at once, which may fail before the capture is ready. */
export async function writeArchive(
  output: Writable,
  capturing: Promise<OpenArchive & { readonly bytes: number }>,
  onProgress: (bytes: number, total: number) => void,
): Promise<void> {
  const archive = pack()
  const fill = async (): Promise<void> => {
    const { info, files, bytes } = await capturing
    const checksums = new Checksums((done) => onProgress(done, bytes))
    const entry = (name: string, size: number) => archive.entry({ name, size, mode: 0o600, mtime: new Date(info.createdAt) })
    const manifest = Buffer.from(`${JSON.stringify({ format: FORMAT, version: VERSION, ...info }, undefined, 2)}\n`)
    await pipeline(checksums.of(MANIFEST, [manifest]), entry(MANIFEST, manifest.length))
    for await (const { path, size, content } of files)
      await pipeline(checksums.of(PREFIX + path, content), entry(PREFIX + path, size))
    const sums = Buffer.from(checksums.text)
    await pipeline([sums], entry(CHECKSUMS, sums.length))
    archive.finalize()
  }
  await Promise.all([pipeline(archive, output), fill().catch((error: Error) => archive.destroy(error))])
}

/**
 * Reads the manifest of a backup.
 *
 * @param source names the input in errors
 * @throws BackupError BACKUP_DAMAGED
 */
export async function openArchive(input: Readable, source: string, onProgress: OnProgress): Promise<OpenArchive> {
  const damaged = (reason: string, cause?: unknown) =>
    new BackupError('BACKUP_DAMAGED', `${source} ${reason}`, { source }, { cause })
  const checksums = new Checksums(onProgress)
  const archive = extract()
  let inputError: unknown
  input.once('error', (error) => {
    if (!archive.destroyed) inputError = error
  })
  // A failure destroys the archive, and so reaches its reader.
  pipeline(input, archive).catch(() => {})
  async function* checked<T>(items: AsyncIterable<T>): AsyncGenerator<T, undefined> {
    try {
      yield* items
    } catch (error) {
      if (error === inputError) throw error
      throw damaged('is truncated or damaged, or is not an uncompressed Heddle backup', error)
    }
  }
  const entries = checked(archive)

  const { value: first } = await entries.next()
  if (first?.header.name !== MANIFEST || first.header.size! > MAX_MANIFEST_BYTES) throw damaged('is not a Heddle backup')
  const info = parseManifest(await buffer(checksums.of(MANIFEST, checked(first))), damaged)

  async function* files(): AsyncIterable<BackupFile> {
    for await (const entry of entries) {
      const { name, type, size = 0 } = entry.header
      if (name === CHECKSUMS) {
        if (size !== Buffer.byteLength(checksums.text)) throw damaged('does not have the files that its checksums list')
        const listed = new Set((await buffer(checked(entry))).toString().split('\n'))
        const differing = checksums.text.split('\n').find((line) => !listed.has(line))
        if (differing !== undefined) throw damaged(`is damaged: ${differing.slice(66)} does not match its checksum`)
        if ((await entries.next()).done !== true) throw damaged('has files that its checksums do not list')
        return
      }
      const path = name.slice(PREFIX.length)
      if (type !== 'file' || !name.startsWith(PREFIX) || !isBackupPath(path))
        throw damaged(`has an entry that no backup contains: ${type} ${JSON.stringify(name)}`)
      yield { path, size, content: checksums.of(name, checked(entry)) }
    }
    throw damaged('is truncated')
  }
  return { info, files: files() }
}

function parseManifest(bytes: Buffer, damaged: (reason: string) => Error): BackupInfo {
  let manifest: BackupInfo & { readonly format: unknown; readonly version: unknown }
  try {
    manifest = { ...JSON.parse(bytes.toString()) }
  } catch {
    throw damaged('has a damaged manifest')
  }
  const { format, version, ...info } = manifest
  if (format !== FORMAT) throw damaged('is not a Heddle backup')
  if (version !== VERSION) throw damaged(`has format version ${version}, but this release reads ${VERSION}`)
  const { network, node, role, mspId, createdAt, channels } = info
  const isValid =
    [network, node, role, mspId, createdAt].every((value) => typeof value === 'string') &&
    Array.isArray(channels) &&
    // A channel's name becomes part of paths.
    channels.every(
      (channel) => typeof channel?.name === 'string' && isBackupPath(`joined/${channel.name}.block`) && /^\w/.test(channel.name),
    )
  if (!isValid) throw damaged('has a damaged manifest')
  return info
}
