import type { HeddleError } from '@heddle/api'
import type { EnvelopeView } from '@heddle/api/ledger'
import type { Ordered, OrderingConfig } from '@heddle/api/ordering-service'

/** An orderer that accepts envelopes for a channel. */
export interface BroadcastEndpoint {
  readonly node: string
  readonly mspId: string
  readonly alive: boolean
  /** Whether the orderer recently missed a heartbeat. Other orderers are then preferred. */
  readonly isUnresponsive?: boolean
  /**
   * Submits an envelope. The `duty` of an error indicates whether to try again (`retry`, `ask-status`) or not
   * (`fix-input`).
   *
   * @param onUnresponsive called when the orderer misses a heartbeat; it may still respond
   * @param height the submitting peer's number of blocks. An orderer that may have lost some of them declines the envelope.
   */
  broadcast(envelope: EnvelopeView, signal?: AbortSignal, onUnresponsive?: () => void, height?: number): Promise<Ordered>
}

/** The orderers whose answers count on a BFT channel. Followers and retired orderers are not covered by its fault bound. */
export interface ConsenterNodes {
  /** Node names, at most one for each consenter. A consenter that is not in the directory is missing. */
  readonly names: ReadonlySet<string>
  /** How many consenters may lie. */
  readonly faults: number
  readonly quorum: number
}

/** Returns whether a refusal comes from an orderer whose channel config is older than `configSequence`. */
export function isOutdated({ data }: HeddleError, configSequence: number): boolean {
  return typeof data.configSequence === 'number' && data.configSequence < configSequence
}

/** The answer of one of Fabric's orderers, which has queued the envelope and may still lose it. No envelope is ever in block 0. */
export const QUEUED: Ordered = Object.freeze({ blockNumber: 0 })

/** Returns the consenters of a channel config, or undefined if the channel does not use BFT ordering. */
export type ConsenterLookup = (channel: string, ordering: OrderingConfig) => ConsenterNodes | undefined
