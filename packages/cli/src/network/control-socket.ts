// Some commands ask the process that runs the network to do their work: `heddle channel migrate` asks `heddle up`, because a migration adds
// orderers to that process, and `heddle ca` asks it or `heddle dev`. The socket is in a private temporary folder, because the path of a socket is
// limited to about 100 bytes, and the data folder names it. Only the user who runs the network, and so has all of its keys, can connect.
// Each connection carries one request, as lines of JSON.

import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { mkdtemp, readFile, rm, stat } from 'node:fs/promises'
import { connect, createServer, type Socket } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import process from 'node:process'
import { createInterface } from 'node:readline'
import { DataFolder, decodeError, encodeError, writeFileAtomic } from '@heddle/sdk/host'
import type { MigrateOptions, MigrationResult } from '@heddle/sdk/types'
import { CommandError } from '../errors.ts'

/** Runs the migration of one channel. */
export type Migrate = (channel: string, options: MigrateOptions) => Promise<MigrationResult>

export interface MigrationRequest {
  /** The absolute path of the network file that describes the target. */
  readonly file: string
  readonly channel: string
  readonly options: MigrateOptions
}

type Step = Parameters<NonNullable<MigrateOptions['onProgress']>>[0]
type Reply = { readonly step: Step } | { readonly result: unknown } | { readonly error: Uint8Array }

const IS_WINDOWS = process.platform === 'win32'

/** Returns the migrations of the `heddle up` that runs on a data folder; undefined if there is none. */
export async function runningMigrations(folder: string, file: string): Promise<Migrate | undefined> {
  const call = await connectControl<MigrationRequest>(folder, '`heddle up`')
  if (call === undefined) return undefined
  return (channel, { onProgress, ...options }) => {
    const lost = `during the migration of channel ${channel}; run this command again to finish it`
    return call({ file, channel, options }, { lost, channel, onProgress }) as Promise<MigrationResult>
  }
}

/** Answers the requests of commands for the network in a data folder, until the result is disposed of. */
export async function serveControl<Request>(
  folder: string,
  handle: (request: Request, onProgress: (step: Step) => void) => Promise<unknown>,
): Promise<AsyncDisposable> {
  const sockets = new Set<Socket>()
  const answer = async (socket: Socket): Promise<void> => {
    const reply = (message: Reply): void => void socket.write(encode(message))
    // The work goes on if the command is interrupted, since stopping a migration could leave the channel in maintenance mode.
    for await (const request of messagesOf<Request>(socket)) {
      await handle(request, (step) => reply({ step })).then(
        // JSON would drop `undefined`.
        (result = null) => reply({ result }),
        (error: unknown) => reply({ error: encodeError(error) }),
      )
      socket.end()
      return
    }
  }
  const server = createServer((socket) => {
    sockets.add(socket.on('error', () => {}).on('close', () => sockets.delete(socket)))
    answer(socket).catch(() => socket.destroy())
  })
  const { control } = new DataFolder(folder)
  const parent = await mkdtemp(join(tmpdir(), 'heddle-'))
  const close = async (): Promise<void> => {
    server.close()
    for (const socket of sockets) socket.destroy()
    await Promise.all([control, parent].map((path) => rm(path, { recursive: true, force: true })))
  }
  try {
    // Confined chaincode runs as the same user and may open sockets, but can list no folder.
    const name = randomBytes(12).toString('base64url')
    const path = IS_WINDOWS ? `\\\\.\\pipe\\heddle-${name}` : join(parent, name)
    await once(server.listen(path), 'listening')
    await writeFileAtomic(control, `${path}\n`, 0o600)
  } catch (error) {
    await close()
    throw error
  }
  return { [Symbol.asyncDispose]: close }
}

interface CallOptions {
  /** Completes the sentence "... stopped", for a request that gets no answer. */
  readonly lost: string
  readonly channel?: string
  readonly onProgress?: MigrateOptions['onProgress']
}

/**
 * Returns a function that sends a request to the process that runs on a data folder; undefined if there is none.
 *
 * @param to names that process in errors
 */
export async function connectControl<Request extends object>(
  folder: string,
  to: string,
): Promise<((request: Request, options: CallOptions) => Promise<unknown>) | undefined> {
  const { control } = new DataFolder(folder)
  const open = async (): Promise<Socket> => {
    const path = (await readFile(control, 'utf8')).trimEnd()
    // After a crash, another user could put a socket at the abandoned path.
    if (!IS_WINDOWS && (await stat(path)).uid !== (await stat(control)).uid) throw new Error(`${path} belongs to another user`)
    const socket = connect(path)
    await once(socket, 'connect')
    return socket.on('error', () => {})
  }
  const probe = await open().catch(() => undefined)
  if (probe === undefined) return undefined
  probe.destroy()
  return async (request, { lost, channel, onProgress }) => {
    const socket = await open().catch((cause: Error) => {
      throw new CommandError('COMMAND_UNREACHABLE', `${to} has stopped: ${cause.message}`, {}, { cause })
    })
    try {
      socket.write(encode(request))
      for await (const reply of messagesOf<Reply>(socket)) {
        if ('result' in reply) return reply.result
        if ('error' in reply) throw decodeError(reply.error, { to, service: 'the command', channel: channel ?? '' })
        await onProgress?.(reply.step)
      }
    } finally {
      socket.destroy()
    }
    throw new CommandError('COMMAND_OUTCOME_UNKNOWN', `${to} stopped ${lost}`, { channel })
  }
}

function encode(message: object): string {
  const replacer = function (this: Record<string, unknown>, key: string, value: unknown): unknown {
    const original = this[key]
    return original instanceof Uint8Array ? { base64: Buffer.from(original).toString('base64') } : value
  }
  return `${JSON.stringify(message, replacer)}\n`
}

/** Ends when the connection does, for whatever reason. */
async function* messagesOf<T>(socket: Socket): AsyncGenerator<T, void, undefined> {
  const reviver = (_: string, value: { readonly base64?: unknown } | null): unknown =>
    typeof value?.base64 === 'string' ? Buffer.from(value.base64, 'base64') : value
  try {
    for await (const line of createInterface({ input: socket })) yield JSON.parse(line, reviver) as T
  } catch {
    // A reset, or a line that the other process did not finish.
  }
}
