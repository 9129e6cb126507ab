/**
 * A recovery that is pending after `heddle restore` or `heddle channel recover`. The host has already fetched the longest verified chain
 * when the plugin starts. A plugin that keeps votes or a log of its own must make up for them before it orders, and then calls `complete`.
 * Any other may ignore it: the recovery also ends with the first block that the plugin decides.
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
   * Waits until every orderer and peer that is not lost has confirmed that it has no block beyond the tip, fetching any that it has, or until
   * `signal` aborts. The host has done so already if `lost` is set, or if it knows that no other orderer is a consenter.
   *
   * @throws OrderError ORDER_HANDED_OVER if a fetched block hands the channel to another plugin; ORDER_CHAIN_DIVERGED
   */
  pullLongest(signal: AbortSignal): Promise<void>
  /** Ends the recovery. Whatever the plugin needs after a crash must be durable first. */
  complete(): Promise<void>
}
