import { BoundedMap } from '../../concurrency/bounded-map.ts'
import type { BlockWriteSet, PrivateWriteSet } from '../../ports/private-data.ts'
import type { PrivateDataExchange, WantedWriteSet } from './exchange.ts'

/** Holds the write sets that this peer endorsed in memory until they commit. It sends nothing to other peers. */
export class LocalExchange implements PrivateDataExchange {
  private readonly endorsed = new BoundedMap<string, readonly PrivateWriteSet[]>(10_000)

  async distribute(txId: string, sets: readonly PrivateWriteSet[]): Promise<void> {
    this.endorsed.set(txId, sets)
  }

  async collect(_blockNumber: number, wanted: readonly WantedWriteSet[]): Promise<BlockWriteSet[]> {
    return wanted.flatMap(({ txId, txNumber }) => this.endorsed.get(txId)?.map((set) => ({ ...set, txNumber })) ?? [])
  }
}
