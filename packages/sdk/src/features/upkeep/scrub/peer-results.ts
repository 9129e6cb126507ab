import type { IdentityProvider } from '@heddle/api'
import type { BlockStore } from '@heddle/api/block-store'
import { ledgerTransactionId } from '@heddle/api/internal/model/transaction-id'
import { type Block, TxValidationCode } from '@heddle/api/ledger'
import { BlockMetadataIndex } from '@heddle/api/model'
import { messageOf } from '@heddle/api/utilities'
import type { ChannelConfig } from '@heddle/core/internal/channel/config/channel-config'
import { commitHashIn, commitHashMetadata } from '@heddle/core/internal/commit/commit-hash'
import type { PeerLedger } from '@heddle/core/internal/commit/peer-ledger'
import { replay } from '@heddle/core/internal/validate/replay'
import type { SnapshotReader } from '../../snapshots/snapshot-reader.ts'
import { damagedStore, notRepaired } from './errors.ts'
import { ReferenceState, type ScratchState } from './reference-state.ts'
import { type BlockOutcome, flagsOf, hashAfter, hashBefore } from './stored-results.ts'

export interface PeerResultsDeps {
  readonly channel: string
  readonly blocks: BlockStore
  readonly provider: IdentityProvider
  /** Opens the snapshot that stands in for the first blocks. */
  readonly base: () => Promise<SnapshotReader | undefined>
  readonly scratch: ScratchState
  /** Throws DISK_FULL if that store would take the space that commits need. */
  readonly checkRoom: () => void
  /** Undefined while the channel is closed. */
  readonly open?:
    | { readonly ledger: PeerLedger; readonly committer: { betweenCommits<T>(work: () => Promise<T>): Promise<T> } }
    | undefined
}

/** A piece of the damaged range `from` to `to`, as the orderers have signed it, and the stored block before it. */
interface Run {
  readonly blocks: readonly Block[]
  readonly previous: Block | undefined
  readonly from: number
  readonly to: number
}

type Read = (number: number) => Promise<Block | undefined>

const withFlags = (block: Block, flags: Uint8Array): Block =>
  block.withMetadata({ [BlockMetadataIndex.TRANSACTIONS_FILTER]: flags })

/** Gives repaired blocks the validation codes and commit hashes that a peer stores with them. It takes neither from another node. */
export class PeerResults {
  private reference: ReferenceState | undefined

  constructor(private readonly deps: PeerResultsDeps) {}

  async baseConfig(): Promise<ChannelConfig | undefined> {
    return (await (await this.deps.base())?.check(this.deps.provider))?.config
  }

  async baseHash(): Promise<Uint8Array | undefined> {
    const base = await this.deps.base()
    return base && Buffer.from(base.info.blockHash, 'hex')
  }

  /** Prunes a block if the base snapshot stands in for it. It cannot be repaired, because no earlier state could confirm its results. */
  async prune(number: number): Promise<boolean> {
    const { blocks, open } = this.deps
    const base = await this.deps.base()
    if (base === undefined || number > base.info.block) return false
    const start = { first: base.info.block + 1, previousHash: Buffer.from(base.info.blockHash, 'hex') }
    const prune = () => blocks.startAt!(start, () => base.transactionIds())
    await (open?.committer.betweenCommits(prune) ?? prune())
    return true
  }

  /**
   * Returns the blocks with their results. The peer's index gives those quickly, if the commit hash after the range confirms them. Otherwise
   * the blocks are validated against a second state.
   *
   * @param read returns an earlier block, after its repair if it is damaged
   * @throws ScrubError SCRUB_BLOCK_NOT_REPAIRED
   */
  async complete(run: Run, read: Read): Promise<readonly Block[]> {
    const { open } = this.deps
    const isWhole = run.blocks.length > run.to - run.from
    // A damaged index may call a malformed transaction valid.
    const ignoreWrong = (error: unknown) => (damagedStore(error) === undefined ? undefined : Promise.reject(error))
    const fromIndex = (...block: [Block, boolean]) => indexedOutcome(open!.ledger, ...block)
    const blocks =
      (open && isWhole && (await this.withResults(run, fromIndex).catch(ignoreWrong))) || (await this.validated(run, read))
    if (blocks !== undefined) return blocks
    throw notRepaired(run.from, run.to, "the good copy does not lead to the peer's commit hashes; restore the peer")
  }

