import type { IdentityProvider } from '@heddle/api'
import type { BlockStore } from '@heddle/api/block-store'
import type { Block } from '@heddle/api/ledger'
import { ConfigEnvelope, ConsensusType } from '@heddle/api/model'
import type { OrderingConfig } from '@heddle/api/ordering-service'
import { OrderError } from '@heddle/api/ordering-service'
import { channelConfigFromBlock } from '../channel/config/load-config.ts'
import { tipOf } from './block-assembly.ts'

/**
 * A run of blocks that one consensus type orders. It is identified by the block that precedes them: the genesis block, or the config
 * block that changed the type (the handover block).
 */
export interface Epoch {
  readonly number: number
  readonly hash: Uint8Array
  /** The time that the block's author gave to it, in milliseconds since 1970. Fabric and release 0.4 round it down to a second. */
  readonly time: number
  readonly config: OrderingConfig
}

/** Returns the epoch that follows a genesis or handover block. */
export function epochAfter(block: Block, config: OrderingConfig): Epoch {
  const { seconds = 0, nanos = 0 } = block.envelope(0).channelHeader.timestamp ?? {}
  return { number: block.number, hash: block.hash(), time: Number(seconds) * 1000 + nanos / 1e6, config }
}

/** A handover block that has just been added to the chain. */
export interface Handover {
  readonly block: Block
  /** Resolves when the block is on stable storage. */
  readonly durable: Promise<void>
  /** The last configuration of the epoch that the block ends. */
  readonly previous: OrderingConfig
}

/**
 * Returns the epoch of a config block. It reads only the epoch's config blocks and their parents.
 *
 * @throws OrderError ORDER_CHAIN_EMPTY
 */
export async function findEpoch(
  store: BlockStore,
  configBlock: Block,
  config: OrderingConfig,
  provider: IdentityProvider,
): Promise<Epoch> {
  const read = async (number: number): Promise<Block> => {
    const block = await store.get(number)
    if (block === undefined) throw new OrderError('ORDER_CHAIN_EMPTY', `no block ${number}`, { number })
    return block
  }
  let first = configBlock
  while (first.number > 0) {
    const earlier = await read(Math.min(tipOf(await read(first.number - 1)).lastConfig, first.number - 1))
    if (consensusTypeOf(earlier) !== config.consensusType) break
    first = earlier
  }
  return epochAfter(first, first === configBlock ? config : channelConfigFromBlock(first, provider).ordering)
}

/** Reads the type without loading the configuration, which would parse every certificate in it. */
function consensusTypeOf(configBlock: Block): string {
  const orderer = ConfigEnvelope.decode(configBlock.envelope(0).data).config?.channelGroup?.groups.get('Orderer')
  return ConsensusType.decode(orderer?.values.get('ConsensusType')?.value ?? new Uint8Array(0)).type
}

/**
 * Returns `next` as the plugin of `current` sees it. A handover looks like a config update that leaves consensus unchanged, so no
 * plugin has to understand the metadata of another.
 */
export function withinEpoch(current: OrderingConfig, next: OrderingConfig): OrderingConfig {
  if (current.consensusType === next.consensusType) return next
  return { ...current, sequence: next.sequence, batchSize: next.batchSize, batchTimeout: next.batchTimeout }
}
