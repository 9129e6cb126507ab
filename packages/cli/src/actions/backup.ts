import process from 'node:process'
import { type BackupInfo, backUpNode, checkBackup, restoreNode } from '@heddle/sdk/admin'
import { CommandError } from '../errors.ts'
import { loadNetwork } from '../network/load-network.ts'
import type { Output } from '../output.ts'
import { progressLine } from '../progress.ts'
import { ignoreOutput } from '../write-output.ts'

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
  const progress = progressLine()
  const onProgress = (done: number, total: number) => progress.show(`${formatBytes(done)} of about ${formatBytes(total)}`)
  const info = await backUpNode(await loadNetwork(config), node, isPiped ? process.stdout : file, {
    withKeys,
    onProgress,
  }).finally(progress.clear)
  if (!isPiped) await ignoreOutput(file)
  if (json === true) return output.json({ event: 'backed-up', file, ...info })
  const { bytes, notIncluded: unknown } = info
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
  const [input, source] = file === STANDARD_STREAM ? [process.stdin, 'the input'] : [file, file]
  const progress = progressLine()
  const options = { node, onProgress: (done: number) => progress.show(`${formatBytes(done)} read`) }
  if (check === true) {
    const info = await checkBackup(input, options).finally(progress.clear)
    if (json === true) return output.json({ event: 'checked', ...info })
    return output.print(
      `${source} is an intact backup of ${describe(info)}\nit contains ${info.hasKeys ? 'PRIVATE KEYS' : 'no keys'}\n`,
    )
  }
  const info = await restoreNode(await loadNetwork(config), input, options).finally(progress.clear)
  if (json === true) return output.json({ event: 'restored', ...info })
  const lines = [
    `restored ${describe(info)}`,
    info.restoredKeys ? "the node's keys were restored too" : 'no keys were written',
    ...(info.hasRemoteState ? [`its state is in a server, so first run \`heddle node rebuild --node ${info.node}\``] : []),
    info.role === 'peer'
      ? 'when the peer starts, it replays these blocks and then fetches the later ones'
      : 'when the orderer starts, it catches up with the other nodes before it orders again; they must be running',
  ]
  output.print(`${lines.join('\n')}\n`)
}

function describe({ node, network, createdAt, channels }: BackupInfo): string {
  return `${node} of ${network} as of ${createdAt}${channels.map(({ name, height }) => `\n  ${name}: ${height} blocks`).join('')}`
}

function formatBytes(bytes: number): string {
  return bytes < 1e6 ? `${Math.ceil(bytes / 1e3)} kB` : `${(bytes / 1e6).toFixed(1)} MB`
}
