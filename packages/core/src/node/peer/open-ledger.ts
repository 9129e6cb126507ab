import type { IdentityProvider } from '@heddle/api'
import { yieldToEventLoop } from '@heddle/api/internal/concurrency/yield'
import { coreToken } from '@heddle/api/internal/ports/tokens'
import type { Block } from '@heddle/api/ledger'
import { BlockMetadataIndex } from '@heddle/api/model'
import type { StateDBProvider } from '@heddle/api/state-db'
import type { Disk, Environment } from '@heddle/api/utilities'
import { withListsFromChain } from '../../channel/config/earlier-lists.ts'
import { PeerLedgerError } from '../../flow/commit/errors.ts'
import { assertSupportsSnapshots, PeerLedger, type PeerLedgerDeps } from '../../flow/commit/peer-ledger.ts'
import { storeDamaged } from '../../flow/scrub/errors.ts'
import type { SnapshotReader } from '../../flow/snapshot/snapshot-reader.ts'
import { CONFIG_KEY, CONFIG_NAMESPACE } from '../../flow/validate/config-state.ts'
import { checkGenesis } from '../open-chain.ts'
import type { CommitterOptions } from './committer.ts'
import { type CommitSettings } from './committer.ts'
import type { BlockAttempts } from './deaths/block-attempts.ts'
import { intactBlock } from './intact-block.ts'
import { retainedSnapshot } from './snapshots/base.ts'
import type { SnapshotProgress } from './snapshots/ledger-snapshot.ts'

/** What a peer starts a channel's ledger from, if it has none yet. */
export interface LedgerOrigin {
  /** Undefined if the process knows the channel only from a snapshot. */
  readonly genesis: Block | undefined
  /** Returns the later config block with which the organization has joined, possibly after this process started. */
  readonly readJoinBlock?: () => Promise<Block | undefined>
  /** Stores a base snapshot, which takes precedence over the genesis block, and returns it. */
  readonly createBase?: (() => Promise<SnapshotReader>) | undefined
  /** It may throw to abort. */
  readonly progress: (stage: SnapshotProgress['stage'], records: number) => void
  readonly onReplay?: PeerLedgerDeps['onReplay']
  readonly attempts?: BlockAttempts
}

export const LedgerOriginToken = coreToken<LedgerOrigin>('LedgerOrigin')

/**
 * Opens a ledger and recovers it after a crash. A new ledger starts from its origin.
 *
 * @throws PeerLedgerError, NodeError NODE_WRONG_GENESIS, SnapshotError
 */
export async function openLedger(
  deps: PeerLedgerDeps & { readonly node: string; readonly disk: Disk },
  { genesis, createBase, progress, onReplay, attempts }: LedgerOrigin,
): Promise<PeerLedger> {
  const { disk, node, channel, blocks, state } = deps
  let base = await retainedSnapshot(disk, channel)
  if (base === undefined && createBase !== undefined && blocks.height === 0 && (await state.savePoint()) === undefined) {
    assertSupportsSnapshots(blocks)
    base = await createBase()
  }
  if (base === undefined && genesis === undefined)
    throw new PeerLedgerError('PEER_LEDGER_NO_SNAPSHOT', `${node} has other data of channel ${channel}, or lost its snapshot`, {
      channel,
    })
  // A snapshot of the genesis block, such as a fork, need not replace that block.
  if (genesis !== undefined && blocks.height === 0 && base?.info.blockHash === Buffer.from(genesis.hash()).toString('hex'))
    await blocks.append(genesis.withMetadata({ [BlockMetadataIndex.TRANSACTIONS_FILTER]: new Uint8Array(genesis.data.length) }))
  const ledger = await PeerLedger.open({
    ...deps,
    base,
    onReplay,
    attempts,
    onImport: (keys) => progress('importing', keys),
  })
  await attempts?.opened(ledger.height)
  if (genesis !== undefined && ledger.first === 0)
    await (ledger.height === 0 ? ledger.commitGenesis(genesis) : checkGenesis(blocks, genesis, node, channel))
  return ledger
}

/**
 * Empties the state of a channel.
 *
 * @throws ScrubError SCRUB_STORE_DAMAGED if the plugin cannot, and an operator has not
 */
export async function discardState(stores: StateDBProvider, channel: string): Promise<void> {
  const state = await (stores.openStaging?.(channel) ?? stores.open(channel))
  try {
    await state.open?.()
    if ((await state.savePoint()) !== undefined)
      throw storeDamaged('state', `its plugin cannot replace it; empty its store of channel ${channel}`)
  } finally {
    await state.close()
  }
  await stores.promoteStaging?.(channel)
}

/** Reads from an open ledger where its committer has to continue. */
export async function committerOptions(
  ledger: PeerLedger,
  provider: IdentityProvider,
  { disk }: Environment,
  settings: CommitSettings,
  { readJoinBlock, attempts }: LedgerOrigin,
): Promise<CommitterOptions> {
  const joinBlock = await readJoinBlock?.()
  const chain = { height: () => ledger.height, block: (number: number) => intactBlock(ledger, number) }
  const base = async () => (await retainedSnapshot(disk, ledger.channel))?.nodeLists()
  return {
    config: await withListsFromChain(await ledger.config(provider), chain, base),
    configBlock: await lastConfigBlock(ledger),
    joinBlock,
    attempts,
    storedAtJoin: joinBlock && (await intactBlock(ledger, joinBlock.number)),
    ...settings,
    ...(disk.realPath('') === undefined ? {} : { yieldToEventLoop }),
  }
}

async function lastConfigBlock({ state }: PeerLedger): Promise<number> {
  return (await state.get(CONFIG_NAMESPACE, CONFIG_KEY))!.version.blockNumber
}
