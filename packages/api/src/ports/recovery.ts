// How an ordering plugin takes part in recovery. The host tells it what the node has lost, and the plugin tells the host where it stands.

/** The end of the chain, from which a plugin resumes. */
export interface Tip {
  /** The number of the last block. */
  readonly number: number
  readonly headerHash: Uint8Array
  readonly lastConfig: number
  /** The `consenterMetadata` of the decision that created the last block. It is empty for the genesis block. */
  readonly consenterMetadata: Uint8Array
}

/**
 * What the host knows about a loss on this node. It has already fetched the longest verified chain when the plugin starts. If a recovery
 * `isPending`, a plugin that keeps votes or a log of its own must make up for them before it orders, and then calls `complete`. Any other
 * may ignore all this: the recovery also ends with the first block that the plugin decides.
 */
export interface Recovery {
  /** Whether the node `isRestored`, or the operator has named the `lost` nodes. */
  readonly isPending: boolean
  /**
   * Whether the node's folder came from a backup. A backup has the blocks but none of the plugin's files, and the node may have voted,
   * signed or acknowledged more since it was taken.
   */
  readonly isRestored: boolean
  /**
   * Whether the node's folder may be a copy. If it `isRestored` for that reason, it still has the plugin's files, and may only have been
   * moved while it was behind. A plugin may then keep its files and call `complete`, provided that they show that it took part in the
   * chain's last block. That lets a channel resume although most of its orderers were moved while a block was in flight.
   */
  readonly isCopy: boolean
  /**
   * True while the plugin starts if nothing is pending, but the ledger was empty and the host has fetched all its blocks from other nodes.
   * The node is then either new or has lost its disk, and the chain does not tell which.
   */
  readonly wasEmpty: boolean
  /** Whether the ledger `wasEmpty` because this is the node's first start on the channel, according to its operator. */
  readonly isNew: boolean
  /**
   * Set if the operator has confirmed that the channel continues from the longest remaining chain. It names the orderers and peers that are
   * permanently lost, and may be empty.
   */
  readonly lost: readonly string[] | undefined
  /**
   * Asks the other orderers, or the peers, how their chains relate to this one. A node that is silent for two seconds is left out. The node
   * that has proved the latest block comes first. A plugin whose log can lose its tail uses this to detect the loss.
   *
   * @param retryForMs how long to keep asking silent nodes while none has proved a later block; after an outage, peers may start more
   *   slowly than orderers. Default: ask each node once.
   */
  compareChains(among: 'orderers' | 'peers', signal: AbortSignal, retryForMs?: number): Promise<readonly ChainComparison[]>
  /**
   * For a restored consenter that turns out to be the only one. The host may have relied on other consenters, so it now fetches the blocks
   * of all nodes, as it does for a sole orderer. Resolves when it has them, or when `signal` aborts.
   *
   * @throws OrderError ORDER_HANDED_OVER if a fetched block hands the channel to another plugin; ORDER_CHAIN_DIVERGED
   */
  confirmAlone(signal: AbortSignal): Promise<void>
  /**
   * For a plugin that finds its own files missing or damaged. The node `isRestored` from then on, also after a crash. Resolves when the host
   * has fetched the longest chain, or when `signal` aborts. That may wait for other nodes, so do not let `start` wait for it.
   *
   * @throws OrderError ORDER_HANDED_OVER, ORDER_CHAIN_DIVERGED
   */
  reportLoss(signal: AbortSignal): Promise<void>
  /** Ends the recovery. Whatever the plugin needs after a crash must be durable first. */
  complete(): Promise<void>
}

/** How the chain of another node relates to that of this orderer. Only `provenTip` is verified, and the rest is that node's word. */
export interface ChainComparison {
  readonly node: string
  /** The number of its last block, or -1 if it has none. */
  readonly last: number
  /** False if it has shown that block with another hash. */
  readonly agrees: boolean
  /** The number of the last block that both have. */
  readonly compared: number
  /** Its latest block beyond this orderer's tip that the channel's orderers have signed, if any. It may be of another chain. */
  readonly provenTip: Tip | undefined
}

/** What a plugin knows about its own part in consensus. `heddle status` advises a recovery only if too many consenters report either. */
export interface RecoveryStanding {
  /** Whether this consenter knows that it has lost blocks or votes, and has not made up for them yet. */
  readonly hasLostState: boolean
  /** Whether it takes no part until a config update removes it and another adds it. */
  readonly needsReadmission: boolean
}
