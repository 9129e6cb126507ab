import type { Block } from '../model/block.ts'
import type { BlockStore } from '../ports/block-store.ts'
import { NodeError } from './errors.ts'

/**
 * Appends the genesis block to an empty store, or checks that an existing chain starts with it.
 *
 * @throws NodeError NODE_WRONG_GENESIS
 */
export async function openChain(store: BlockStore, genesis: Block, node: string, channel: string): Promise<void> {
  if (store.height === 0) await store.append(genesis)
  else await checkGenesis(store, genesis, node, channel)
}

/** @throws NodeError NODE_WRONG_GENESIS */
export async function checkGenesis(store: BlockStore, genesis: Block, node: string, channel: string): Promise<void> {
  if ((store.first ?? 0) > 0)
    throw new NodeError('NODE_WRONG_GENESIS', `${node} needs all blocks of channel ${channel}, but has those of a pruned peer`, {
      node,
      channel,
    })
  const first = await store.get(0)
  if (first !== undefined && Buffer.compare(first.hash(), genesis.hash()) === 0) return
  throw new NodeError('NODE_WRONG_GENESIS', `${node} has a different genesis block for channel ${channel}`, { node, channel })
}
