import type { EnvelopeView } from '@heddle/api/ledger'
import { TransferWindow } from '../../batching/transfer-window.ts'
import type { PieceRequest } from '../format/messages.ts'
import { FETCH_WINDOW_BYTES } from '../limits.ts'

/** An envelope that another consenter has named and this one lacks. */
export interface Want {
  readonly id: string
  readonly holders: number[]
  readonly downloads: Map<Source, Download>
  /** The proposed batches that wait for it. */
  needs: { readonly height: number; readonly found: (envelope: EnvelopeView) => void }[]
  /** How often a source was asked for its first piece, and when that last counted. */
  starts: number
  startedAt?: number
  /** Set while it is being validated for the pool. */
  envelope?: EnvelopeView
  /** The holders to whose quotas that validation is charged. */
  readonly charged: number[]
}

/** The transfer of one envelope from one source. Pieces of different sources are not mixed, so that a false one can be blamed. */
export interface Download {
  readonly want: Want
  readonly source: Source
  /** Its queue, if the source has announced the envelope. */
  queue: Set<Download> | undefined
  dueAt: number
  /** Undefined until the first request. */
  pieces: Uint8Array[] | undefined
  received: number
}

/** A request in flight. `load` is its length plus what was in flight ahead of it. */
export interface Outstanding extends PieceRequest {
  readonly askedAt: number
  readonly load: number
  repeatAt: number
}

export class Source {
  readonly window = new TransferWindow(FETCH_WINDOW_BYTES)
  /** The downloads of the batches that it has proposed. */
  readonly proposed = new Set<Download>()
  /**
   * Those of the other envelopes that it has announced, by when they are due. Its own clients' come first, because a faulty consenter can
   * give it any number of others. Large ones come one at a time, so that small ones pass and the memory for pieces is bounded.
   */
  readonly announced = [true, false].flatMap((isOwn) =>
    [true, false].map((isLarge) => ({ isOwn, isLarge, queue: new Set<Download>() })),
  )
  readonly outstanding = new Map<Download, Outstanding>()
  outstandingBytes = 0
  readonly id: number

  constructor(id: number) {
    this.id = id
  }
}

export function downloadOf(want: Want, source: Source, dueAt: number): Download {
  const download = want.downloads.get(source) ?? { want, source, queue: undefined, dueAt, pieces: undefined, received: 0 }
  want.downloads.set(source, download)
  return download
}

/** Returns the number of sources that are sending an envelope. */
export function startedOf({ downloads }: Want): number {
  return downloads.values().reduce((count, { pieces }) => count + Number(pieces !== undefined), 0)
}
