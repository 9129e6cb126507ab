import { coreToken } from '@heddle/api/internal/ports/tokens'
import type { ChannelConfig } from '@heddle/core/internal/channel/config/channel-config'
import type { ChannelRecord } from '../directory/channel-record.ts'
import type { RecoveryOptions } from '../features/recovery/recovery-record.ts'
import type { UnlistedPeers } from '../features/recovery/unlisted-peers.ts'
import type { NodeDeps } from './node-deps.ts'

/** A channel as the orderer that serves it sees it. */
interface ServedChannel {
  readonly record: ChannelRecord
  /** Returns the orderer's current SerializedIdentity. */
  identity(): Uint8Array
  onConfig(config: ChannelConfig): void
  /** Starts to use the TLS key by which a config names this orderer, if it does. */
  adoptClusterKey(config: ChannelConfig): Promise<void>
  readonly unlisted: UnlistedPeers
  readonly importProblem: NonNullable<RecoveryOptions['importProblem']>
}

export const ServedChannelToken = coreToken<ServedChannel>('ServedChannel')

/** Returns the SerializedIdentity of a node whose certificate this process has. */
export function storedIdentity({ organizations }: NodeDeps, node: string): Uint8Array | undefined {
  for (const organization of organizations.values()) {
    const member = organization.find(node)
    if (member !== undefined) return member.identity
  }
  return undefined
}
