import type { EndorserEndpoint } from './directory.ts'
import { FAR_BEHIND_BLOCKS } from './limits.ts'

export function isFarBehind(height: number, other: number): boolean {
  return height < other - FAR_BEHIND_BLOCKS
}

/**
 * Returns a function that tells whether one of these peers is far behind. Remote peers could report any height, and would get the calls of
 * a peer that they outbid. So they never count against a peer of this process, and against a remote one only if two agree.
 */
export function farBehindAmong(endpoints: readonly EndorserEndpoint[]): (endpoint: EndorserEndpoint) => boolean {
  let local = 0
  let first = 0
  let second = 0
  for (const { height = 0, isHeightLive } of endpoints) {
    if (isHeightLive) local = Math.max(local, height)
    if (height > first) {
      second = first
      first = height
    } else second = Math.max(second, height)
  }
  return (endpoint) =>
    endpoint.isFarBehind === true ||
    (endpoint.height !== undefined && isFarBehind(endpoint.height, endpoint.isHeightLive ? local : Math.max(local, second)))
}
