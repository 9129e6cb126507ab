import { yieldToEventLoop } from '../../adapters/environment/yield.ts'
import { legacyApprovals } from '../../adapters/private-data/legacy-approvals.ts'
import { PeerLedger, type PeerLedgerDeps } from '../../flow/commit/peer-ledger.ts'
import type { Block } from '../../model/block.ts'
import { BlockMetadataIndex, LastConfig, Metadata } from '../../model/messages/common.ts'
import type { BlockStore } from '../../ports/block-store.ts'
import type { Disk } from '../../ports/disk.ts'
import type { Environment } from '../../ports/environment.ts'
import type { IdentityProvider } from '../../ports/identity.ts'
import { checkGenesis } from '../open-chain.ts'
import type { CommitterOptions } from './committer.ts'

/**
 * Opens a ledger and recovers it after a crash. A new ledger starts with the genesis block.
 *
 * @throws PeerLedgerError, NodeError NODE_WRONG_GENESIS
 */
export async function openLedger(
  deps: PeerLedgerDeps & { readonly node: string; readonly disk: Disk },
  genesis: Block,
): Promise<PeerLedger> {
  const ledger = await PeerLedger.open(deps)
  if (ledger.height === 0) await ledger.commitGenesis(genesis)
  else await checkGenesis(deps.blocks, genesis, deps.node, deps.channel)
  await ledger.privateData.importValues(await legacyApprovals(deps.disk))
  return ledger
}

/** Reads from an open ledger where its committer has to continue. */
export async function committerOptions(
  ledger: PeerLedger,
  provider: IdentityProvider,
  { disk }: Environment,
  pendingBlocks: number,
): Promise<CommitterOptions> {
  return {
    config: await ledger.config(provider),
    configBlock: await lastConfigBlock(ledger.blocks),
    pendingBlocks,
    ...(disk.realPath('') === undefined ? {} : { yieldToEventLoop }),
  }
}

/** The orderers state it in the metadata of every block. */
async function lastConfigBlock(blocks: BlockStore): Promise<number> {
  const last = await blocks.get(blocks.height - 1)
  if (last === undefined) return 0
  return Number(LastConfig.decode(Metadata.decode(last.metadataAt(BlockMetadataIndex.LAST_CONFIG)).value).index)
}
