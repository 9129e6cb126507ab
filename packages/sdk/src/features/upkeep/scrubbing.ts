// How a node finds and repairs damage to the files of an open channel. A network in memory has none of this, and does not load it.

import { ledgerFolder } from '@heddle/api/internal/files/data-folder'
import { coreToken } from '@heddle/api/internal/ports/tokens'
import { sleep } from '@heddle/api/utilities'
import { Tokens } from '@heddle/core'
import { isBlockDamage } from '@heddle/core/internal/commit/errors'
import type { Resolved } from '@heddle/core/internal/compose/provider'
import { stop, useFactory } from '@heddle/core/internal/compose/provider'
import type { SnapshotInfo } from '@heddle/core/internal/extension-points/ledger-base'
import { notRunning } from '@heddle/core/internal/node/errors'
import { PeerChannelToken } from '@heddle/core/internal/node/peer/peer-channel'
import { OrderedChainToken } from '@heddle/core/internal/order/ordered-chain'
import { OrderingHostToken } from '@heddle/core/internal/order/ordering-host'
import { TrustedMspsToken } from '@heddle/core/internal/private-data/distribution/trusted-msps'
import { OPEN, peerRepairOf, repairOf, scratchState } from './repair-deps.ts'
import type { BlockRepairDeps } from './scrub/block-repair.ts'
import { damagedStore } from './scrub/errors.ts'
import type { Scrubber, ScrubberDeps } from './scrub/scrubber.ts'

const REPAIR_POLL_MS = 500

/** The scrub of one channel. */
interface Scrub {
  /** Undefined in a network in memory. */
  readonly scrubber?: Scrubber
  /** Only on a peer. */
  readonly checkSnapshot?: (snapshot: SnapshotInfo) => Promise<boolean>
  stop(): Promise<void>
}

export const ScrubToken = coreToken<Scrub>('Scrub')

const NO_SCRUB: Scrub = { stop: async () => {} }

/** @param failed rejects when the channel halts */
async function startScrub(
  { node, config, environment, blocks, record, supervision }: Resolved<typeof OPEN>,
  failed: Promise<never>,
  deps: BlockRepairDeps & Pick<ScrubberDeps, 'halt' | 'ledger'>,
): Promise<Scrub> {
  const { Scrubber } = await import('./scrub/scrubber.ts')
  const scrubber = new Scrubber({ ...deps, record, metrics: environment.metrics, limits: config.limits })
  let isStopping = false
  async function restartIfCurable(error: Error): Promise<void> {
    const store = damagedStore(error)
    if (store !== undefined)
      await (record.data.damaged?.includes(store) === true ? record.update({}) : deps.found(error.message, error))
    else if ([error, error.cause].some(isBlockDamage) && blocks.damage !== undefined)
      // An earlier restart would only meet the damaged block again.
      while (blocks.damage !== undefined && !scrubber.signal.aborted) await sleep(deps.clock, REPAIR_POLL_MS, scrubber.signal)
    else return
    if (record.mayRebuild && !isStopping) supervision.restart()
  }
  let recording: Promise<void> | undefined
  failed.catch((error: Error) => {
    recording = restartIfCurable(error).catch((err) => deps.logger.error({ err }, 'failed to record damage'))
  })
  return {
    scrubber,
    async stop() {
      isStopping = true
      await scrubber.stop(notRunning(node.role, node.name))
      await recording
    },
  }
}

export const PEER_SCRUB = useFactory(
  ScrubToken,
  { ...OPEN, peer: PeerChannelToken, ledger: Tokens.PeerLedger, history: Tokens.HistoryStore, trust: TrustedMspsToken },
  {
    async create(components) {
      const { peer, ledger, history, record, trust, environment } = components
      if (environment.disk.realPath('') === undefined) return NO_SCRUB
      const { PeerScrub } = await import('./scrub/peer-scrub.ts')
      const { committer, privateData } = peer
      const repair = await peerRepairOf(components, components, { ledger, committer })
      const scratch = scratchState(environment.disk, `${ledgerFolder(ledger.channel)}/scrub`)
      const others = { reconcile: () => privateData.reconcile(), checkTrust: () => trust.checkFile() }
      const peerScrub = new PeerScrub({ ...repair, ...others, ledger, history, record, scratch })
      const halt = (error: Error): void => void committer.halt(error)
      const scrub = await startScrub(components, committer.failed, { ...repair, halt, ledger: peerScrub })
      return { ...scrub, checkSnapshot: (snapshot) => peerScrub.checkSnapshot(snapshot, scrub.scrubber!) }
    },
    stop,
  },
)

export const ORDERER_SCRUB = useFactory(
  ScrubToken,
  { ...OPEN, host: OrderingHostToken, chain: OrderedChainToken },
  {
    create(components) {
      const { host, chain, environment } = components
      if (environment.disk.realPath('') === undefined) return NO_SCRUB
      return startScrub(components, host.failed, { ...repairOf(components, components), halt: (error) => chain.halt(error) })
    },
    stop,
  },
)
