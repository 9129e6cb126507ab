/**
 * A recovery that an ordering plugin must complete before it orders a channel on this node. It is pending after `heddle restore` or
 * `heddle channel recover`, across restarts, until the plugin calls `complete`.
 *
 * A plugin with the capability `externalLog` may ignore it.
 */
export interface Recovery {
  /**
   * Whether the node's folder came from a backup. A backup has the blocks but none of the plugin's files, and the node may have voted,
   * signed or acknowledged more since it was taken.
   */
  readonly isRestored: boolean
  /**
   * Set if the operator has confirmed that the channel continues from the longest remaining chain. It names the orderers and peers that are
   * permanently lost, and may be empty.
   */
  readonly lost: readonly string[] | undefined
  /** The nodes that `pullLongest` is waiting for. */
  readonly waitingFor: readonly string[]
  /**
   * Fetches and verifies the blocks that the channel's orderers and peers have beyond the tip. It retries until every node that is not
   * lost has confirmed that it has no more, or until `signal` aborts. The blocks are durable when it resolves.
   *
   * @param isEnough ends the wait although the given nodes have not confirmed
   * @throws OrderError ORDER_HANDED_OVER if a fetched block hands the channel to another plugin
   */
  pullLongest(signal: AbortSignal, isEnough?: (unconfirmed: readonly string[]) => boolean): Promise<void>
  /** Ends the recovery. Whatever the plugin needs after a crash must be durable first. */
  complete(): Promise<void>
}
