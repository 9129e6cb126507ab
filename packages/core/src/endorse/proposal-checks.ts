import type { Identity } from '@heddle/api'
import type { Membership } from '@heddle/api/identity'
import { PROPOSAL_TIME_WINDOW_MS } from '@heddle/api/internal/endorsement/limits'
import type { Clock } from '@heddle/api/utilities'
import { enabledFormat, type FormatProvider, transactionVerifier } from '../channel/policy/transaction-signatures.ts'
import { refuseCreator, validMember } from './access-control.ts'
import type { EndorserChannel, EndorserChannelConfig } from './endorser-channel.ts'
import { EndorserError } from './errors.ts'
import type { EndorserOptions } from './options.ts'
import { checkCreator, checkTimestamp, type ParsedProposal } from './proposal.ts'

/** Finds out who has made a proposal, and for which channel. Its errors are EndorserErrors. */
export class ProposalChecks {
  constructor(
    private readonly identityProvider: FormatProvider,
    private readonly clock: Clock,
    private readonly options: EndorserOptions,
  ) {}

  /** Returns the creator of a proposal, if it is a valid member who has signed the proposal recently. */
  async authenticate(proposal: ParsedProposal, channel: EndorserChannel | undefined): Promise<Identity> {
    const pending = this.membershipFor(channel).preverify?.(proposal.creator, 'request')
    if (pending !== undefined) await pending.catch(refuseCreator)
    const creator = this.identify(proposal.creator, this.membershipFor(channel))
    const verdicts = await transactionVerifier(this.identityProvider, channel?.config).verifyAll([
      { key: creator.publicKey, data: proposal.proposalBytes, signature: proposal.signature },
    ])
    if (verdicts[0] !== true) throw badSignature(creator, this.identityProvider, channel?.config)
    checkCreator(proposal, creator)
    checkTimestamp(proposal, this.clock.now(), this.options.timeWindow ?? PROPOSAL_TIME_WINDOW_MS)
    return creator
  }

  /** Returns undefined for a proposal that names no channel. */
  channelOf(proposal: ParsedProposal): EndorserChannel | undefined {
    if (proposal.channelId === '') return undefined
    const channel = this.options.channel(proposal.channelId)
    if (channel !== undefined) return channel
    const data = { channel: proposal.channelId.slice(0, 250) }
    throw new EndorserError('ENDORSER_UNKNOWN_CHANNEL', `channel '${proposal.channelId.slice(0, 250)}' not found`, data)
  }

  private membershipFor(channel: EndorserChannel | undefined): Membership {
    const membership = channel === undefined ? this.options.localMembership?.() : channel.config.membership
    if (membership !== undefined) return membership
    throw new EndorserError('ENDORSER_UNKNOWN_CHANNEL', 'the proposal names no channel', { channel: '' })
  }

  identify(creator: Uint8Array, membership: Membership): Identity {
    try {
      return validMember(creator, membership, this.clock.now())
    } catch (cause) {
      return refuseCreator(cause)
    }
  }
}

function badSignature({ mspId }: Identity, provider: FormatProvider, config: EndorserChannelConfig | undefined): EndorserError {
  const missing = enabledFormat(provider, config) === undefined ? provider.signatureFormat?.().capability : undefined
  const hint = missing === undefined ? '' : `; a client with a signatureFormat needs a channel with the capability ${missing}`
  const message = `the proposal has an invalid signature for its creator (${mspId})${hint}`
  return new EndorserError('ENDORSER_BAD_SIGNATURE', message, { mspId })
}
