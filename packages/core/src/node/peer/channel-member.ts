import type { ChannelMember } from '@heddle/api/dissemination'
import { callerOf } from '@heddle/api/internal/channel/preverify'
import { isVerdict } from '@heddle/api/internal/model/errors'
import { messageOf } from '@heddle/api/utilities'
import type { ChannelConfig } from '../../channel/config/channel-config.ts'
import { checkAccess } from '../../endorse/access-control.ts'
import { NodeError } from '../errors.ts'

/** The ACL resource that is required to receive a channel's blocks. */
const RESOURCE = 'event/Block'

/**
 * Checks that an identity belongs to an application organization of the channel and may read its blocks.
 *
 * @param now milliseconds since the epoch, for checking expiry
 * @throws NodeError NODE_NOT_A_MEMBER
 */
export function channelMember(serialized: Uint8Array, config: ChannelConfig, now: number): ChannelMember {
  try {
    const identity = callerOf(config.membership, serialized)
    const { mspId, id, expiresAt } = identity
    if (expiresAt <= now) throw notMember(config, 'its certificate has expired', { mspId })
    if (!config.organizations.application.some((organization) => organization.mspId === mspId))
      throw notMember(config, `${mspId} is not one of its application organizations`, { mspId })
    checkAccess(RESOURCE, config, identity)
    return { mspId, id, expiresAt }
  } catch (cause) {
    if (!isVerdict(cause) || cause instanceof NodeError) throw cause
    throw notMember(config, messageOf(cause), { reason: cause.code }, cause)
  }
}

function notMember({ channel }: ChannelConfig, reason: string, data: object, cause?: Error): NodeError {
  return new NodeError('NODE_NOT_A_MEMBER', `not a member of channel ${channel}: ${reason}`, { channel, ...data }, { cause })
}
