import { writeAtomic } from '@heddle/api/internal/files/write-atomic'
import type { HistoryStore } from '@heddle/api/internal/ports/history'
import { coreToken } from '@heddle/api/internal/ports/tokens'
import { type Disk, type Environment, type Logger, Mutex } from '@heddle/api/utilities'
import { chaincodeWithoutHistory } from '@heddle/core/internal/commit/collection-history'
import type { PeerLedger } from '@heddle/core/internal/commit/peer-ledger'
import type { Committer } from '@heddle/core/internal/commit/pipeline/committer'
import type { SnapshotInfo } from '@heddle/core/internal/extension-points/ledger-base'
import { asBase, numbersIn, retainSnapshot } from './base.ts'
import { assertSupportsSnapshots, SnapshotError } from './errors.ts'
import { LedgerSnapshot, type SnapshotProgress } from './ledger-snapshot.ts'
import { ledgerView } from './ledger-view.ts'
import { MAX_SNAPSHOT_REQUESTS } from './limits.ts'
import { progressLog } from './progress-log.ts'
import type { SnapshotContent } from './snapshot-writer.ts'

interface ChannelSnapshotsDeps {
  readonly channel: string
  readonly environment: Environment
  readonly ledger: PeerLedger
  readonly history: HistoryStore
  readonly committer: Committer
  /** Returns the service plugins with the number of blocks that each has handled. */
  services(): readonly { readonly name: string; readonly height: number }[]
  /** Returns whether a snapshot has what the blocks give. */
  isGenuine(snapshot: SnapshotInfo): Promise<boolean>
}

export const ChannelSnapshotsToken = coreToken<ChannelSnapshots>('ChannelSnapshots')

/**
 * The ledger snapshots of one channel on one peer. Commits go on while a snapshot is written or blocks are pruned, unless the state database
 * has no lasting view. The methods throw NodeError if the peer stops or the channel has halted.
 *
 * As in Fabric, a snapshot is in `snapshots/completed/CHANNEL/BLOCK` of the peer's folder. It stays there until an operator deletes it.
 */
export class ChannelSnapshots {
  private readonly channel: string
  private readonly ledger: PeerLedger
  private readonly committer: Committer
  private readonly disk: Disk
  private readonly logger: Logger
  private readonly log: (progress: SnapshotProgress) => void
  /** The blocks for which a snapshot is requested. Each has an empty file, which is removed once the snapshot is complete. */
  private readonly requests = new Set<number>()
  /** The snapshots whose views are open, by block. They are written one at a time. */
  private readonly inFlight = new Map<number, Promise<LedgerSnapshot>>()
  private readonly writeMutex = new Mutex()
  private readonly pruneMutex = new Mutex()
  private readonly stopping = new AbortController()
  private readonly stages = new Map<SnapshotProgress['stage'], SnapshotProgress>()
  private holdsCommits = false

  /** @internal */
  constructor(private readonly deps: ChannelSnapshotsDeps) {
    const { channel, environment } = deps
    this.channel = channel
    this.ledger = deps.ledger
    this.committer = deps.committer
    this.disk = environment.disk
    this.logger = environment.logger.child({ subsystem: 'snapshot', channel })
    this.log = progressLog(environment.clock, this.logger)
  }

  /** @internal Resumes the requests of an earlier run. Call it before the channel receives blocks. */
  async start(): Promise<void> {
    await this.disk.remove(this.folder('temp'))
    for (const block of await numbersIn(this.disk, this.folder('pending'))) {
      if (block >= this.ledger.height - 1) {
        this.requests.add(block)
        continue
      }
      if (!(await this.disk.exists(this.folder('completed', block))))
        this.logger.warn({ block }, 'the peer stopped while it wrote a requested snapshot; it can be exported from the blocks')
      await this.forget(block)
    }
    void this.pruneMutex.run(() => this.pruneHistory())
    this.committer.onCommit(({ number }) => this.requests.has(number) && this.serve())
    this.serve()
  }

  /** @internal Resolves when nothing uses the ledger any more. The committer must have stopped. */
  async stop(): Promise<void> {
    this.stopping.abort()
    await Promise.allSettled([...this.inFlight.values(), this.pruneMutex.idle()])
    await this.writeMutex.idle()
  }

  /** The number of the first block that the peer stores. */
  get first(): number {
    return this.ledger.first
  }

  /** The blocks for which a snapshot is requested and not complete, in ascending order. */
  get pending(): readonly number[] {
    return [...this.requests].sort((a, b) => a - b)
  }

  /** The progress of the snapshot that is being written or made the start of the chain. */
  get progress(): SnapshotProgress | undefined {
    return this.stages.get('writing') ?? this.stages.get('copying')
  }

  /** @internal What the commits of the channel are waiting for, if anything. */
  get busyReason(): string | undefined {
    if (!this.holdsCommits) return undefined
    return `commits wait for the snapshot of block ${this.ledger.height - 1}, of which ${this.progress?.records ?? 0} records are written`
  }

