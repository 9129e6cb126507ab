// What an orderer keeps about recovery between its starts, and how a channel gets at it.

import type { Recovery } from '@heddle/api/ordering-service'
import type { Doubt } from './recovery-rule.ts'

/** The durable record that an orderer may lack blocks that it once had. It lasts until the orderer's plugin has made up for that. */
export interface RecoveryRecord extends Pick<Recovery, 'isRestored' | 'lost'> {
  /** Whether the orderer has started with an empty ledger. Unlike the operator's request, that cannot be canceled. */
  readonly wasEmpty?: boolean | undefined
  /** Set if the orderer's folder may be a copy: the height that its votes belong to, or 0 if they were copied without the blocks. */
  readonly copiedHeight?: number | undefined
  /** The greatest height of any peer, according to the operator. */
  readonly peerHeight?: number | undefined
  /** Returns whether the operator has said that the channel is new. That may happen while the orderer waits. */
  isFounded?(): Promise<boolean>
  /** Removes the record durably. */
  clear(): Promise<void>
}

/** What the file of a recovery says. */
export type StoredRecovery = Omit<RecoveryRecord, 'clear' | 'isFounded'>

/** Says that a chain comes from one of Fabric's orderers. */
export interface ImportRecord {
  /** That orderer's data folder. */
  readonly source: string
  /** The height at which the orderers have taken over, once they agree on it. */
  readonly height: number | undefined
  setHeight(height: number): Promise<void>
}

/** What an orderer's channel knows about recovery. */
export interface RecoveryOptions {
  /** Set if the channel must be recovered before this node orders it. */
  readonly recovery?: RecoveryRecord | undefined
  /** Durably records that the orderer has found itself without blocks or votes. Default: the record is kept in memory. */
  readonly recordRecovery?: (stored: StoredRecovery) => Promise<RecoveryRecord>
  /** Keeps the doubt of a provisional verdict durably, or removes it. Default: only this process remembers it. */
  readonly doubts?: { read(): Promise<Doubt | undefined>; write(doubt: Doubt | undefined): Promise<void> }
  /** What `doubts` had at the start. */
  readonly doubt?: Doubt | undefined
  readonly imported?: ImportRecord | undefined
  readonly isSharedWithFabric?: boolean
  /** Returns the peers that are known only by their addresses, under the names that `peerAt` gives them. Default: none. */
  readonly unlistedPeers?: () => readonly string[]
  /** Restarts the orderer, since a plugin need not be able to open a channel twice. Default: the channel stays halted. */
  readonly restart?: () => void
  /** Returns why an imported chain of this height must not be continued yet. */
  readonly importProblem?: (source: string, height: number) => Promise<string | undefined>
}
