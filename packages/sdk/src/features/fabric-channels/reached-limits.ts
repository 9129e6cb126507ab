// Finds the protocol limits that bear on a verdict. Fabric has none of them, so on a channel that is shared with it such a verdict could
// split the peers. Each function returns the name of a limit, or undefined.

import type { Membership } from '@heddle/api/identity'
import { preverified } from '@heddle/api/internal/channel/preverify'
import { andThen } from '@heddle/api/internal/concurrency/awaitable'
import { isVerdict } from '@heddle/api/internal/model/errors'
import { MAX_ENDORSED_BYTES, MAX_ENDORSEMENTS, MAX_RANGE_MERKLE_DEGREE } from '@heddle/api/internal/model/protocol-limits'
import { finish } from '@heddle/api/internal/model/steps'
import type { EnvelopeView, TxRwSet } from '@heddle/api/ledger'
import type { KVMetadataWrite } from '@heddle/api/model'
import { OrderError } from '@heddle/api/ordering-service'
import type { Awaitable } from '@heddle/api/utilities'
import type { ChannelConfig } from '@heddle/core/internal/channel/config/channel-config'
import { compileSerializedPolicy } from '@heddle/core/internal/channel/policy/signature-policy'
import type { LimitListener, LimitWatch } from '@heddle/core/internal/extension-points/interop-rules'
import { limitBehind, ValidationHalted } from '@heddle/core/internal/validate/errors'
import { exceededRwSetLimit } from '@heddle/core/internal/validate/rwset-limits'
import { checkStructure, type TransactionStructure } from '@heddle/core/internal/validate/transaction-structure'

/** Returns a watch that throws ValidationHalted for any limit. */
export function haltAtLimits(channel: string, block: number): LimitWatch {
  const onLimit: LimitListener = (limit) => {
    if (limit === undefined) return
    const message = `channel ${channel} stopped before block ${block}, which Fabric's peers may judge differently: a transaction exceeds ${limit}`
    throw new ValidationHalted('VALIDATION_DIFFERS_FROM_FABRIC', message, { channel, block, limit })
  }
  return { onLimit, onTransaction: (structure, membership) => onLimit(transactionLimit(structure, membership)) }
}

/** Returns the limit that a transaction reaches whatever the state is. */
function transactionLimit({ view, limit, header, endorsed }: TransactionStructure, membership: Membership): string | undefined {
  if (limit !== undefined || header !== undefined) return limit
  const ofCreator = identityLimit(view.creator, membership)
  if (ofCreator !== undefined || endorsed === undefined || endorsed.results !== undefined) return ofCreator
  const { endorsements, proposalResponsePayload: payload } = endorsed.action
  if (endorsements.length > MAX_ENDORSEMENTS) return 'MAX_ENDORSEMENTS'
  if (endorsements.reduce((sum, { endorser }) => sum + payload.length + endorser.length, 0) > MAX_ENDORSED_BYTES)
    return 'MAX_ENDORSED_BYTES'
  return firstOf(endorsements, ({ endorser }) => identityLimit(endorser, membership))
}

/** Returns the limit that a read-write set reaches, or that the next write to one of its keys would. */
export function rwsetLimit(read: () => TxRwSet, membership: Membership): string | undefined {
  const ofMetadata = ({ entries }: Pick<KVMetadataWrite, 'entries'>) =>
    firstOf(entries, ({ name, value }) =>
      name === 'VALIDATION_PARAMETER'
        ? orThrownLimit(() => compileSerializedPolicy(value, membership).reachedLimit(MAX_ENDORSEMENTS))
        : undefined,
    )
  return orThrownLimit(() =>
    firstOf(read().namespaces, (namespace) => {
      const { kv, collections } = namespace
      if (kv.rangeQueriesInfo.some(({ readsMerkleHashes }) => (readsMerkleHashes?.maxDegree ?? 0) > MAX_RANGE_MERKLE_DEGREE))
        return 'MAX_RANGE_MERKLE_DEGREE'
      return (
        finish(exceededRwSetLimit(namespace)) ??
        firstOf(kv.metadataWrites, ofMetadata) ??
        firstOf(collections, ({ hashed }) => firstOf(hashed.metadataWrites, ofMetadata))
      )
    }),
  )
}

/** Returns the error with which a gateway or orderer keeps such a transaction out of a shared channel. */
export function limitRefusal(view: EnvelopeView, config: ChannelConfig): Awaitable<OrderError | undefined> {
  const structure = checkStructure(view)
  const { endorsed } = structure
  const endorsers = endorsed?.action.endorsements.slice(0, MAX_ENDORSEMENTS).map(({ endorser }) => endorser) ?? []
  return andThen(preverified(config.membership, endorsers), (membership) => {
    const limit = transactionLimit(structure, membership) ?? (endorsed && rwsetLimit(() => endorsed.rwset, membership))
    return limit === undefined ? undefined : new OrderError('ORDER_EXCEEDS_PROTOCOL_LIMIT', limitMessage(limit), { limit })
  })
}

export function limitMessage(limit: string): string {
  return `the transaction exceeds ${limit}, so Heddle's peers and Fabric's could disagree about it`
}

function identityLimit(serialized: Uint8Array, membership: Membership): string | undefined {
  return orThrownLimit(() => void membership.identity(serialized))
}

function orThrownLimit(check: () => string | undefined): string | undefined {
  try {
    return check()
  } catch (error) {
    if (isVerdict(error)) return limitBehind(error)
    throw error
  }
}

function firstOf<T>(items: Iterable<T>, limitOf: (item: T) => string | undefined): string | undefined {
  for (const item of items) {
    const limit = limitOf(item)
    if (limit !== undefined) return limit
  }
  return undefined
}
