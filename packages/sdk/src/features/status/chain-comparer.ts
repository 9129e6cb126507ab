import { HeddleError } from '@heddle/api'
import { KeyedMutex } from '@heddle/api/utilities'
import type { ConfigChain } from '@heddle/core/internal/channel/config/config-history'
import { commitHashIn } from '@heddle/core/internal/commit/commit-hash'
import { type ChainProbeDeps, probeChain, probeCommitHashes } from '@heddle/core/internal/deliver/probe-chain'
import type { DirectoryNode } from '../../directory/network-directory.ts'
import type { ChainAgreement } from './channel-status.ts'
import type { NodeProgress } from './node-progress.ts'

/** The hashes are empty if the node cannot read that block. */
export type ChainEnd = Pick<NodeProgress, 'height' | 'blockHash' | 'commitHash'>

export interface ChainComparerDeps extends Pick<ChainProbeDeps, 'channel' | 'transport' | 'provider'> {
  readonly self: DirectoryNode
  readonly chain: ConfigChain
  /** Returns the snapshot that stands in for a peer's first blocks, with hashes in hex. */
  base?(): { readonly block: number; readonly blockHash: string; readonly commitHash: string } | undefined
}

const NONE = new Uint8Array(0)
const SAME: ChainAgreement = { result: 'same' }

const isEqual = (a: Uint8Array, b: Uint8Array): boolean => Buffer.compare(a, b) === 0

/** Compares the block and commit hashes of other nodes with this node's, at the greatest height that both have. */
export class ChainComparer {
  private readonly deps: ChainComparerDeps
  /** Kept so that a small request does not make this node read a block. */
  private last: { readonly height: number; readonly end: Promise<ChainEnd> } | undefined

  constructor(deps: ChainComparerDeps) {
    this.deps = deps
  }

  end(): Promise<ChainEnd> {
    const height = this.deps.chain.height()
    if (this.last?.height !== height) this.last = { height, end: this.endAt(height) }
    return this.last.end
  }

  /** Returns a function that compares a node with `end`. Its result is undefined if either side cannot show the blocks in time. */
  round(
    end: ChainEnd,
    signal: AbortSignal,
  ): (node: DirectoryNode, progress: NodeProgress) => Promise<ChainAgreement | undefined> {
    // A comparison may read blocks. With one at a time for each organization, listing many nodes delays only their own.
    const turns = new KeyedMutex()
    return async (node, progress) => {
      if (end.blockHash.length === 0 || progress.height === 0) return undefined
      if (progress.height === end.height && this.matches(node, end, progress)) return SAME
      try {
        return await turns.run(node.mspId, async () => (signal.aborted ? undefined : this.compare(node, progress, end, signal)))
      } catch (error) {
        // This node reports a damaged block of its own by itself.
        if (error instanceof HeddleError) return undefined
        throw error
      }
    }
  }

  private async compare(
    node: DirectoryNode,
    progress: NodeProgress,
    end: ChainEnd,
    signal: AbortSignal,
  ): Promise<ChainAgreement | undefined> {
    const common = progress.height < end.height ? await this.endAt(progress.height) : end
    const isComparable = progress.height <= end.height && progress.blockHash.length > 0 && common.blockHash.length > 0
    if (isComparable && this.matches(node, common, progress)) return SAME
    const { chain } = this.deps
    const tip = { number: end.height - 1, headerHash: end.blockHash }
    const probe = { ...this.deps, store: { get: (number: number) => chain.block(number) }, tip, config: chain.config() }
    const finding = await probeChain(probe, node.name, signal)
    if (finding.kind === 'contradicts')
      return { result: 'other-block', block: finding.mayPartEarlier ? undefined : finding.block, isProved: true }
    if ((finding.kind === 'silent' && finding.isDisputed) || (isComparable && !isEqual(common.blockHash, progress.blockHash)))
      return { result: 'other-block', block: undefined, isProved: false }
    if (!isComparable && (finding.kind === 'silent' || (finding.kind === 'ahead' && finding.block > end.height))) return undefined
    if (this.hasCommitHashes(node, common)) {
      const block = await probeCommitHashes(probe, node.name, common.height - 1, signal)
      // Where the hashes are comparable, they have not matched.
      if (block !== undefined || isComparable) return { result: 'other-commit', block, isProved: false }
    }
    return finding.kind === 'ahead' ? { result: 'longer' } : SAME
  }

  private matches(node: DirectoryNode, own: ChainEnd, other: ChainEnd): boolean {
    const isOtherCommit =
      this.hasCommitHashes(node, own) && other.commitHash.length > 0 && !isEqual(own.commitHash, other.commitHash)
    return isEqual(own.blockHash, other.blockHash) && !isOtherCommit
  }

  private hasCommitHashes({ role }: DirectoryNode, own: ChainEnd): boolean {
    return role === 'peer' && own.commitHash.length > 0
  }

  private async endAt(height: number): Promise<ChainEnd> {
    const { chain, self } = this.deps
    const base = this.deps.base?.()
    if (base?.block === height - 1)
      return { height, blockHash: Buffer.from(base.blockHash, 'hex'), commitHash: Buffer.from(base.commitHash, 'hex') }
    const block = await chain.block(height - 1).catch((error: unknown) => {
      if (!(error instanceof HeddleError)) throw error
    })
    // An orderer that has fetched a block from a peer may have that peer's metadata.
    const commitHash = block && self.role === 'peer' ? commitHashIn(block) : NONE
    return { height, blockHash: block?.hash() ?? NONE, commitHash: new Uint8Array(commitHash) }
  }
}
