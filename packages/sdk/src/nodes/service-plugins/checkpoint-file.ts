import { writeAtomic } from '@heddle/api/internal/files/write-atomic'
import type { Block } from '@heddle/api/ledger'
import { type Disk, readFile } from '@heddle/api/utilities'
import type { LedgerReader } from '@heddle/core/internal/node/peer/ledger-reader'

const VERSION = 1

/** Records the last block of a channel that a service has handled. The hash ties the record to one chain. */
export class CheckpointFile {
  private readonly path: string

  constructor(
    private readonly disk: Disk,
    private readonly plugin: string,
    service: string,
    channel: string,
  ) {
    // Neither name can contain `@`.
    this.path = `services/${service}@${channel}.json`
  }

  /**
   * Returns the number of the next block to deliver, which is 0 without a record. Returns undefined if the record is damaged, was
   * written for another plugin, or names a block that the ledger does not have.
   *
   * @throws DiskError
   */
  async read(ledger: LedgerReader): Promise<number | undefined> {
    if (!(await this.disk.exists(this.path))) return 0
    const text = (await readFile(this.disk, this.path)).toString()
    const next = Number(/"next":(\d+)/.exec(text)?.[1] ?? 0)
    // A pruned block cannot be compared, but the peer prunes only blocks that its services have handled.
    if (next > 0 && next <= ledger.first && text.includes(`"plugin":${JSON.stringify(this.plugin)}`)) return next
    return text === this.encode(next === 0 ? undefined : await ledger.block(next - 1)) ? next : undefined
  }

  /**
   * Resolves when the record is durable.
   *
   * @param last undefined if no block has been handled
   */
  write(last: Block | undefined): Promise<void> {
    return writeAtomic(this.disk, this.path, Buffer.from(this.encode(last)))
  }

  private encode(last: Block | undefined): string {
    const hash = last && Buffer.from(last.hash()).toString('hex')
    return `${JSON.stringify({ version: VERSION, plugin: this.plugin, next: (last?.number ?? -1) + 1, hash })}\n`
  }
}
