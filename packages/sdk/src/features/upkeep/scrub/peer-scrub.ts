import type { IdentityProvider } from '@heddle/api'
import { ledgerTransactionId } from '@heddle/api/internal/model/transaction-id'
import { isDiskFull } from '@heddle/api/internal/ports/disk-errors'
import type { HistoryStore } from '@heddle/api/internal/ports/history'
import { type Block, validationCodeName } from '@heddle/api/ledger'
import { messageOf } from '@heddle/api/utilities'
import { commitHashIn } from '@heddle/core/internal/commit/commit-hash'
import { hasAllWrites } from '@heddle/core/internal/commit/key-history'
import type { PeerLedger } from '@heddle/core/internal/commit/peer-ledger'
import type { SnapshotInfo } from '@heddle/core/internal/extension-points/ledger-base'
import { replay } from '@heddle/core/internal/validate/replay'
import { SnapshotError } from '../../snapshots/errors.ts'
import type { SnapshotReader } from '../../snapshots/snapshot-reader.ts'
import { snapshotHash } from '../../snapshots/snapshot-writer.ts'
import { type BlockRepairDeps, rereadBlock } from './block-repair.ts'
import { checkPrunedIds, hasUsedId } from './check-index.ts'
import { replayCheckingReads } from './check-reads.ts'
import { checkValuesExist, comparePage, compareValues, isHashes, keyDamaged } from './compare-states.ts'
import { ScrubError, storeDamaged } from './errors.ts'
import { repairErasure, repairPrivateData, repairPrunedValues } from './private-repair.ts'
import { ReferenceState, type ScratchState } from './reference-state.ts'
import type { ScrubRecord } from './scrub-record.ts'
import type { LedgerScrub, Scrubber, ScrubStatus } from './scrubber.ts'
import { type BlockOutcome, flagsOf, hashAfter, hashBefore } from './stored-results.ts'

/** A key of a position with this prefix is one of the private values of a namespace, and not of its hashes, whose keys are in hex. */
const VALUES = 'values '

type Progress = NonNullable<ScrubStatus['progress']>

export interface PeerScrubDeps {
  readonly ledger: PeerLedger
  readonly history: HistoryStore
  readonly found: BlockRepairDeps['found']
  readonly provider: IdentityProvider
  readonly record: ScrubRecord
  /** Opens the snapshot that stands in for the first blocks. */
  readonly base: () => Promise<SnapshotReader | undefined>
  /** The store of the reference state. It survives a restart. */
  readonly scratch: ScratchState
  /** Throws DISK_FULL if that store would take the space that commits need. */
  readonly checkRoom: () => void
  /** Reads the record of trusted MSPs, and throws if it is damaged. */
  readonly checkTrust: () => Promise<unknown>
  /** Called when private data was recorded as missing. */
  readonly reconcile: () => void
}

/**
 * The scrub of a peer's history, private data and state. It replays the chain into a reference state, and checks each block's entries in the
 * history and its private data on the way. Then it compares the two states page by page. The peer goes on committing, and a slow
 * scrub could never catch up with it, so each stage has a fixed end: keys that the state lacks must have been deleted by the blocks that came
 * before the comparison ended.
 *
 * After damage to the state it validates each block instead of replaying it, to find out whether the damage has changed a verdict.
 */
export class PeerScrub implements LedgerScrub {
  /** The snapshot that the peer is about to prune to. */
  private candidate: { readonly info: SnapshotInfo; isRight?: boolean } | undefined

  constructor(private readonly deps: PeerScrubDeps) {}

  /**
   * Runs a pass, and returns whether a snapshot of this ledger equals the reference at its block. Calls must not overlap.
   *
   * @throws ScrubError; SnapshotError SNAPSHOT_BUSY
   */
  async checkSnapshot(info: SnapshotInfo, scrubber: Scrubber): Promise<boolean> {
    const candidate: NonNullable<PeerScrub['candidate']> = { info }
    this.candidate = candidate
    const { lastFound } = await scrubber.scrub().finally(() => (this.candidate = undefined))
    if (candidate.isRight !== undefined) return candidate.isRight
    throw new SnapshotError(
      'SNAPSHOT_BUSY',
      `the scrub could not check the snapshot of block ${info.block}: ${lastFound.join('; ')}`,
    )
  }

  async poll(): Promise<void> {
    const { ledger, record, found } = this.deps
    if (ledger.state.damage !== undefined) throw storeDamaged('state', ledger.state.damage)
    const { damage } = this.deps.history
    if (damage !== undefined) throw storeDamaged('history', damage)
    await ledger.privateData.store.auditSalvaged?.(async (first, last) => {
      const [pruned, damaged] = [ledger.base?.block ?? -1, ledger.blocks.damage?.block ?? -1]
      if (first <= damaged && damaged <= last) return false
      await found(`the private data of blocks ${first} to ${last} was damaged; what is lost is fetched from other members`)
      for (let number = Math.max(first, pruned + 1); number <= last && number < ledger.height; number++) {
        const block = await rereadBlock(ledger.blocks, number)
        if (block === undefined) return false
        await this.checkPrivateData(block)
      }
      // Only a pass finds the values of pruned blocks.
      if (first <= pruned) await record.update({ isDue: true })
      return true
    })
  }

