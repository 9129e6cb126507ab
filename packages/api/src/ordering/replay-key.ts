import { extractConfigUpdate } from '../channel/config-envelope.ts'
import { EnvelopeView } from '../model/envelope-view.ts'
import { HeaderType } from '../model/messages/common.ts'
import { sha256Hex } from '../model/sha256.ts'
import { ledgerTransactionId } from '../model/transaction-id.ts'
import { OrderError } from './errors.ts'

/**
 * Returns the key under which a channel recognizes an envelope that it has ordered. For a transaction it is the ID in the ledger's
 * index. For a config update it is derived from the client's envelope, so it is the same for the CONFIG envelopes in
 * which different orderers wrap that update.
 *
 * @param envelope an envelope that passed ingress or `verify`
 * @throws OrderError ORDER_MALFORMED_ENVELOPE if the ledger cannot index the transaction ID
 */
export function replayKey(envelope: EnvelopeView): string {
  // This does not recurse, because a forwarded envelope is not verified yet and could nest thousands of others.
  const inner = envelope.type === HeaderType.CONFIG ? new EnvelopeView(extractConfigUpdate(envelope)) : envelope
  // At 64 characters, this cannot be the ID of a transaction: ingress accepts only a hash of that length.
  if (inner.type === HeaderType.CONFIG_UPDATE) return `config:${sha256Hex(inner.payload).slice(7)}`
  const txId = ledgerTransactionId(inner)
  if (txId === undefined) throw new OrderError('ORDER_MALFORMED_ENVELOPE', 'the transaction ID is too long')
  return txId
}
