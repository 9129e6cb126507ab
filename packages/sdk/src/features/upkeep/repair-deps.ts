// What the repair of a channel needs, whether that is open or not.

import { ledgerFolder } from '@heddle/api/internal/files/data-folder'
import { type Disk, DiskError, realClock } from '@heddle/api/utilities'
import { Tokens } from '@heddle/core'
import { Context } from '@heddle/core/internal/compose/context'
import type { Resolved } from '@heddle/core/internal/compose/provider'
import { NodeDepsToken, SupervisionToken } from '../../nodes/node-deps.ts'
import { readRecovery, writeRecovery } from '../recovery/recovery-file.ts'
import { retainedSnapshot } from '../snapshots/base.ts'
import { DiskWatchToken } from './disk-watch.ts'
import type { BlockRepairDeps } from './scrub/block-repair.ts'
import { damagedStore } from './scrub/errors.ts'
import type { PeerResultsDeps } from './scrub/peer-results.ts'
import type { ScratchState } from './scrub/reference-state.ts'
import { ScrubRecordToken } from './store-guard.ts'

/** A replay reads few keys twice. */
const REFERENCE_OPTIONS = { cacheBytes: 1 << 20, blockCacheBytes: 4 << 20, writeBufferBytes: 4 << 20 }
/** The scrub leaves the smaller of these to commits and their compactions. */
const RESERVED_BYTES = 1 << 30
const RESERVED_SHARE = 0.02

export const NODE = {
  channel: Tokens.ChannelName,
  node: Context.Node,
  config: Context.Config,
  environment: Tokens.Environment,
  provider: Tokens.IdentityProvider,
  supervision: SupervisionToken,
  deps: NodeDepsToken,
  disk: DiskWatchToken,
}
export const OPEN = { ...NODE, blocks: Tokens.BlockStore, record: ScrubRecordToken }

type Node = Resolved<typeof NODE>
type Stores = Pick<Resolved<typeof OPEN>, 'blocks' | 'record'>

export function repairOf(node: Node, { blocks, record }: Stores): BlockRepairDeps {
  const { channel, provider, environment, deps } = node
  const { transport, clock, metrics } = environment
  const logger = environment.logger.child({ subsystem: 'scrub', channel })
  const names = (nodes: readonly { readonly name: string }[]) => nodes.map(({ name }) => name)
  const orderers = () => [...(deps.channels.get(channel)?.orderers ?? []), ...names(deps.directory.orderers(channel))]
  return {
    ...{ channel, provider, transport, blocks, logger, clock: realClock(clock), genesis: deps.channels.get(channel)?.genesis },
    sources: () => [...orderers(), ...names(deps.directory.peers(channel))],
    // An orderer that has only a peer's word for the end of its chain must find the longest one.
    onUnconfirmed: async (source) => node.node.role === 'peer' || orderers().includes(source) || markRestored(node),
    found(finding, error) {
      logger.warn({ finding }, 'the scrub has found damage')
      metrics.counter('heddle_scrub_findings_total', 'Damage that the node has found in its files.', { channel }).add()
      return record.addFinding(finding, damagedStore(error))
    },
  }
}

export async function markRestored({ environment: { disk }, channel }: Node): Promise<void> {
  await writeRecovery(disk, channel, { lost: undefined, ...(await readRecovery(disk, channel)), isRestored: true })
}

export async function peerRepairOf(node: Node, stores: Stores, open?: PeerResultsDeps['open']) {
  const { PeerResults } = await import('./scrub/peer-results.ts')
  const { channel, environment } = node
  const base = () => retainedSnapshot(environment.disk, channel)
  const checkRoom = (): void => {
    const { freeBytes = 0, totalBytes = 0 } = node.disk.status
    if (freeBytes < Math.min(RESERVED_BYTES, totalBytes * RESERVED_SHARE))
      throw new DiskError('DISK_FULL', 'the disk is nearly full')
  }
  const repair = repairOf(node, stores)
  const scratch = scratchState(environment.disk, `${ledgerFolder(channel)}/repair`)
  return { ...repair, base, checkRoom, results: new PeerResults({ ...repair, base, scratch, checkRoom, open }) }
}

export function scratchState(disk: Disk, folder: string): ScratchState {
  async function open() {
    const { LevelStateDB } = await import('@heddle/storage/internal/state-db/level/level-state-db')
    await disk.makeFolder(folder)
    const state = new LevelStateDB(disk.realPath(folder)!, REFERENCE_OPTIONS)
    await state.open()
    return state
  }
  return { open, remove: () => disk.remove(folder) }
}
