import type { Identity } from '@heddle/api'
import { callerOf } from '@heddle/api/internal/channel/preverify'
import { handled } from '@heddle/api/internal/concurrency/handled'
import { isTransient, isVerdict } from '@heddle/api/internal/model/errors'
import { MAX_ENDORSEMENTS } from '@heddle/api/internal/model/protocol-limits'
import type { EnvelopeView } from '@heddle/api/ledger'
import { EndorserTransactionView } from '@heddle/api/ledger'
import { decoded, HeaderType } from '@heddle/api/model'
import { OrderError } from '@heddle/api/ordering-service'
import { messageOf } from '@heddle/api/utilities'
import type { ChannelConfig } from '../channel/config/channel-config.ts'

/**
 * Returns the identity of a caller, which must be a channel member with an unexpired certificate.
 *
 * @param role how error messages refer to the caller
 * @param now minus infinity for a verdict that orderers must agree on, which depends neither on the time nor on the cost of the check
 * @throws OrderError ORDER_FORBIDDEN, ORDER_IDENTITY_EXPIRED
 */
export function memberOf(config: ChannelConfig, serialized: Uint8Array, role: 'sender' | 'reader', now: number): Identity {
  let identity: Identity
  try {
    identity = Number.isFinite(now) ? callerOf(config.membership, serialized) : config.membership.identity(serialized)
  } catch (cause) {
    throw refusalOf(role, cause)
  }
  const { mspId, expiresAt } = identity
  if (expiresAt > now) return identity
  throw new OrderError('ORDER_IDENTITY_EXPIRED', `the certificate of the ${role} (${mspId}) has expired`, { mspId, expiresAt })
}

/** Does the slow part of {@link memberOf} off the event loop, if there is one. It never throws, and its result need not be awaited. */
export function preverifyCaller(
  config: ChannelConfig,
  serialized: Uint8Array,
  role: 'sender' | 'reader',
): Promise<void> | undefined {
  try {
    const pending = config.membership.preverify?.(serialized, 'request')?.catch((cause: unknown) => {
      throw isTransient(cause) ? new OrderError('ORDERER_OVERLOADED', messageOf(cause), {}, { cause }) : refusalOf(role, cause)
    })
    return pending && handled(pending)
  } catch (error) {
    return handled(Promise.reject(error))
  }
}

/**
 * Returns the error for an envelope that holds a proposal instead of a transaction, or whose creator or endorsers would be expensive for
 * peers to check. It verifies nothing.
 */
export function refusalOfContents({ membership }: ChannelConfig, { creator, type, data }: EnvelopeView): Error | undefined {
  if (type !== HeaderType.ENDORSER_TRANSACTION) return undefined
  // The envelope's own view would retain what it decodes for as long as the envelope is in flight.
  const action = decoded(() => new EndorserTransactionView(data).actions[0])
  // A signed proposal has the layout of an envelope, so any endorser could have it ordered. That would use up the client's share and its
  // transaction ID, and publish the transient data. The proposal's input reads as an action that has only a header.
  if (action !== undefined && action.header.length > 0 && action.payload.length === 0)
    return new OrderError('ORDER_UNSUPPORTED_TYPE', 'the envelope is a signed proposal; submit the endorsed transaction')
  if (membership.screen === undefined) return undefined
  try {
    membership.screen(creator, 'ledger')
    const endorsements = decoded(() => action?.endorsements) ?? []
    for (const { endorser } of endorsements.slice(0, MAX_ENDORSEMENTS)) membership.screen(endorser, 'ledger')
    return undefined
  } catch (cause) {
    if (!isVerdict(cause)) return cause as Error
    const message = `a signer of the transaction is refused: ${messageOf(cause)}`
    return new OrderError('ORDER_FORBIDDEN', message, { reason: cause.code, ...cause.data }, { cause })
  }
}

function refusalOf(role: string, cause: unknown): unknown {
  if (!isVerdict(cause)) return cause
  const message = `the ${role} is not a member of the channel: ${messageOf(cause)}`
  return new OrderError('ORDER_FORBIDDEN', message, { reason: cause.code }, { cause })
}
