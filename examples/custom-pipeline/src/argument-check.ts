import { type Endorser, parseProposal } from '@heddle/core'
import { EndorserError } from '@heddle/sdk'

/**
 * Returns a wrapper that rejects proposals whose arguments match a pattern, before any chaincode runs.
 *
 * Endorsement is the right place for a rule of one organization. A rule in validation would have to be identical on every peer of the
 * channel, or their ledgers would diverge.
 */
export function rejectArguments(pattern: RegExp, reason: string) {
  return (endorser: Endorser): Partial<Endorser> => ({
    async processProposal(proposal, options) {
      const parsed = proposal instanceof Uint8Array ? parseProposal(proposal) : proposal
      // The arguments of system chaincodes, such as `_lifecycle`, are binary.
      const isForbidden =
        !parsed.chaincode.startsWith('_') && parsed.args.some((arg) => pattern.test(Buffer.from(arg).toString()))
      if (isForbidden) throw new EndorserError('ENDORSER_BAD_PROPOSAL', reason)
      return endorser.processProposal(parsed, options)
    },
  })
}
