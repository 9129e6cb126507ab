/**
 * What the nodes have stored, and what may have been lost. It is the checker's own record, and uses nothing that the nodes report.
 */
export class ChainRecord {
  /** Whether the operator has wrongly told emptied orderers that the channel is new, since the network last settled. */
  mayFork = false
  /** The header hash of the first block that was ordered on the channel. */
  firstHash: string | undefined
  /** The last block in the snapshot by which a peer has joined. */
  readonly bases = new Map<string, { readonly number: number; readonly hash: string | undefined }>()
  /** The header hashes of each node's blocks, by number. */
  private readonly chains = new Map<string, string[]>()
  /** The blocks that stand, with a node that stored each. */
  private standing: { readonly hash: string; readonly node: string }[] = []
  /** By transaction ID, the hash of a block that holds it, or undefined if no node has stored one. */
  private readonly blockOf = new Map<string, Set<string>>()
  /** The blocks of which every copy was destroyed or set aside. */
  private readonly gone = new Set<string>()

  /** Records a block that a node is about to store. Returns the violation if another node has stored a different one. */
  stored(node: string, number: number, hash: string, transactions: readonly string[]): string | undefined {
    const chain = this.chains.get(node) ?? []
    this.chains.set(node, chain)
    // A crash may have cost the node the end of its chain.
    chain.length = Math.min(chain.length, number)
    chain[number] = hash
    if (number === 1) this.firstHash ??= hash
    for (const id of transactions) this.blockOf.set(id, (this.blockOf.get(id) ?? new Set()).add(hash))
    this.standing[number] ??= { hash, node }
    const known = this.standing[number]
    if (known.hash === hash || this.mayFork) return undefined
    return `${node} stores another block ${number} than ${known.node}`
  }

  height(node: string): number {
    return this.chains.get(node)?.length ?? 0
  }

  hashAt(node: string, number: number): string | undefined {
    return this.chains.get(node)?.[number]
  }

  /** Returns whether a peer has joined by a snapshot that is not of another node's chain. */
  hasOtherBase(peer: string, other: string): boolean {
    const base = this.bases.get(peer)
    return base !== undefined && base.hash !== this.hashAt(other, base.number)
  }

  copyOf(node: string): readonly string[] {
    return [...(this.chains.get(node) ?? [])]
  }

  /** Records that a node has only these blocks left. Those that no node has any more are forgotten. */
  replace(node: string, blocks: readonly string[]): void {
    const before = this.copyOf(node)
    this.chains.set(node, [...blocks])
    for (const [number, hash] of before.entries())
      if (hash !== undefined && ![...this.chains.values()].some((chain) => chain[number] === hash)) this.gone.add(hash)
    const first = this.standing.findIndex((each) => each !== undefined && this.gone.has(each.hash))
    if (first >= 0) this.standing.length = first
  }

  /** Makes the chain of a node the one that stands, once all nodes agree with it. */
  settled(node: string): void {
    this.standing = this.copyOf(node).map((hash) => ({ hash, node }))
    this.mayFork = false
  }

  /** Returns whether every block with this transaction was destroyed or set aside. */
  isExcused(transaction: string): boolean {
    const blocks = this.blockOf.get(transaction)
    return blocks !== undefined && [...blocks].every((hash) => this.gone.has(hash))
  }

  /** Returns whether a node has stored a transaction. */
  has(node: string, transaction: string): boolean {
    return this.copyOf(node).some((hash) => this.blockOf.get(transaction)?.has(hash))
  }
}
