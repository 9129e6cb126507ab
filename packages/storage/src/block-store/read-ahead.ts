import type { Block } from '@heddle/api/ledger'
import { BoundedMap } from '@heddle/api/utilities'
import { LRUCache } from 'lru-cache'
import type { BlockIndex } from './block-index.ts'
import { FRAME_HEADER_BYTES } from './frame.ts'
import { type BlockLocation, readFollowing, type Segment } from './segment.ts'

/** The total size of the blocks that wait for their readers. */
const MAX_WAITING_BYTES = 4 << 20
/** A reader's window doubles each time that it is used up, so a reader that stops, or whose blocks are evicted, wastes little. */
const MIN_WINDOW_BYTES = 64 << 10
const MAX_WINDOW_BYTES = 512 << 10
/** The most readers that are recognized as reading one block after the other. */
const MAX_READERS = 64

/** Reads the blocks that a replay will ask for next, which spares each of them a lookup in the index and a read. */
export class ReadAhead {
  private readonly waiting = new LRUCache<number, Block>({ maxSize: MAX_WAITING_BYTES })
  /** The size of each reader's next window, by the block that it will miss next. */
  private readonly windows = new BoundedMap<number, number>(MAX_READERS)
  private generation = 0

  constructor(private readonly index: Pick<BlockIndex, 'block'>) {}

  /** Hands out a block once. A cache would keep it in its decoded form, which the garbage collector then has to copy. */
  take(number: number): Block | undefined {
    const block = this.waiting.peek(number)
    if (block !== undefined) this.waiting.delete(number)
    return block
  }

  /** Takes note of a block that had to be read by itself. It never fails, because the read of each block reports what is wrong with it. */
  async after(number: number, location: BlockLocation, segment: Segment): Promise<void> {
    const window = this.windows.get(number) ?? 0
    this.windows.delete(number)
    const count = window > 2 * location.length ? await this.read(number, location, segment, window).catch(() => 0) : 0
    this.windows.set(number + count + 1, Math.min(Math.max(MIN_WINDOW_BYTES, 2 * window), MAX_WINDOW_BYTES))
  }

  /** Forgets the blocks, including those that are being read, because the files are changing. */
  clear(): void {
    this.generation++
    this.waiting.clear()
  }

  private async read(number: number, { offset, length }: BlockLocation, segment: Segment, window: number): Promise<number> {
    const { generation } = this
    const found = await readFollowing(segment, offset + FRAME_HEADER_BYTES + length, number + 1, window)
    const last = this.index.block(number + found.length)
    if (this.generation !== generation || last?.segment !== segment.index || last.offset !== found.at(-1)?.offset) return 0
    for (const { block, length } of found) this.waiting.set(block.number, block, { size: length })
    return found.length
  }
}
