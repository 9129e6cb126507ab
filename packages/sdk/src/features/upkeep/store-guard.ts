import { ledgerFolder } from '@heddle/api/internal/files/data-folder'
import { coreToken } from '@heddle/api/internal/ports/tokens'
import type { StateDBProvider } from '@heddle/api/state-db'
import type { Provider } from '@heddle/core/internal/compose/provider'
import { later, useFactory } from '@heddle/core/internal/compose/provider'
import { Tokens } from '@heddle/core/internal/compose/tokens'
import { StoreGuardToken } from '@heddle/core/internal/extension-points/store-guard'
import { storeDamaged } from './scrub/errors.ts'
import { ScrubRecord } from './scrub/scrub-record.ts'

export const ScrubRecordToken = coreToken<ScrubRecord>('ScrubRecord')

/** Discards the stores that were found to be damaged, when their channel opens. */
export const STORE_GUARD: readonly Provider[] = [
  useFactory(ScrubRecordToken, { environment: Tokens.Environment, channel: Tokens.ChannelName }, ({ environment, channel }) =>
    ScrubRecord.open(environment.disk, channel),
  ),
  useFactory(
    StoreGuardToken,
    {
      channel: Tokens.ChannelName,
      environment: Tokens.Environment,
      record: ScrubRecordToken,
      blockStores: Tokens.BlockStoreProvider,
      // An orderer has none.
      stateStores: later(Tokens.StateDBProvider),
    },
    ({ channel, environment: { disk, logger }, record, blockStores, stateStores }) => {
      const discard = {
        index: () => blockStores.reindex?.(channel),
        state: () => discardState(stateStores()!, channel),
        history: () => disk.remove(`${ledgerFolder(channel)}/history`),
      }
      return {
        beforeOpen: (store) => record.discardIfDamaged(store, discard[store], logger.child({ channel })),
        beforeRebuild: () => record.noteNewState(),
      }
    },
  ),
]

/**
 * Empties the state of a channel.
 *
 * @throws ScrubError SCRUB_STORE_DAMAGED if the plugin cannot, and an operator has not
 */
async function discardState(stores: StateDBProvider, channel: string): Promise<void> {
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
