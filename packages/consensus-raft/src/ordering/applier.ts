import type { Decision, LeaderPipeline, Tip } from '@heddle/consensus-kit'
import type { Entry } from '../core/types.ts'
import { blockMetadata } from '../membership/consenters.ts'
import { type ConsenterIds, decodeBatch, decodeConfig } from './entry-payload.ts'
import { RaftError } from './errors.ts'

export interface ApplierDeps {
  readonly pipeline: LeaderPipeline
  /** Entries up to this index are already in the chain. */
  readonly appliedIndex: number
  /** Returns the current consenter ids for block metadata. */
  readonly ids: () => ConsenterIds
  /** Called when the blocks up to entry `index` (block `tip`) are durable, with the payload bytes since the last call. */
  readonly durable: (index: number, tip: Tip, bytes: number) => void
  readonly failed: (error: Error) => void
}

interface PendingWrite {
  readonly index: number
  readonly bytes: number
  readonly tip: Tip
  isDurable: boolean
}

/** Turns committed entries into blocks exactly once, skipping entries that are already in the chain. */
export class Applier {
  private readonly deps: ApplierDeps
  private lastApplied: number
  private readonly pendingWrites: PendingWrite[] = []

  constructor(deps: ApplierDeps) {
    this.deps = deps
    this.lastApplied = deps.appliedIndex
  }

  /** Entries up to this index are in the chain or produce no block. */
  get appliedIndex(): number {
    return this.lastApplied
  }

  /** Skips to the entry at `index`, whose block was pulled from another orderer. */
  skipTo(index: number, durable: Promise<void>): void {
    if (index <= this.lastApplied) return
    this.lastApplied = index
    this.push(index, 0, durable)
  }

  apply(entry: Entry): void {
    const { index, term, kind, payload } = entry
    const hasNewBlock = index > this.lastApplied && kind !== 'empty'
    this.lastApplied = Math.max(this.lastApplied, index)
    const decided = this.deps.pipeline.commit(term, hasNewBlock ? this.decisionOf(entry) : undefined)
    this.push(index, hasNewBlock ? payload.length : 0, decided?.durable)
  }

  private decisionOf({ index, kind, payload }: Entry): Decision {
    const isConfig = kind === 'config'
    const config = isConfig ? decodeConfig(payload) : undefined
    const envelopes = isConfig ? config && [config.envelope] : decodeBatch(payload)
    if (envelopes === undefined)
      throw new RaftError('RAFT_ENTRY_UNREADABLE', `this version cannot decode entry ${index}`, { index })
    return { batch: { envelopes, isConfig }, consenterMetadata: blockMetadata(config?.consenters ?? this.deps.ids(), index) }
  }

  /** Tracks durability in order, because the log may be compacted only up to the first block that is not yet durable. */
  private push(index: number, bytes: number, durable: Promise<void> | undefined): void {
    const write: PendingWrite = { index, bytes, tip: this.deps.pipeline.host.tip, isDurable: durable === undefined }
    this.pendingWrites.push(write)
    if (durable === undefined) {
      this.advance()
      return
    }
    durable.then(
      () => {
        write.isDurable = true
        this.advance()
      },
      (error) => this.deps.failed(error),
    )
  }

  private advance(): void {
    let bytes = 0
    let last: PendingWrite | undefined
    while (this.pendingWrites[0]?.isDurable === true) {
      const first = this.pendingWrites.shift()!
      if (last === undefined || first.index > last.index) last = first
      bytes += first.bytes
    }
    if (last !== undefined) this.deps.durable(last.index, last.tip, bytes)
  }
}
