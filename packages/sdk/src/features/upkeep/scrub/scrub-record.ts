import { readCheckedJson, writeCheckedJson } from '@heddle/api/internal/files/checked-json'
import { ledgerFolder } from '@heddle/api/internal/files/data-folder'
import { type Disk, type Logger, Mutex } from '@heddle/api/utilities'
import type { DerivedStore } from '@heddle/core/internal/extension-points/store-guard'

/** A pass lists this many findings. */
const MAX_FINDINGS = 20
/** Further rebuilds without a clean pass in between would only hide a failing machine. */
const MAX_REBUILDS = 10

/** How far a pass is. The reference state records its own height. */
type ScrubPosition =
  | { readonly stage: 'blocks'; readonly block: number }
  | { readonly stage: 'replay' | 'deletions'; readonly end: number }
  | { readonly stage: 'state'; readonly namespace: string; readonly key: string }

/** What the scrub of one channel remembers across restarts. */
export interface ScrubData {
  /** When the last complete pass ended, in milliseconds since 1970, and the damage that was found since the one before. */
  readonly lastPass?: { readonly endedAt: number; readonly found: readonly string[] } | undefined
  /** The damage that was found since then. */
  readonly found?: readonly string[] | undefined
  readonly position?: ScrubPosition | undefined
  /** Whether a pass must run at once, because only that can make up for lost private data. */
  readonly isDue?: true | undefined
  /** The stores that the next start discards. */
  readonly damaged?: readonly DerivedStore[] | undefined
  /** How many stores were discarded since the last complete pass. */
  readonly rebuilds?: number | undefined
  /** When the blocks must be validated again: at once after damage to the state, and in the next pass if it was replaced for an unknown reason. */
  readonly mustValidate?: 'now' | 'later' | undefined
  /** The first block for which that has given another result. */
  readonly verdict?: { readonly block: number; readonly message: string } | undefined
}

export const scrubRecordFile = (channel: string): string => `${ledgerFolder(channel)}/scrub.json`

/** The file `scrub.json` of a ledger. It is written only once there is something to remember. */
export class ScrubRecord {
  private readonly mutex = new Mutex()

  private constructor(
    private readonly disk: Disk,
    private readonly path: string,
    public data: ScrubData,
  ) {}

  /** A damaged record costs a pass with validation, which finds the rest again. */
  static async open(disk: Disk, channel: string): Promise<ScrubRecord> {
    const path = scrubRecordFile(channel)
    const exists = disk.realPath(path) !== undefined && (await disk.exists(path))
    const damaged: ScrubData = { mustValidate: 'now', found: ['the record of the scrub was damaged'] }
    return new ScrubRecord(disk, path, exists ? ((await readCheckedJson<ScrubData>(disk, path)) ?? damaged) : {})
  }

  /** Whether the node may rebuild one more store by itself. */
  get mayRebuild(): boolean {
    return (this.data.rebuilds ?? 0) < MAX_REBUILDS
  }

  /** The change is visible at once, and durable when the promise resolves. */
  update(change: ScrubData): Promise<void> {
    this.data = { ...this.data, ...change }
    return this.mutex.run(() => writeCheckedJson(this.disk, this.path, this.data))
  }

  /** Records a finding, and the store that must be rebuilt because of it. */
  addFinding(finding: string, store?: DerivedStore): Promise<void> {
    const { found = [], damaged = [] } = this.data
    return this.update({
      found: [
        ...new Set([...found, store === undefined ? finding : `${finding} (the ${store} is rebuilt from the blocks)`]),
      ].slice(0, MAX_FINDINGS),
      ...(store && { damaged: [...new Set([...damaged, store])], position: undefined }),
      ...(store === 'state' && { mustValidate: 'now' }),
    })
  }

  /** Records that the state is built again. Whoever has asked for that may have seen damage, of which only the stored results now have a trace. */
  async noteNewState(): Promise<void> {
    if (this.disk.realPath(this.path) !== undefined)
      await this.update({ mustValidate: this.data.mustValidate ?? 'later', position: undefined })
  }

  /** Discards a store that was found to be damaged, before it is opened. The ledger then rebuilds it from the blocks. */
  async discardIfDamaged(store: DerivedStore, discard: () => Promise<unknown> | undefined, logger: Logger): Promise<void> {
    if (this.data.damaged?.includes(store) !== true) return
    logger.warn({ store }, 'discarding a damaged store, and rebuilding it from the blocks')
    await discard()
    const { damaged, rebuilds = 0 } = this.data
    await this.update({ damaged: damaged!.filter((each) => each !== store), rebuilds: rebuilds + 1 })
  }
}
