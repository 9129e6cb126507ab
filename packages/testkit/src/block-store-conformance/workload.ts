import type { BlockStore } from '@heddle/api/block-store'
import { Block } from '@heddle/api/ledger'
import type { Workload } from '../faults/store-rules.ts'
import { observed } from '../intercepted.ts'
import { RandomData } from '../random-data.ts'
import { sampleEnvelope } from './chain.ts'
import { blockReads, compare } from './model.ts'

/** Returns appends that add, in turn, one block and two. */
export function blockWorkload(isLarge = false): Workload<BlockStore> {
  const width = isLarge ? 300 : 2
  const blocks: Block[] = []
  const content = (number: number): Uint8Array => new RandomData(`block ${number}`).bytes(48)
  const chain = (length: number): Block[] => {
    for (let number = blocks.length; number < length; number++) {
      const bytes = content(number)
      const data = Array.from({ length: width }, (_, i) => sampleEnvelope(`tx-${number}-${i}`, bytes))
      blocks.push(
        Block.create(number, blocks.at(-1)?.hash() ?? new Uint8Array(0), data).withMetadata({ 2: new Uint8Array(width) }),
      )
    }
    return blocks.slice(0, length)
  }
  return {
    mayLoseWrites: false,
    position: async ({ height }) => height,
    async write(store, at, onRead) {
      const next = chain(at + (at % 3 === 0 ? 1 : 2))
        .slice(at)
        .map((block) => (onRead === undefined ? block : observed(block, onRead)))
      await (next.length === 1 ? store.append(next[0]!) : store.appendAll(next))
      return at + next.length
    },
    async verify(store, isInDoubt) {
      const { height } = store
      // `height` is synchronous, so after a lost response it may lag behind the lookups.
      await compare(store, chain(isInDoubt ? height : height + 2), height, Math.max(height - 3, 0))
      return height
    },
    reads: (store, at) => blockReads(store, chain(at)),
    // Damage to the last write cannot be told from an interrupted write.
    sample: () => content(0),
  }
}
