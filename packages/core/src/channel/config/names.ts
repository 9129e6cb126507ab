import { ChannelError } from '@heddle/api/internal/channel/errors'
import { MAX_CONFIG_NAME_CHARS } from '@heddle/api/internal/model/protocol-limits'

/**
 * Checks that a channel name has at most 249 lowercase letters, digits, dots and dashes, and starts with a letter.
 * @throws ChannelError CHANNEL_BAD_NAME
 */
export function checkChannelName(name: string): void {
  if (isChannelName(name)) return
  throw new ChannelError(
    'CHANNEL_BAD_NAME',
    `'${name.slice(0, 300)}' is not a valid channel name: use at most 249 lowercase letters, digits, '.' and '-', starting with a letter`,
    { name },
  )
}

export function isChannelName(name: string): boolean {
  return name.length <= MAX_CONFIG_NAME_CHARS && /^[a-z][a-z0-9.-]*$/.test(name)
}

/** Whether a group, value or policy may have this name: letters, digits, dots and dashes, at most 249. */
export function isElementName(name: string): boolean {
  return name.length <= MAX_CONFIG_NAME_CHARS && name !== '.' && name !== '..' && /^[a-zA-Z0-9.-]+$/.test(name)
}
