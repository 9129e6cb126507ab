import { RANGE_MERKLE_DEGREE } from '@heddle/api/internal/model/protocol-limits'
import { type KVRead, QueryReads, type QueryReadsMerkleSummary, sha256 } from '@heddle/api/model'

/** The record of a range query's results in the read set: nothing, its reads, or the top hashes of a Merkle tree over them. */
export interface RangeSummary {
  readonly rawReads?: KVRead[]
  readonly readsMerkleHashes?: QueryReadsMerkleSummary
}

/**
 * Summarizes the results of a range query as Fabric does
 * (core/ledger/kvledger/txmgmt/rwsetutil/query_results_helper.go).
 *
 * Every `degree + 1` reads are hashed into a node of level 1, and every `degree + 1` nodes into a node of the next
 * level, until at most `degree` nodes remain at the top. Endorsement builds a summary while the chaincode reads.
 * Validation builds one over the same range of the committed state, with the degree in the transaction, and compares
 * the two.
 */
export class RangeMerkle {
  private readonly degree: number
  private pending: KVRead[] = []
  /** The nodes by level; index 0 is level 1. A level is empty after its nodes were hashed into the next. */
  private readonly levels: Uint8Array[][] = [[]]

  /** @throws RangeError if the degree is below 2 */
  constructor(degree: number = RANGE_MERKLE_DEGREE) {
    if (degree < 2) throw new RangeError(`a Merkle tree needs a degree of 2 or more, not ${degree}`)
    this.degree = degree
  }

  add(read: KVRead): void {
    this.pending.push(read)
    if (this.pending.length > this.degree) this.hashPending()
  }

  /**
   * Returns the current top of the tree, without the reads that are not hashed yet. If `maxLevel` exceeds the recorded
   * one, or the hashes differ at the same level and position, the ranges differ and the caller can stop reading.
   */
  partial(): QueryReadsMerkleSummary {
    return { maxDegree: this.degree, maxLevel: this.levels.length, maxLevelHashes: this.levels.at(-1)! }
  }

  /** Completes the tree. Call it once. */
  done(): RangeSummary {
    if (this.levels.length === 1 && this.levels[0]!.length === 0) {
      return this.pending.length === 0 ? {} : { rawReads: this.pending }
    }
    if (this.pending.length > 0) this.hashPending()
    // Move the remaining nodes of each lower level up as one node.
    for (let level = 0; level < this.levels.length - 1; level++) {
      const nodes = this.levels[level]!
      if (nodes.length === 0) continue
      this.levels[level + 1]!.push(nodes.length === 1 ? nodes[0]! : sha256(...nodes))
      this.levels[level] = []
    }
    const top = this.levels.at(-1)!
    if (top.length > this.degree) {
      this.levels[this.levels.length - 1] = []
      this.levels.push([sha256(...top)])
    }
    return { readsMerkleHashes: this.partial() }
  }

  private hashPending(): void {
    const node = sha256(QueryReads.encode({ kvReads: this.pending }))
    this.pending = []
    this.levels[0]!.push(node)
    for (let level = 0; this.levels[level]!.length > this.degree; level++) {
      const nodes = this.levels[level]!
      this.levels[level] = []
      if (level + 1 === this.levels.length) this.levels.push([])
      this.levels[level + 1]!.push(sha256(...nodes))
    }
  }
}
