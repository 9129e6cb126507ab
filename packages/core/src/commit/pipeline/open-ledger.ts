import type { IdentityProvider } from '@heddle/api'
import { yieldToEventLoop } from '@heddle/api/internal/concurrency/yield'
import { coreToken } from '@heddle/api/internal/ports/tokens'
import type { Block } from '@heddle/api/ledger'
import { BlockMetadataIndex } from '@heddle/api/model'
import type { Environment } from '@heddle/api/utilities'
import { withListsFromChain } from '../../channel/config/earlier-lists.ts'
import type { CommitGuard } from '../../extension-points/commit-guard.ts'
import type { LedgerBases } from '../../extension-points/ledger-base.ts'
import { checkGenesis } from '../../node/open-chain.ts'
import { CONFIG_KEY, CONFIG_NAMESPACE } from '../../validate/config-state.ts'
import { PeerLedgerError } from '../errors.ts'
import type { PeerLedgerDeps } from '../peer-ledger.ts'
import { PeerLedger } from '../peer-ledger.ts'
import type { CommitSettings, CommitterOptions } from './commit-options.ts'
import { intactBlock } from './intact-block.ts'

/** What a peer starts a channel's ledger from, if it has none yet. */
export interface LedgerOrigin {
  /** Undefined if the process knows the channel only from a snapshot. */
  readonly genesis: Block | undefined
  /** Returns the later config block with which the organization has joined, possibly after this process started. */
  readonly readJoinBlock?: () => Promise<Block | undefined>
  readonly onReplay?: PeerLedgerDeps['onReplay']
}

export const LedgerOriginToken = coreToken<LedgerOrigin>('LedgerOrigin')

/**
 * Opens a ledger and recovers it after a crash. A new ledger starts from its origin.
 *
 * @throws PeerLedgerError, NodeError NODE_WRONG_GENESIS
 */
export async function openLedger(
  deps: PeerLedgerDeps & { readonly node: string; readonly guard: CommitGuard; readonly bases: LedgerBases },
  { genesis, onReplay }: LedgerOrigin,
): Promise<PeerLedger> {
  const { node, channel, blocks, state, guard, bases } = deps
  const base = await bases.open(blocks.height === 0 && (await state.savePoint()) === undefined)
  if (base === undefined && genesis === undefined)
    throw new PeerLedgerError('PEER_LEDGER_NO_SNAPSHOT', `${node} has other data of channel ${channel}, or lost its snapshot`, {
      channel,
    })
  // A snapshot of the genesis block, such as a fork, need not replace that block.
  if (genesis !== undefined && blocks.height === 0 && base?.info.blockHash === Buffer.from(genesis.hash()).toString('hex'))
    await blocks.append(genesis.withMetadata({ [BlockMetadataIndex.TRANSACTIONS_FILTER]: new Uint8Array(genesis.data.length) }))
  const ledger = await PeerLedger.open({ ...deps, base, onReplay })
  await guard.opened(ledger.height)
  if (genesis !== undefined && ledger.first === 0)
    await (ledger.height === 0 ? ledger.commitGenesis(genesis) : checkGenesis(blocks, genesis, node, channel))
  return ledger
}

/** Reads from an open ledger where its committer has to continue. */
export async function committerOptions(deps: {
  readonly ledger: PeerLedger
  readonly provider: IdentityProvider
  readonly environment: Environment
  readonly settings: CommitSettings
  readonly origin: LedgerOrigin
}): Promise<CommitterOptions> {
  const { ledger, provider, environment, settings, origin } = deps
  const joinBlock = await origin.readJoinBlock?.()
  const chain = { height: () => ledger.height, block: (number: number) => intactBlock(ledger, number) }
  const base = async () => ledger.baseContent?.nodeLists()
  return {
    config: await withListsFromChain(await ledger.config(provider), chain, base),
    configBlock: await lastConfigBlock(ledger),
    joinBlock,
    storedAtJoin: joinBlock && (await intactBlock(ledger, joinBlock.number)),
    ...settings,
    ...(environment.disk.realPath('') === undefined ? {} : { yieldToEventLoop }),
  }
}

async function lastConfigBlock({ state }: PeerLedger): Promise<number> {
  return (await state.get(CONFIG_NAMESPACE, CONFIG_KEY))!.version.blockNumber
}
