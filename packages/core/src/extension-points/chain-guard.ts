import { coreToken } from '@heddle/api/internal/ports/tokens'
import type { Recovery } from '@heddle/api/ordering-service'
import { OrderError } from '@heddle/api/ordering-service'

/** Why an orderer does not trust its own chain yet, and the verdict of the recovery rule. */
export interface RecoveryStatus {
  /** `requested`: an operator has run `heddle channel recover`. Otherwise the orderer was `restored`, runs from a `copied` folder, or has started with an `empty` ledger. */
  readonly cause: 'requested' | 'restored' | 'copied' | 'empty'
  /** The nodes that the operator has given up. */
  readonly lost: readonly string[]
  /** The nodes that have yet to show their chains. It is empty once only the ordering plugin waits, for example for the other consenters. */
  readonly waitingFor: readonly string[]
  /** Whether the orderer has no node left to ask that could settle the matter, so that the operator must state the peers' height. */
  readonly needsHeight: boolean
  /** Whether a node is ahead, but has pruned the blocks that the orderer needs next. */
  readonly needsPrunedBlocks?: boolean | undefined
  /** The height that the operator has stated, if any. */
  readonly statedHeight?: number | undefined
  /** The greatest height beyond the orderer's own that a node has claimed without proof. */
  readonly claim?: { readonly node: string; readonly height: number } | undefined
}

/** Where the chain of a halted orderer parts from that of other nodes. */
export interface ChainConflict {
  /** The first block that differs. */
  readonly block: number
  readonly nodes: readonly string[]
}

/**
 * Extension point: keeps an orderer that has lost blocks or votes from beginning a second chain. The kernel has no default for it, so no
 * orderer opens a channel without one. The ordering plugin gets it as `ChannelHost.recovery`, with the obligations of that port.
 */
export interface ChainGuard extends Recovery {
  /** Whether other orderers may rely on this orderer's height. It must be false while blocks may be missing. */
  readonly isIntact: boolean
  /** Whether the chain has not grown since the plugin started. Until it has, the orderer refuses the envelopes of a peer that is ahead. */
  readonly isAtStartingTip: boolean
  /** Whether a peer has proved a block that this orderer lacks. While `isAtStartingTip`, the orderer then refuses every envelope. */
  readonly isProvenBehind: boolean
  /** Undefined unless the orderer may have lost blocks or votes. */
  readonly status: RecoveryStatus | undefined
  /** Called when a peer says that it has `height` blocks. That proves nothing, so it must never stop an orderer that is ordering. */
  claimed(mspId: string, node: string, height: number): void
  /** Called on any sign that a peer may be ahead. It must return at once, and bound the work that such calls cause. */
  recheck(): void
}

export const ChainGuardToken = coreToken<ChainGuard>('ChainGuard')

/**
 * The guard's work on a block store that may be empty. The orderer waits for this component before it stores a genesis block, after which
 * nothing tells a lost ledger from a new one.
 */
export const BeforeGenesisToken = coreToken<object>('BeforeGenesis')

/** Returns the conflict that an error reports, if it says where the chains part. */
export function conflictIn(error: Error | undefined): ChainConflict | undefined {
  const { block, nodes } = error instanceof OrderError && error.code === 'ORDER_CHAIN_DIVERGED' ? error.data : ({} as never)
  return typeof block === 'number' && Array.isArray(nodes) ? { block, nodes } : undefined
}