  async *check(scrubber: Scrubber): AsyncIterable<Progress> {
    const { ledger, record, scratch } = this.deps
    for (const store of [ledger.state, this.deps.history])
      for await (const _ of store.verify?.() ?? []) yield { stage: 'blocks', block: ledger.height }
    if ((record.data.position?.stage ?? 'blocks') === 'blocks') {
      await scratch.remove()
      for await (const isLost of repairErasure(ledger)) {
        if (isLost) await this.deps.found('the state had lost the entries by which erasure finds some private data')
        yield { stage: 'blocks', block: ledger.height }
      }
      await this.deps.checkTrust().catch((error) => this.deps.found(messageOf(error)))
      await record.update({ position: { stage: 'replay', end: ledger.height } })
    }
    const baseBlock = async () => (await this.deps.base().catch(() => undefined))?.info.block
    const before = await baseBlock()
    try {
      for await (const progress of this.replayAndCompare(scrubber)) {
        this.deps.checkRoom()
        yield progress
      }
    } catch (error) {
      if (isDiskFull(error)) {
        await scratch.remove()
        await this.deps.found('the disk has no room for a second state, so only the blocks were scrubbed; enlarge it')
      } else if (error instanceof SnapshotError) {
        if ((await baseBlock()) !== before) await this.restart('the ledger was pruned')
        await this.deps.found(
          `the base snapshot is damaged or unreadable: ${error.message}; replace it with an intact copy, or restore the peer`,
        )
      } else throw error
    }
    await scratch.remove()
  }

  private async *replayAndCompare(scrubber: Scrubber): AsyncIterable<Progress> {
    const { ledger, scratch, provider } = this.deps
    const base = await this.deps.base()
    for await (const _ of base?.verify() ?? []) yield { stage: 'blocks', block: ledger.height }
    yield { stage: 'blocks', block: ledger.height }
    const store = await scratch.open().catch((error) => this.restart(`its own state is unreadable: ${messageOf(error)}`))
    try {
      for await (const ids of base?.transactionIds() ?? []) {
        await checkPrunedIds(ledger.blocks, ids, base!.info.block)
        yield { stage: 'blocks', block: ledger.height }
      }
      const reference = new ReferenceState(store, { ledger, provider, base })
      await reference.open(() => scrubber.rest({ stage: 'replay', block: base!.info.block }).then(this.deps.checkRoom))
      yield* this.checkWith(reference, scrubber)
    } catch (error) {
      // A pass takes long, so what it has compared with is verified again before it accuses the ledger.
      const isAccusation = error instanceof ScrubError && error.code !== 'SCRUB_BLOCK_NOT_REPAIRED'
      if (isAccusation) await drain(base?.verify()).then(() => drain(store.verify?.()).catch(() => {}))
      if (store.damage !== undefined) {
        await this.deps.found("the scrub's second state was damaged, and is built again")
        await this.restart(`its own state is damaged: ${store.damage}`)
      }
      if (error instanceof ScrubError && error.code === 'SCRUB_VERDICT_CHANGED')
        await this.deps.record.update({ verdict: { block: error.data.block as number, message: messageOf(error) } })
      throw error
    } finally {
      await store.close()
    }
  }

  private async *checkWith(reference: ReferenceState, scrubber: Scrubber): AsyncIterable<Progress> {
    const { ledger, record } = this.deps
    const validates = record.data.mustValidate !== undefined
    let position = record.data.position!
    if (position.stage === 'replay') {
      for (let last: Block | undefined; reference.height < position.end; ) {
        const block = await this.nextBlock(reference, scrubber)
        await this.advance(reference, block, validates, last)
        last = block
        await this.checkCandidate(reference, scrubber.signal)
        yield { stage: validates ? 'validation' : 'replay', block: reference.height }
      }
      if (validates) await record.update({ mustValidate: undefined })
      position = { stage: 'state', namespace: '', key: '' }
    }
    if (position.stage === 'state') {
      yield* this.compare(reference, position)
      const view = await ledger.snapshot()
      position = { stage: 'deletions', end: view.height!.blockNumber + 1 }
      await view.release()
      await record.update({ position })
    }
    if (position.stage !== 'deletions' || (await reference.unexplained()) === undefined) return
    while (reference.height < position.end) {
      const block = await this.nextBlock(reference, scrubber)
      await reference.commit(block, await replay(block, reference.state))
      yield { stage: 'state', block: reference.height }
    }
    const unexplained = await reference.unexplained()
    if (unexplained !== undefined) throw keyDamaged(...unexplained)
  }

  private async checkCandidate({ height, state }: ReferenceState, signal: AbortSignal): Promise<void> {
    const { candidate } = this
    if (candidate?.info.block !== height - 1) return
    const { info } = candidate
    const { blocks } = this.deps.ledger
    const content = { ...info, entries: state.entries(), transactionIds: () => blocks.transactionIds!(height) }
    candidate.isRight =
      (await snapshotHash(content, () => signal.throwIfAborted())) === info.hash &&
      Buffer.from(info.commitHash, 'hex').equals(commitHashIn((await blocks.get(info.block))!))
  }

