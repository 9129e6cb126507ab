import type { BlockStore } from '@heddle/api/block-store'
import type { Block } from '@heddle/api/ledger'
import { TxValidationCode } from '@heddle/api/ledger'
import { BlockMetadataIndex } from '@heddle/api/model'
import { ConsortiumError } from './consortium-errors.ts'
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

/**
 * Checks a validated block against the config block with which the organization has joined, if it has that number.
 *
 * @param flags the validation codes. An invalid config transaction leaves the unchecked config in effect.
 * @throws ConsortiumError CONSORTIUM_FOREIGN_BLOCK
 */
export function checkJoinBlock(
  channel: string,
  joinBlock: Block | undefined,
  block: Block,
  flags = block.metadataAt(BlockMetadataIndex.TRANSACTIONS_FILTER),
): void {
  const isApplied = flags[0] === TxValidationCode.VALID
  if (block.number !== joinBlock?.number || (isApplied && Buffer.compare(block.hash(), joinBlock.hash()) === 0)) return
  const message = `block ${block.number} does not apply the config with which the organization has joined; get the latest config block, join again with --replace and the hashes that other members confirm, and restart the nodes`
  throw new ConsortiumError('CONSORTIUM_FOREIGN_BLOCK', message, { channel })
}
