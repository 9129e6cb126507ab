import type { Membership } from '@heddle/api/identity'
import { coreToken } from '@heddle/api/internal/ports/tokens'
import type { EnvelopeView } from '@heddle/api/ledger'
import type { OrderError } from '@heddle/api/ordering-service'
import type { Awaitable } from '@heddle/api/utilities'
import type { ChannelConfig } from '../channel/config/channel-config.ts'
import type { TransactionStructure } from '../validate/transaction-structure.ts'

/**
 * Extension point: the rules for a channel that also has nodes of another implementation, whose verdicts could differ at one of Heddle's
 * protocol limits. The rules may refuse a transaction before it is ordered, or halt a peer. They never change a verdict.
 */
export interface InteropRules {
  /** Whether the channel has such nodes. A peer then assumes less about the others, for example that their MSPs have roles. */
  readonly hasForeignNodes: boolean
  /** Why this peer endorses and submits nothing, if it only follows the channel. */
  readonly readOnlyReason: string | undefined
  /** Returns why an endorser must not sign a serialized read-write set. */
  endorsementRefusal(rwset: Uint8Array, config: ChannelConfig): string | undefined
  /** Returns why an orderer must not take a transaction from a client. Orderers need not agree on this. */
  ingressRefusal(envelope: EnvelopeView, config: ChannelConfig): Awaitable<OrderError | undefined>
  /** Returns the watch for the validation of a block, if it needs one. */
  watch(block: number): LimitWatch | undefined
}

/** Takes the name of a protocol limit that bears on a verdict, or undefined if there is none. */
export type LimitListener = (limit: string | undefined) => void

/** Sees the limits that the validation of a block reaches. Its functions halt the channel by throwing ValidationHalted. */
export interface LimitWatch {
  readonly onLimit: LimitListener
  /** Called with each transaction, for the limits that do not depend on the state. */
  onTransaction(structure: TransactionStructure, membership: Membership): void
}

export const InteropRulesToken = coreToken<InteropRules>('InteropRules')

export const NO_INTEROP_RULES: InteropRules = {
  hasForeignNodes: false,
  readOnlyReason: undefined,
  endorsementRefusal: () => undefined,
  ingressRefusal: () => undefined,
  watch: () => undefined,
}