  /**
   * Takes a snapshot of the last committed block, or returns the one that exists.
   *
   * @throws SnapshotError SNAPSHOT_UNSUPPORTED, SNAPSHOT_BUSY
   */
  async create(): Promise<LedgerSnapshot> {
    return (await this.committer.betweenCommits(() => this.begin())).written
  }

  /**
   * Requests a snapshot of the last committed block or of a future one, so that several peers can take the same snapshot. Resolves with
   * the block's number when the request is durable. A failure to write the snapshot is logged.
   *
   * @param block default: the last committed block
   * @throws SnapshotError SNAPSHOT_BAD_REQUEST, SNAPSHOT_UNSUPPORTED
   */
  request(block?: number): Promise<number> {
    const recording = this.committer.betweenCommits(() => this.record(block ?? this.ledger.height - 1))
    // Queued at once, so that no block commits between the request and the snapshot.
    this.serve()
    return recording
  }

  /** @throws SnapshotError SNAPSHOT_BAD_REQUEST */
  async cancel(block: number): Promise<void> {
    if (!this.requests.has(block)) throw badRequest(`no snapshot request exists for block number ${block}`, block)
    if (block < this.ledger.height) throw badRequest('cannot cancel the snapshot request because it is under processing', block)
    await this.forget(block)
  }

  /** Returns the complete snapshots, oldest first. One with damaged metadata is logged and left out. */
  async list(): Promise<readonly LedgerSnapshot[]> {
    const snapshots: LedgerSnapshot[] = []
    for (const block of await numbersIn(this.disk, this.folder('completed'))) {
      try {
        snapshots.push(await this.open(block))
      } catch (err) {
        if (!(err instanceof SnapshotError)) throw err
        this.logger.warn({ err, block }, 'ignoring a damaged snapshot')
      }
    }
    return snapshots
  }

  /**
   * Deletes the blocks below that of a complete snapshot, for good. The peer keeps a copy of the snapshot, all transaction IDs and
   * the config block, but loses the history of keys before that block. Resolves with the number of the first block that remains.
   *
   * It first scrubs the ledger, and compares the snapshot with the state that the blocks give.
   *
   * @param block default: that of the newest snapshot
   * @throws ScrubError; SnapshotError SNAPSHOT_BAD_REQUEST, SNAPSHOT_DAMAGED; SNAPSHOT_BUSY if a service plugin or erasure has yet to handle those blocks
   */
  prune(block?: number): Promise<number> {
    return this.pruneMutex.run(async () => {
      const { ledger, channel, committer } = this
      if (committer.failure !== undefined) throw committer.failure
      assertSupportsSnapshots(ledger.blocks)
      const completed = await numbersIn(this.disk, this.folder('completed'))
      const at = block ?? completed.at(-1)
      if (at === undefined || !completed.includes(at))
        throw badRequest(
          `there is no snapshot of ${at === undefined ? `channel ${channel}` : `block ${at}`}; create one first`,
          at,
        )
      if (at <= (ledger.base?.block ?? -1)) return ledger.first
      const behind = this.deps.services().find(({ height }) => height <= at)
      if (behind !== undefined)
        throw new SnapshotError('SNAPSHOT_BUSY', `service ${behind.name} has yet to handle block ${behind.height}`, { ...behind })
      const snapshot = LedgerSnapshot.readerOf(await this.open(at))
      const own = await ledger.blocks.get(at)
      if (own === undefined || snapshot.info.channel !== channel || snapshot.info.blockHash !== hex(own.hash()))
        throw new SnapshotError('SNAPSHOT_FOREIGN', `${snapshot.source.place} is not a snapshot of this ledger`, { block: at })
      // The snapshot is a copy of the state, and is about to replace the only thing that can show damage in it.
      if (!(await this.deps.isGenuine(snapshot.info))) {
        const folder = this.folder('completed', at)
        await this.disk.remove(`${folder}.damaged`)
        await this.disk.rename(folder, `${folder}.damaged`)
        const message = `the snapshot of block ${at} was taken from a damaged state, and is now set aside; create another`
        throw new SnapshotError('SNAPSHOT_DAMAGED', message, { block: at })
      }
      // No snapshot records a purge, so a rebuild of the state could not finish one.
      if (!(await ledger.privateData.eraseThrough(at)))
        throw new SnapshotError('SNAPSHOT_BUSY', `private data that was purged up to block ${at} is not erased yet; try again`)
      const base = await this.tracking('copying', (report) => retainSnapshot(this.disk, snapshot, () => report(0)))
      await committer.betweenCommits(() => ledger.startAfter(asBase(base, ledger.blocks)))
      await this.pruneHistory()
      this.logger.info({ first: ledger.first }, 'pruned the blocks below a snapshot')
      return ledger.first
    })
  }

