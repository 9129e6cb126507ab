import { QueryPendingSnapshotsResponse, SignedSnapshotRequest, SnapshotRequest } from '@heddle/api/model'
import { messageOf } from '@heddle/api/utilities'
import { Status } from '@heddle/client/protocol'
import { HeddleError } from '@heddle/sdk'
import type { PeerApi, SnapshotAdministration } from '@heddle/sdk/host'
import { SnapshotError } from '@heddle/sdk/host'
import type { Method, Methods } from '../grpc/method.ts'
import { GrpcStatus } from '../grpc/status.ts'
import { decoding, invalid } from './decoding.ts'
import { MAX_CLOCK_SKEW_MS, SNAPSHOT_CONCURRENCY } from './limits.ts'

/**
 * A request for what Fabric's service lacks, as `heddle snapshot` sends it to `/heddle.Snapshot/Run`. It travels as JSON in a
 * protos.SignedSnapshotRequest. The response is JSON too: `{ result }`, or `{ error: { code, message } }` for a SnapshotError.
 */
export type SnapshotCommand = {
  /** The signer's serialized identity in base64. */
  readonly creator: string
  /** The peer's name and the time of signing, in milliseconds since the Unix epoch, limit replays. */
  readonly peer: string
  readonly time: number
} & SnapshotAction

/** `create` with a block requests a snapshot and does not wait for it. `progress` reports on an action that is in flight. */
export type SnapshotAction =
  | { readonly action: 'create' | 'list' | 'cancel' | 'prune'; readonly channel: string; readonly block?: number | undefined }
  | { readonly action: 'join'; readonly folder: string; readonly hash?: string | undefined }
  | { readonly action: 'progress'; readonly channel?: string | undefined }

const EMPTY = new Uint8Array(0)

/** Returns the protos.Snapshot service of one peer, and Heddle's extension of it. Only the peer's administrators may call them. */
export function snapshotService(peer: PeerApi, now: () => number): Methods {
  const method = (handle: (signed: SignedSnapshotRequest) => Promise<Uint8Array>): Method => ({
    kind: 'unary',
    concurrency: SNAPSHOT_CONCURRENCY,
    async handle(message) {
      try {
        return await handle(decoding('failed to unmarshal snapshot request', () => SignedSnapshotRequest.decode(message)))
      } catch (error) {
        if (!(error instanceof HeddleError)) throw error
        // Go servers report a plain handler error as UNKNOWN.
        throw new GrpcStatus(error.duty === 'retry' ? Status.UNAVAILABLE : Status.UNKNOWN, messageOf(error))
      }
    },
  })
  const authorize = (identity: Uint8Array, { request, signature }: SignedSnapshotRequest) =>
    peer.snapshots({ identity, data: request, signature }, now())
  const open = async (signed: SignedSnapshotRequest) => {
    const request = decoding('failed to unmarshal snapshot request', () => SnapshotRequest.decode(signed.request))
    if (request.signatureHeader === undefined) throw invalid('missing signature header')
    const administration = await authorize(request.signatureHeader.creator, signed)
    if (request.channelId === '') throw invalid('missing channel ID')
    return { snapshots: administration.of(request.channelId), block: Number(request.blockNumber) }
  }
  return {
    '/protos.Snapshot/Generate': method(async (signed) => {
      const { snapshots, block } = await open(signed)
      await snapshots.request(block === 0 ? undefined : block)
      return EMPTY
    }),
    '/protos.Snapshot/Cancel': method(async (signed) => {
      const { snapshots, block } = await open(signed)
      await snapshots.cancel(block)
      return EMPTY
    }),
    '/protos.Snapshot/QueryPendings': method(async (signed) =>
      QueryPendingSnapshotsResponse.encode({ blockNumbers: [...(await open(signed)).snapshots.pending] }),
    ),
    '/heddle.Snapshot/Run': method(async (signed) => {
      const command = commandOf(signed.request)
      const administration = await authorize(Buffer.from(command.creator, 'base64'), signed)
      if (command.peer !== peer.name) throw invalid(`the request is for ${command.peer}, not for ${peer.name}`)
      if (!(Math.abs(command.time - now()) <= MAX_CLOCK_SKEW_MS))
        throw invalid("the request's time is too far from the peer's clock")
      const response = await run(administration, command).then(
        (result) => ({ result }),
        (error: unknown) =>
          error instanceof SnapshotError ? { error: { code: error.code, message: messageOf(error) } } : Promise.reject(error),
      )
      return Buffer.from(JSON.stringify(response))
    }),
  }
}

function commandOf(request: Uint8Array): SnapshotCommand {
  try {
    const command: SnapshotCommand = JSON.parse(Buffer.from(request).toString())
    if (typeof command.creator === 'string') return command
  } catch {
    // Reported below.
  }
  throw invalid('the request is not a snapshot command')
}

async function run({ of, joinBySnapshot, joining }: SnapshotAdministration, command: SnapshotAction): Promise<unknown> {
  switch (command.action) {
    case 'create':
      if (command.block === undefined) return of(command.channel).create()
      return { channel: command.channel, requested: await of(command.channel).request(command.block) }
    case 'list': {
      const snapshots = of(command.channel)
      return { channel: command.channel, first: snapshots.first, snapshots: await snapshots.list(), pending: snapshots.pending }
    }
    case 'cancel':
      return of(command.channel).cancel(Number(command.block))
    case 'prune':
      return { channel: command.channel, first: await of(command.channel).prune(command.block) }
    case 'join':
      return joinBySnapshot(String(command.folder), { hash: command.hash?.toString() })
    case 'progress':
      return command.channel === undefined ? joining()?.progress : of(command.channel).progress
    default:
      throw invalid('unknown snapshot action')
  }
}