  async close(): Promise<void> {
    const { reference } = this
    this.reference = undefined
    await reference?.state.close()
    if (reference !== undefined) await this.deps.scratch.remove()
  }

  private async validated(run: Run, read: Read): Promise<readonly Block[] | undefined> {
    const { channel, blocks, provider, scratch, checkRoom, open } = this.deps
    const { number } = run.blocks[0]!
    if (number < (this.reference?.height ?? 0)) await this.close()
    try {
      if (this.reference === undefined) {
        const base = await this.deps.base()
        await scratch.remove()
        // The index of a closed channel lacks the IDs of the pruned transactions.
        if (base && !open)
          await blocks.startAt!({ first: blocks.first!, previousHash: new Uint8Array(0) }, () => base.transactionIds())
        this.reference = new ReferenceState(await scratch.open(), { ledger: { channel, blocks }, provider, base })
        await this.reference.open(async () => checkRoom())
      }
      const { reference } = this
      for (; reference.height < number; checkRoom()) {
        const block = (await read(reference.height))!
        // A repair of that block may have committed it.
        if (block.number === reference.height) await reference.commit(block, await replay(block, reference.state))
      }
      return await this.withResults(run, async (block, isRepaired) => {
        const validated = isRepaired && block.number > 0 ? await reference.validate(block) : undefined
        const flags = validated?.flags ?? (isRepaired ? new Uint8Array(block.data.length) : flagsOf(block))
        const updates = validated?.updates ?? (await replay(withFlags(block, flags), reference.state))
        if (isRepaired) await reference.commit(block, updates)
        return { flags, updates }
      })
    } catch (error) {
      // This must not pass for damage to the peer's own state.
      throw damagedStore(error) === 'state'
        ? notRepaired(run.from, run.to, `the second state has failed: ${messageOf(error)}`)
        : error
    }
  }

  /**
   * Returns undefined unless the results lead to the commit hash that the peer has stored with the block after the range, or has in memory
   * at the end of its chain. If it has neither, nothing that it has stored depends on them.
   *
   * @param outcomeOf is called for each block in order, and then for the one after the range
   */
  private async withResults(
    { blocks, previous, to }: Run,
    outcomeOf: (block: Block, isRepaired: boolean) => Promise<BlockOutcome | undefined>,
  ): Promise<readonly Block[] | undefined> {
    const { open } = this.deps
    const isLast = blocks.at(-1)!.number === to
    const tipHash = isLast && open?.ledger.height === to + 1 ? open.ledger.commitHash : undefined
    const following = isLast && tipHash === undefined ? await this.deps.blocks.get(to + 1) : undefined
    let hash = hashBefore(previous ?? (await this.deps.base())?.info)
    const stored: Block[] = []
    for (const block of [...blocks, ...(following ? [following] : [])]) {
      const outcome = await outcomeOf(block, block !== following)
      if (outcome === undefined) return undefined
      hash = await hashAfter(hash, block, outcome)
      const metadata = { [BlockMetadataIndex.COMMIT_HASH]: hash.length > 0 ? commitHashMetadata(hash) : hash }
      if (block !== following) stored.push(withFlags(block, outcome.flags).withMetadata(metadata))
    }
    const expected = tipHash ?? (following && commitHashIn(following))
    return Buffer.compare(hash, expected ?? hash) === 0 ? stored : undefined
  }
}

/**
 * Returns the outcome that the peer's index suggests. The current state stands in for the one before the block, which matters only to a
 * transaction that sets the policy of a key without its value.
 */
async function indexedOutcome(
  { blocks, state }: PeerLedger,
  block: Block,
  isRepaired: boolean,
): Promise<BlockOutcome | undefined> {
  const flags = isRepaired ? new Uint8Array(block.data.length) : flagsOf(block)
  for (let txNumber = 0; isRepaired && block.number > 0 && txNumber < flags.length; txNumber++) {
    const id = ledgerTransactionId(block.envelope(txNumber))
    if (id === undefined) return undefined
    const at = await blocks.transaction(id)
    flags[txNumber] = at?.blockNumber === block.number && at.txNumber === txNumber ? at.code : TxValidationCode.DUPLICATE_TXID
  }
  const snapshot = await state.snapshot()
  try {
    return { flags, updates: await replay(withFlags(block, flags), snapshot) }
  } finally {
    await snapshot.release()
  }
}
