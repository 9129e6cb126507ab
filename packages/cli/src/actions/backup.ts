import { randomUUID } from 'node:crypto'
import { createReadStream, createWriteStream, existsSync } from 'node:fs'
import { link, open, rename, rm } from 'node:fs/promises'
import { dirname } from 'node:path'
import process from 'node:process'
import type { Writable } from 'node:stream'
import { BackupError, type BackupInfo, captureNode, restoreNode } from '@heddle/sdk/host'
import { openArchive, writeArchive } from '../backup/archive.ts'
import { CommandError } from '../errors.ts'
import { loadNetwork } from '../network/load-network.ts'
import type { Output } from '../output.ts'
import { progressLine } from '../progress.ts'

export interface BackupOptions {
  readonly config: string
  readonly node: string
  readonly output: string
  readonly withKeys?: true
  readonly json?: true
}

export interface RestoreOptions {
  readonly config: string
  readonly node?: string
  readonly check?: true
  readonly json?: true
}

/** The file name that stands for standard input or output. */
const STANDARD_STREAM = '-'

/** `heddle backup`. */
export async function backup({ config, node, output: file, withKeys, json }: BackupOptions, output: Output): Promise<void> {
  const isPiped = file === STANDARD_STREAM
  if (isPiped && (json === true || process.stdout.isTTY))
    throw new CommandError(
      'COMMAND_BAD_ARGUMENT',
      '--output - writes the archive to standard output: redirect it, and omit --json',
    )
  if (!isPiped) refuseExisting(file)
  const capture = await captureNode(await loadNetwork(config), node, { withKeys })
  const { info, unknown } = capture
  const progress = progressLine()
  let bytes = 0
  const write = (to: Writable): Promise<void> =>
    writeArchive(to, capture, (done) => {
      bytes = done
      progress.show(`${formatBytes(done)} of about ${formatBytes(capture.bytes)}`)
    })
  await (isPiped ? write(process.stdout) : writeDurably(file, write)).finally(progress.clear)
  if (json === true) return output.json({ event: 'backed-up', file, bytes, ...info, notIncluded: unknown })
  const lines = [
    `backed up ${describe(info)}`,
    `${isPiped ? 'the archive' : file} has ${formatBytes(bytes)}${info.role === 'peer' ? ", including the peer's private data" : ''}`,
    info.hasKeys
      ? "it contains the node's PRIVATE KEYS: protect it as you protect them"
      : 'it contains no keys; --with-keys adds those in the folder of the node',
    ...(unknown.length > 0 ? [`not included, because Heddle does not know them: ${unknown.join(', ')}`] : []),
  ].join('\n')
  if (isPiped) output.log(lines)
  else output.print(`${lines}\n`)
}

/** `heddle restore`. */
export async function restore(file: string, { config, node, check, json }: RestoreOptions, output: Output): Promise<void> {
  const input = file === STANDARD_STREAM ? process.stdin : createReadStream(file, { highWaterMark: 1 << 20 })
  const progress = progressLine()
  try {
    const source = file === STANDARD_STREAM ? 'the input' : file
    const { info, files } = await openArchive(input, source, (done) => progress.show(`${formatBytes(done)} read`))
    if (node !== undefined && node !== info.node)
      throw new BackupError('BACKUP_FOREIGN', `the backup is of ${info.node}, not of ${node}`, { node: info.node })
    if (check === true) {
      for await (const { content } of files) for await (const _ of content);
      progress.clear()
      if (json === true) return output.json({ event: 'checked', ...info })
      return output.print(
        `${source} is an intact backup of ${describe(info)}\nit contains ${info.hasKeys ? 'PRIVATE KEYS' : 'no keys'}\n`,
      )
    }
    const report = await restoreNode(await loadNetwork(config), info, files)
    progress.clear()
    if (json === true) return output.json({ event: 'restored', ...info, ...report })
    const lines = [
      `restored ${describe(info)}`,
      report.restoredKeys ? "the node's keys were restored too" : 'no keys were written',
      ...(report.hasRemoteState ? [`its state is in a server, so first run \`heddle node rebuild --node ${info.node}\``] : []),
      info.role === 'peer'
        ? 'when the peer starts, it replays these blocks and then fetches the later ones'
        : 'when the orderer starts, it catches up with the other nodes before it orders again; they must be running',
    ]
    output.print(`${lines.join('\n')}\n`)
  } finally {
    progress.clear()
    input.destroy()
  }
}

function refuseExisting(file: string): void {
  if (!existsSync(file)) return
  const message = `${file} exists, and a backup never replaces a file; choose another name`
  throw new BackupError('BACKUP_NOT_POSSIBLE', message, { file })
}

/** Gives the file its name only when it is complete and on stable storage. Only its owner can read it. */
async function writeDurably(file: string, write: (to: Writable) => Promise<void>): Promise<void> {
  // In a shared folder, another user could put a file or a link at a predictable name.
  const partial = `${file}.${randomUUID()}.partial`
  try {
    await write(createWriteStream(partial, { flags: 'wx', mode: 0o600, flush: true }))
    // Unlike a rename, a hard link cannot replace a file that appeared meanwhile. Some file systems have no hard links.
    await link(partial, file).catch(() => {
      refuseExisting(file)
      return rename(partial, file)
    })
  } finally {
    await rm(partial, { force: true })
  }
  if (process.platform === 'win32') return
  await using folder = await open(dirname(file), 'r')
  await folder.sync()
}

function describe({ node, network, createdAt, channels }: BackupInfo): string {
  return `${node} of ${network} as of ${createdAt}${channels.map(({ name, height }) => `\n  ${name}: ${height} blocks`).join('')}`
}

function formatBytes(bytes: number): string {
  return bytes < 1e6 ? `${Math.ceil(bytes / 1e3)} kB` : `${(bytes / 1e6).toFixed(1)} MB`
}
