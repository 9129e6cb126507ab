import type { BlockWriteSet } from '@heddle/api/internal/ports/private-data'
import { coreToken } from '@heddle/api/internal/ports/tokens'

/** A private write set of which a block has the hash. */
export interface WantedWriteSet {
  readonly txNumber: number
  readonly txId: string
  readonly namespace: string
  readonly collection: string
  /** The SHA-256 of the complete set. */
  readonly hash: Uint8Array
  /** Whether the transaction is valid. */
  readonly isValid: boolean
  /** The transaction's endorsements. All its write sets share one list, which may be very long. */
  readonly endorsements: readonly { readonly endorser: Uint8Array }[]
}

/** Brings private write sets from their endorsement to the commit on the member peers. A peer has one for each channel. */
export interface PrivateDataExchange {
  /**
   * Called between the validation and the commit of a block, with the sets of all collections, whether or not the peer
   * is a member. The ledger verifies what is returned and records the rest as missing.
   *
   * @param signal aborts when the peer stops
   */
  collect(blockNumber: number, wanted: readonly WantedWriteSet[], signal: AbortSignal): Promise<readonly BlockWriteSet[]>
}

export const PrivateDataExchangeToken = coreToken<PrivateDataExchange>('PrivateDataExchange')