  private async *compare(reference: ReferenceState, from: { namespace: string; key: string }): AsyncIterable<Progress> {
    const { ledger, record } = this.deps
    let { key } = from
    for (let namespace = await reference.namespaceFrom(from.namespace); namespace !== undefined; ) {
      // The record is not private, so it never has the key of a private value.
      const isValues = isHashes(namespace) && key.startsWith(VALUES)
      record.data = { ...record.data, position: { stage: 'state', namespace, key: isValues ? VALUES : key } }
      const view = await ledger.snapshot()
      let next: string | undefined
      let values: readonly string[] = []
      try {
        if (isValues) {
          values = await compareValues(view, namespace, key.slice(VALUES.length))
          next = values.length === 0 ? undefined : `${VALUES}${values.at(-1)}\u0000`
        } else {
          const page = await comparePage(view, reference.state, reference.height, namespace, key)
          if (isHashes(namespace)) await checkValuesExist(view, namespace, page.present)
          await reference.noteAbsent(namespace, page.absent)
          next = page.next ?? (isHashes(namespace) ? VALUES : undefined)
        }
      } finally {
        await view.release()
      }
      if (values.length > 0) await this.checkPruned(namespace, values)
      key = next ?? ''
      if (next === undefined) namespace = await reference.namespaceFrom(`${namespace}\u0000`)
      yield { stage: 'state', block: reference.height }
    }
  }

  private async nextBlock({ height }: ReferenceState, scrubber: Scrubber): Promise<Block> {
    const block = await scrubber.read(height)
    if (height <= (this.deps.ledger.base?.block ?? -1)) await this.restart('the ledger was pruned')
    return block ?? Promise.reject(scrubber.failure)
  }

  /**
   * Checks the next block of the reference, and commits it there.
   *
   * @param last the block before it, if that was just read. Reading it with `get` would fill the block store's cache.
   */
  private async advance(reference: ReferenceState, block: Block, validates: boolean, last?: Block) {
    const { ledger } = this.deps
    const number = reference.height
    const stored = flagsOf(block)
    const updates =
      number === 0
        ? await replay(block, reference.state)
        : validates || (await hasUsedId(ledger.blocks, block))
          ? undefined
          : await replayCheckingReads(block, reference.state)
    const outcome = updates === undefined ? await reference.validate(block) : { flags: stored, updates }
    const previous = hashBefore(number > ledger.first ? (last ?? (await ledger.blocks.get(number - 1))) : ledger.base)
    const changed = outcome.flags.findIndex((code, i) => code !== stored[i])
    if (changed >= 0 || Buffer.compare(await hashAfter(previous, block, outcome), commitHashIn(block)) !== 0) {
      // No checksum covers the commit hash of a base that release 0.5 has stored.
      if (changed < 0 && number === ledger.first && number > 0)
        throw new SnapshotError('SNAPSHOT_DAMAGED', `its commit hash does not lead to that of block ${number}`)
      // It has worked with other values than the blocks give, so its state was damaged at that time.
      if (!validates) throw storeDamaged('state', `block ${number} has other results than its transactions give`)
      throw new ScrubError('SCRUB_VERDICT_CHANGED', changedVerdict(block, changed, outcome), { block: number })
    }
    if (!(await hasAllWrites(this.deps.history, block)) && number >= ledger.first)
      throw storeDamaged('history', `it lacks a write of block ${number}`)
    if (await this.checkPrivateData(block))
      await this.deps.found(`private data of block ${number} was lost; it is fetched from other members`)
    await reference.commit(block, outcome.updates)
  }

  private async checkPruned(hashes: string, keys: readonly string[]): Promise<void> {
    const { base } = this.deps.ledger
    const [namespace, collection] = hashes.split('\u0000') as [string, string]
    if (base !== undefined && (await repairPrunedValues(this.deps.ledger, { namespace, collection }, keys, base.block)))
      await this.deps.found(`private data of pruned blocks was lost in collection ${collection}, and taken from the state`)
  }

  private async checkPrivateData(block: Block): Promise<boolean> {
    const isLost = await repairPrivateData(this.deps.ledger, block)
    if (isLost) this.deps.reconcile()
    return isLost
  }

  private async restart(reason: string): Promise<never> {
    await this.deps.record.update({ position: undefined })
    throw new Error(`the pass starts again, because ${reason}`)
  }
}

async function drain(steps: AsyncIterable<unknown> | undefined): Promise<void> {
  for await (const _ of steps ?? []);
}

function changedVerdict(block: Block, txNumber: number, { flags }: BlockOutcome): string {
  const what =
    txNumber < 0
      ? `block ${block.number} has another commit hash`
      : `transaction ${ledgerTransactionId(block.envelope(txNumber)) ?? txNumber} in block ${block.number} is ${validationCodeName(flags[txNumber]!)}, and not ${validationCodeName(flagsOf(block)[txNumber]!)}`
  return `damage to the state has changed a result: ${what}`
}
