import { resolve } from 'node:path'
import process from 'node:process'
import { setTimeout as sleep } from 'node:timers/promises'
import { SignedSnapshotRequest } from '@heddle/api/model'
import type { SnapshotAction, SnapshotCommand } from '@heddle/fabric'
import { exportSnapshot, SnapshotError } from '@heddle/sdk/admin'
import type { SnapshotInfo, SnapshotProgress } from '@heddle/sdk/types'
import { CommandError } from '../errors.ts'
import type { ClientOptions, NetworkClient } from '../network/client.ts'
import { identityOption } from '../network/identity.ts'
import { exitOnSignal, type Output, table } from '../output.ts'
import { progressLine } from '../progress.ts'
import { ignoreOutput } from '../write-output.ts'

export interface SnapshotOptions extends ClientOptions {
  readonly block?: string
  readonly hash?: string
  readonly json?: true
}

export interface SnapshotExportOptions {
  readonly output: string
  readonly block?: string
  readonly fromSnapshot?: string
  readonly identity?: string
  readonly json?: true
}

type Stored = SnapshotInfo & { readonly path?: string }

/** The work grows with the ledger, and the peer continues it if the command gives up. */
const ACTION_TIMEOUT_MS = 24 * 3_600_000
const PROGRESS_INTERVAL_MS = 500

export async function create(options: SnapshotOptions, output: Output): Promise<void> {
  const result = await onChannel<Stored | { readonly requested: number }>('create', options)
  const text = 'requested' in result ? `requested a snapshot of block ${result.requested}\n` : description(result)
  print(result, text, options, output)
}

export async function list(options: SnapshotOptions, output: Output): Promise<void> {
  const result = await onChannel<{ first: number; snapshots: Stored[]; pending: number[] }>('list', options)
  const rows = [
    ...result.snapshots.map(({ block, hash, path = '' }) => [`${block}`, hash, path]),
    ...result.pending.map((block) => [`${block}`, '(pending)', '']),
  ]
  const listing = rows.length === 0 ? 'no snapshots\n' : table([['BLOCK', 'HASH', 'FOLDER'], ...rows])
  print(result, `${listing}the chain starts at block ${result.first}\n`, options, output)
}

export async function cancel(options: SnapshotOptions, output: Output): Promise<void> {
  await onChannel('cancel', options)
  print({ canceled: blockOf(options) }, `canceled the request for block ${options.block}\n`, options, output)
}

export async function prune(options: SnapshotOptions, output: Output): Promise<void> {
  const result = await onChannel<{ first: number }>('prune', options)
  print(result, `the chain starts at block ${result.first}\n`, options, output)
}

export async function join(folder: string, options: SnapshotOptions, output: Output): Promise<void> {
  using client = await connect(options)
  const result = await withProgress<SnapshotInfo>(client, { action: 'join', folder: resolve(folder), hash: options.hash })
  print(result, `${client.peer} joined ${result.channel} after block ${result.block}\n`, options, output)
}

export async function exportLedger(ledger: string, options: SnapshotExportOptions, output: Output): Promise<void> {
  using _ = exitOnSignal()
  const progress = progressLine()
  const info = await exportSnapshot(ledger, {
    ...(await identityOption(options.identity)),
    output: options.output,
    block: blockOf(options),
    snapshot: options.fromSnapshot,
    progress: ({ blocks, transactions, share }) =>
      progress.show(`verifying: ${blocks} blocks, ${transactions} transactions`, share),
  }).finally(() => progress.clear())
  await ignoreOutput(options.output)
  const result = { ...info, path: resolve(options.output) }
  print(result, description(result), options, output)
}

/** A peer may have joined channels that the configuration does not list, so the channel is not checked against it. */
async function connect({ channel: _, ...options }: SnapshotOptions): Promise<NetworkClient> {
  const { connectAsAdministrator } = await import('../network/client.ts')
  return connectAsAdministrator(options)
}

async function onChannel<T>(action: 'create' | 'list' | 'cancel' | 'prune', options: SnapshotOptions): Promise<T> {
  const block = blockOf(options)
  using client = await connect(options)
  return await withProgress(client, { action, channel: options.channel ?? client.channel, block })
}

async function withProgress<T>(client: NetworkClient, action: SnapshotAction): Promise<T> {
  const line = progressLine()
  const done = new AbortController()
  const poll = async (): Promise<void> => {
    const channel = 'channel' in action ? action.channel : undefined
    while (process.stderr.isTTY === true) {
      await sleep(PROGRESS_INTERVAL_MS, undefined, { signal: done.signal })
      const progress = await run<SnapshotProgress | undefined>(client, { action: 'progress', channel })
      if (progress !== undefined)
        line.show(progress.records === 0 ? progress.stage : `${progress.stage}: ${progress.records} records`)
    }
  }
  const polling = poll().catch(() => {})
  try {
    return await run<T>(client, action)
  } finally {
    done.abort()
    await polling
    line.clear()
  }
}

/** @throws SnapshotError, CommandError */
async function run<T>(client: NetworkClient, action: SnapshotAction): Promise<T> {
  const creator = Buffer.from(client.creator).toString('base64')
  const request = Buffer.from(
    JSON.stringify({ ...action, creator, peer: client.peer, time: Date.now() } satisfies SnapshotCommand),
  )
  const signed = SignedSnapshotRequest.encode({ request, signature: await client.sign(request) })
  const reply = await client.call('/heddle.Snapshot/Run', signed, ACTION_TIMEOUT_MS)
  const { result, error } = JSON.parse(Buffer.from(reply).toString())
  if (error !== undefined) throw new SnapshotError(error.code, error.message)
  return result
}

function blockOf({ block }: { readonly block?: string }): number | undefined {
  if (block === undefined) return undefined
  if (/^\d{1,15}$/.test(block)) return Number(block)
  throw new CommandError('COMMAND_BAD_ARGUMENT', `--block ${block}: expected a block number`, { block })
}

function description({ channel, block, hash, commitHash, path = '' }: Stored): string {
  return table([
    ['channel', channel],
    ['block', `${block}`],
    ['hash', hash],
    ['commit hash', commitHash || '(none)'],
    ['folder', path],
  ])
}

function print(result: object, text: string, { json }: { readonly json?: true }, output: Output): void {
  if (json === true) output.json(result)
  else output.print(text)
}
