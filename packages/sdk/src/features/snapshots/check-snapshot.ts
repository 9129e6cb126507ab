import type { IdentityProvider } from '@heddle/api'
import type { ChannelConfig } from '@heddle/core/internal/channel/config/channel-config'
import { memberOf } from '@heddle/core/internal/channel/policy/signed-data'
import { SnapshotError } from './errors.ts'
import type { SnapshotReader } from './snapshot-reader.ts'

/** What a peer knows of the snapshot that it is about to join by. */
export interface Expected {
  readonly channel: string
  readonly hash: string | undefined
  /** The peer's serialized identity, if the channel belongs to its network. Any channel can be joined otherwise, as by a genesis block. */
  readonly member: Uint8Array | undefined
}

/**
 * Reads a whole snapshot before any of it is stored, and returns the channel config in it.
 *
 * @throws SnapshotError
 */
export async function checkSnapshot(
  snapshot: SnapshotReader,
  { channel, hash, member }: Expected,
  provider: IdentityProvider,
  progress: (records: number) => void,
): Promise<ChannelConfig> {
  const { info, source } = snapshot
  const foreign = (reason: string) => new SnapshotError('SNAPSHOT_FOREIGN', `the snapshot ${source.place} ${reason}`, { ...info })
  if (info.channel !== channel) throw foreign(`belongs to channel ${info.channel}, not to ${channel}`)
  if (hash !== undefined && hash.toLowerCase() !== info.hash) throw foreign(`has the hash ${info.hash}, not ${hash}`)
  const { config } = await snapshot.check(provider, progress)
  if (member !== undefined && memberOf(config.membership, member) === undefined)
    throw foreign(`belongs to another network, or is older than this peer's organization's admission to ${channel}`)
  return config
}