  /** The messages are Fabric's. */
  private async record(block: number): Promise<number> {
    const last = this.ledger.height - 1
    assertSupportsSnapshots(this.ledger.blocks)
    if (!Number.isSafeInteger(block)) throw badRequest(`${block} is not a block number`, undefined)
    if (block < last)
      throw badRequest(
        `requested snapshot for block number ${block} cannot be less than the last committed block number ${last}`,
        block,
      )
    if (await this.disk.exists(this.folder('completed', block)))
      throw badRequest(`snapshot already generated for block number ${block}`, block)
    if (this.requests.has(block)) throw badRequest(`duplicate snapshot request for block number ${block}`, block)
    if (this.requests.size >= MAX_SNAPSHOT_REQUESTS)
      throw badRequest(`${this.requests.size} snapshot requests are pending`, block)
    await writeAtomic(this.disk, this.folder('pending', block), new Uint8Array(0))
    this.requests.add(block)
    return block
  }

  private async forget(block: number): Promise<void> {
    this.requests.delete(block)
    await this.disk.remove(this.folder('pending', block))
    await this.disk.syncFolder(this.folder('pending'))
  }

  /** Begins the snapshot of the last block before the next commit, if it is requested by then. A failure does not hold up the channel. */
  private serve(): void {
    const serve = async (): Promise<void> => {
      const block = this.ledger.height - 1
      if (!this.requests.has(block)) return
      const { written } = await this.begin().catch((error: unknown) => ({ written: Promise.reject(error) }))
      const settle = async (): Promise<void> => {
        try {
          await written
        } catch (err) {
          if (!this.committer.running) return
          this.logger.error({ err, block }, 'failed to write a requested snapshot; dropping the request')
        }
        await this.forget(block)
      }
      // If the disk fails, the next start finds the request again.
      this.writeMutex.run(settle).catch(() => {})
    }
    // It rejects if the peer stops.
    this.committer.betweenCommits(serve).catch(() => {})
  }

  /** Starts writing the snapshot of the last block, and resolves when commits may go on. No commit may be in flight. */
  private async begin(): Promise<{ readonly written: Promise<LedgerSnapshot> }> {
    const { disk, ledger, inFlight } = this
    const block = ledger.height - 1
    const begun = inFlight.get(block)
    if (begun !== undefined) return { written: begun }
    if (await disk.exists(this.folder('completed', block))) return { written: this.open(block) }
    if (inFlight.size >= MAX_SNAPSHOT_REQUESTS)
      throw new SnapshotError('SNAPSHOT_BUSY', `${inFlight.size} snapshots wait to be written`)
    const chaincode = await chaincodeWithoutHistory(ledger.state)
    if (chaincode !== undefined) {
      const message = `the state predates snapshots and lacks the collection history of ${chaincode}; rebuild the state first`
      throw new SnapshotError('SNAPSHOT_UNSUPPORTED', message, { chaincode })
    }
    const view = await ledgerView(ledger)
    const content = { ...view.content, config: this.committer.config }
    const written = this.writeMutex.run(() => this.write(content).finally(view.release)).finally(() => inFlight.delete(block))
    inFlight.set(block, written)
    const ended = written.catch(() => {})
    this.holdsCommits = !view.isLasting
    if (this.holdsCommits) await ended
    this.holdsCommits = false
    return { written }
  }

  private async write(content: SnapshotContent): Promise<LedgerSnapshot> {
    const { disk } = this
    const { block } = content
    const folder = this.folder('completed', block)
    const { writeFolder } = await import('./snapshot-files.ts')
    const { writeSnapshot } = await import('./snapshot-writer.ts')
    const { hash } = await this.tracking('writing', (report) =>
      writeFolder(disk, folder, (temporary) => writeSnapshot(disk, temporary, content, report), this.folder('temp')),
    )
    this.logger.info({ block, hash, folder: disk.realPath(folder) }, 'snapshot complete')
    return this.open(block)
  }

  /** Frees the history of the blocks that the ledger no longer has. The next start tries again after a failure. */
  private async pruneHistory(): Promise<void> {
    const { first } = this.ledger
    try {
      if (first > 0) await this.deps.history.prune?.(first, this.stopping.signal)
    } catch (err) {
      this.logger.warn({ err }, 'failed to free the history of the pruned blocks')
    }
  }

  /** Publishes the progress of `work`, and aborts it when the peer stops. */
  private async tracking<T>(
    stage: SnapshotProgress['stage'],
    work: (report: (records: number) => void) => Promise<T>,
  ): Promise<T> {
    const report = (records: number): void => {
      if (this.committer.failure !== undefined) throw this.committer.failure
      const progress = { channel: this.channel, stage, records }
      this.stages.set(stage, progress)
      this.log(progress)
    }
    try {
      report(0)
      return await work(report)
    } finally {
      this.stages.delete(stage)
    }
  }

  private async open(block: number): Promise<LedgerSnapshot> {
    const { openStoredSnapshot } = await import('./snapshot-files.ts')
    const folder = this.folder('completed', block)
    return new LedgerSnapshot(await openStoredSnapshot(this.disk, folder), this.disk.realPath(folder))
  }

  private folder(kind: 'completed' | 'pending' | 'temp', block?: number): string {
    return `snapshots/${kind}/${this.channel}${block === undefined ? '' : `/${block}`}`
  }
}

function badRequest(message: string, block: number | undefined): SnapshotError {
  return new SnapshotError('SNAPSHOT_BAD_REQUEST', message, { block })
}

function hex(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString('hex')
}
