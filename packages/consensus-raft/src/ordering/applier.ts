import type { EnvelopeView } from '@heddle/core/model'
import type { BlockProducer, OrdererChannelInfo, Tip } from '@heddle/core/plugin'
import type { Entry } from '../core/types.ts'
import { blockMetadata } from '../membership/consenters.ts'
import { type ConsenterIds, decodeBatch, decodeConfig } from './entry-payload.ts'
import { RaftError } from './errors.ts'

export interface ApplierDeps {
  readonly host: OrdererChannelInfo & BlockProducer
  /** Entries up to this index are already in the chain. */
  readonly appliedIndex: number
  /** Returns the current consenter ids for block metadata. */
  readonly ids: () => ConsenterIds
  /** Returns the parsed envelope if this node has already parsed these bytes. */
  readonly viewOf: (bytes: Uint8Array) => EnvelopeView | undefined
  readonly decided: (block: DecidedBlock) => void
  /** Called when the blocks up to entry `index` (block `tip`) are durable, with the payload bytes since the last call. */
  readonly durable: (index: number, tip: Tip, bytes: number) => void
  readonly failed: (error: Error) => void
}

/** A block created from a committed entry. */
export interface DecidedBlock {
  readonly number: number
  readonly envelopes: readonly (Uint8Array | EnvelopeView)[]
  readonly isConfig: boolean
  readonly durable: Promise<void>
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

  /** @param views the parsed envelopes, if this node proposed the entry */
  apply(entry: Entry, views: readonly EnvelopeView[] | undefined): void {
    const { index, kind, payload } = entry
    if (index <= this.lastApplied) {
      this.push(index, 0, undefined)
      return
    }
    this.lastApplied = index
    if (kind === 'empty') this.push(index, 0, undefined)
    else this.push(index, payload.length, kind === 'normal' ? this.applyBatch(entry, views) : this.applyConfig(entry, views))
  }

  private applyBatch({ index, payload }: Entry, views: readonly EnvelopeView[] | undefined): Promise<void> {
    const { host, viewOf, ids, decided } = this.deps
    const decoded = views ?? decodeBatch(payload)?.map((bytes) => viewOf(bytes) ?? bytes)
    if (decoded === undefined) throw this.unreadable(index)
    const { number, durable } = host.decide({
      batch: { envelopes: decoded, isConfig: false },
      consenterMetadata: blockMetadata(ids(), index),
    })
    decided({ number, envelopes: decoded, isConfig: false, durable })
    return durable
  }

  private applyConfig({ index, payload }: Entry, views: readonly EnvelopeView[] | undefined): Promise<void> {
    const { host, viewOf, decided } = this.deps
    const config = decodeConfig(payload)
    if (config === undefined) throw this.unreadable(index)
    const envelopes = [views?.[0] ?? viewOf(config.envelope) ?? config.envelope]
    const { number, durable } = host.decide({
      batch: { envelopes, isConfig: true },
      consenterMetadata: blockMetadata(config.consenters, index),
    })
    decided({ number, envelopes, isConfig: true, durable })
    return durable
  }

  /** Tracks durability in order, because the log may be compacted only up to the first block that is not yet durable. */
  private push(index: number, bytes: number, durable: Promise<void> | undefined): void {
    const write: PendingWrite = { index, bytes, tip: this.deps.host.tip, isDurable: durable === undefined }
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

  private unreadable(index: number): RaftError {
    return new RaftError('RAFT_ENTRY_UNREADABLE', `this version cannot decode entry ${index}`, { index })
  }
}
