import { type ChannelHost, findConsenter, type Recovery } from '@heddle/core/plugin'

/**
 * How far beyond a correct witness's last block this consenter may have voted. A consenter has at most two heights open. So its votes
 * end two heights after its last block, and whichever consenter sealed that block had stored the one two heights before.
 */
const MAX_VOTE_LEAD = 4

/**
 * Fetches the chain after a restore, and returns the first height at which the consenter cannot have voted before. Voting twice at one
 * height would make it one of the f faulty consenters.
 *
 * A quorum sealed its last block, and at least q − 1 − f of the others in that quorum are correct. To hear from one of these witnesses,
 * it needs responses from all other consenters but q − 2 − f. A liar cannot raise the result, because only verified blocks count.
 */
export async function firstSafeHeight(host: ChannelHost, recovery: Recovery, signal: AbortSignal): Promise<number> {
  // With more than f consenters restored, none of them would ever vote. The operator has accepted the longest chain instead.
  if (recovery.lost !== undefined) {
    await recovery.pullLongest(signal)
    return 0
  }
  await recovery.pullLongest(signal, (unconfirmed) => {
    const { consenters, quorum } = host.config
    const self = findConsenter(host.config, host.identity)
    const silent = consenters.filter((each) => {
      const node = host.nodeOf(each)
      return each !== self && (node === undefined || unconfirmed.includes(node))
    })
    return silent.length <= quorum - 2 - Math.floor((consenters.length - 1) / 3)
  })
  return host.tip.number + MAX_VOTE_LEAD + 1
}
