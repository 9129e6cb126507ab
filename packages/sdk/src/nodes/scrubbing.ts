// How a node finds and repairs damage to the files of a channel. A network in memory has none of this, and does not load it.

import { ledgerFolder } from '@heddle/api/internal/files/data-folder'
import { coreToken, type Token } from '@heddle/api/internal/ports/tokens'
import { backoffDelay, type Disk, DiskError, messageOf, realClock, sleep } from '@heddle/api/utilities'
import { Tokens } from '@heddle/core'
import { Context } from '@heddle/core/internal/compose/context'
import { ScrubRecordToken } from '@heddle/core/internal/compose/node'
import { type Provider, type ResolvedByName, useNamed } from '@heddle/core/internal/compose/provider'
import { ChainSupportToken } from '@heddle/core/internal/flow/order/chain-support'
import { OrderingHostToken } from '@heddle/core/internal/flow/order/ordering-host'
import type { BlockRepairDeps } from '@heddle/core/internal/flow/scrub/block-repair'
import { damagedStore, isBlockDamage } from '@heddle/core/internal/flow/scrub/errors'
import type { PeerResultsDeps } from '@heddle/core/internal/flow/scrub/peer-results'
import type { ScratchState } from '@heddle/core/internal/flow/scrub/reference-state'
import { ScrubRecord } from '@heddle/core/internal/flow/scrub/scrub-record'
import type { Scrubber, ScrubberDeps } from '@heddle/core/internal/flow/scrub/scrubber'
import { SnapshotError } from '@heddle/core/internal/flow/snapshot/errors'
import { DiskWatchToken } from '@heddle/core/internal/node/disk-watch'
import { notRunning } from '@heddle/core/internal/node/errors'
import { readRecovery, writeRecovery } from '@heddle/core/internal/node/orderer/recovery-file'
import { PeerChannelToken } from '@heddle/core/internal/node/peer/peer-channel'
import { TrustedMspsToken } from '@heddle/core/internal/node/peer/private-data/trusted-msps'
import { retainedSnapshot } from '@heddle/core/internal/node/peer/snapshots/base'
import { NodeDepsToken } from './node-deps.ts'

/** A replay reads few keys twice. */
const REFERENCE_OPTIONS = { cacheBytes: 1 << 20, blockCacheBytes: 4 << 20, writeBufferBytes: 4 << 20 }
/** The scrub leaves the smaller of these to commits and their compactions. */
const RESERVED_BYTES = 1 << 30
const RESERVED_SHARE = 0.02
const REPAIR_POLL_MS = 500
const INITIAL_BACKOFF_MS = 500
const MAX_BACKOFF_MS = 30_000

/** Restarts the node, whose next start rebuilds a damaged store. */
export const RestartToken = coreToken<() => void>('Restart')

/** The repair of a channel that cannot open. */
interface ClosedRepair {
  /** Resolves with whether the first attempt has succeeded. If not, the repair goes on, and restarts the node when it is done. */
  readonly isDone: Promise<boolean>
  /** What the repair is doing or waiting for. */
  readonly activity: string
  stop(): Promise<void>
}

export const ClosedRepairToken = coreToken<ClosedRepair>('ClosedRepair')
const ScrubToken = coreToken<{ stop(): Promise<void> }>('Scrub')

const NODE = {
  channel: Tokens.ChannelName,
  node: Context.Node,
  config: Context.Config,
  environment: Tokens.Environment,
  provider: Tokens.IdentityProvider,
  restart: RestartToken,
  deps: NodeDepsToken,
  disk: DiskWatchToken,
}
const OPEN = { ...NODE, blocks: Tokens.BlockStore, record: ScrubRecordToken }

type Node = ResolvedByName<typeof NODE>
type Stores = Pick<ResolvedByName<typeof OPEN>, 'blocks' | 'record'>

function repairOf(node: Node, { blocks, record }: Stores): BlockRepairDeps {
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

async function markRestored({ environment: { disk }, channel }: Node): Promise<void> {
  await writeRecovery(disk, channel, { lost: undefined, ...(await readRecovery(disk, channel)), isRestored: true })
}

async function peerRepairOf(node: Node, stores: Stores, open?: PeerResultsDeps['open']) {
  const { PeerResults } = await import('@heddle/core/internal/flow/scrub/peer-results')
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

function scratchState(disk: Disk, folder: string): ScratchState {
  async function open() {
    const { LevelStateDB } = await import('@heddle/storage/internal/state-db/level/level-state-db')
    await disk.makeFolder(folder)
    const state = new LevelStateDB(disk.realPath(folder)!, REFERENCE_OPTIONS)
    await state.open()
    return state
  }
  return { open, remove: () => disk.remove(folder) }
}

/** Like `useNamed`, for a component with a `stop` method. */
function useStoppable<T extends { stop(): Promise<void> }, D extends Record<string, Token<unknown>>>(
  ...args: Parameters<typeof useNamed<T, D>>
): Provider {
  return { ...useNamed<T, D>(...args), stop: (component: T) => component.stop() }
}

const NO_SCRUB = { stop: async () => {} }

/** @param failed rejects when the channel halts */
async function startScrub(
  { node, config, environment, blocks, record, restart }: ResolvedByName<typeof OPEN>,
  owner: { scrubber: Scrubber | undefined },
  failed: Promise<never>,
  deps: BlockRepairDeps & Pick<ScrubberDeps, 'halt' | 'ledger'>,
): Promise<{ stop(): Promise<void> }> {
  const { Scrubber } = await import('@heddle/core/internal/flow/scrub/scrubber')
  const scrubber = new Scrubber({ ...deps, record, metrics: environment.metrics, limits: config.limits })
  owner.scrubber = scrubber
  let isStopping = false
  async function restartIfCurable(error: Error): Promise<void> {
    const store = damagedStore(error)
    if (store !== undefined)
      await (record.data.damaged?.includes(store) === true ? record.update({}) : deps.found(error.message, error))
    else if ([error, error.cause].some(isBlockDamage) && blocks.damage !== undefined)
      // An earlier restart would only meet the damaged block again.
      while (blocks.damage !== undefined && !scrubber.signal.aborted) await sleep(deps.clock, REPAIR_POLL_MS, scrubber.signal)
    else return
    if (record.mayRebuild && !isStopping) restart()
  }
  let recording: Promise<void> | undefined
  failed.catch((error: Error) => {
    recording = restartIfCurable(error).catch((err) => deps.logger.error({ err }, 'failed to record damage'))
  })
  return {
    async stop() {
      isStopping = true
      await scrubber.stop(notRunning(node.role, node.name))
      await recording
    },
  }
}

export const PEER_SCRUB = useStoppable(
  ScrubToken,
  { ...OPEN, peer: PeerChannelToken, ledger: Tokens.PeerLedger, trust: TrustedMspsToken },
  async (components) => {
    const { peer, ledger, record, trust, environment } = components
    if (environment.disk.realPath('') === undefined) return NO_SCRUB
    const { PeerScrub } = await import('@heddle/core/internal/flow/scrub/peer-scrub')
    const { committer, privateData } = peer
    const repair = await peerRepairOf(components, components, { ledger, committer })
    const scratch = scratchState(environment.disk, `${ledgerFolder(ledger.channel)}/scrub`)
    const others = { reconcile: () => privateData.reconcile(), checkTrust: () => trust.checkFile() }
    const scrub = new PeerScrub({ ...repair, ...others, ledger, record, scratch })
    peer.snapshots.scrub = (snapshot) => scrub.checkSnapshot(snapshot, peer.scrubber!)
    return startScrub(components, peer, committer.failed, {
      ...repair,
      halt: (error) => void committer.halt(error),
      ledger: scrub,
    })
  },
)

export const ORDERER_SCRUB = useStoppable(
  ScrubToken,
  { ...OPEN, host: OrderingHostToken, support: ChainSupportToken },
  (components) => {
    const { host, support, environment } = components
    if (environment.disk.realPath('') === undefined) return NO_SCRUB
    return startScrub(components, host, host.failed, {
      ...repairOf(components, components),
      halt: (error) => support.chain.halt(error),
    })
  },
)

export const CLOSED_REPAIR = useStoppable(ClosedRepairToken, { ...NODE, stores: Tokens.BlockStoreProvider }, (node) => {
  const { channel, stores, environment, deps } = node
  const isPeer = node.node.role === 'peer'
  const stopping = new AbortController()
  const { signal } = stopping
  const first = Promise.withResolvers<boolean>()
  let activity = `searching channel ${channel} for damaged blocks`
  async function run(): Promise<void> {
    const { BlockRepair } = await import('@heddle/core/internal/flow/scrub/block-repair')
    const { serveIntact } = await import('@heddle/core/internal/flow/scrub/serve-intact')
    const record = await ScrubRecord.open(environment.disk, channel)
    let [isEndKnown, failures] = [true, 0]
    const blocks = await stores.openDamaged!(channel, async () => {
      isEndKnown = false
      await record.addFinding('the end of the chain was damaged, and is fetched again')
      // A peer's state may now be ahead of its chain, and an orderer must find the longest chain, as after a restore.
      await (isPeer ? record.update({ damaged: ['state', 'history'] }) : markRestored(node))
    })
    try {
      const repair = isPeer ? await peerRepairOf(node, { blocks, record }) : repairOf(node, { blocks, record })
      const config = await serveIntact(repair, isEndKnown)
      // The genesis block may name other nodes than the channel has now.
      if (config !== undefined) deps.directory.follow(config, node.node.name)
      while (!signal.aborted && blocks.damage !== undefined)
        await new BlockRepair(repair, signal).repair().catch((err: unknown) => {
          const remedy =
            err instanceof SnapshotError ? 'replace the base snapshot with an intact copy' : 'start a node that has the blocks'
          activity = `repairing channel ${channel}: ${messageOf(err)}; ${remedy}, or restore this node`
          if (failures === 0 && !signal.aborted) repair.logger.error({ err }, 'the channel cannot open until a block is repaired')
          first.resolve(false)
          return sleep(repair.clock, backoffDelay(failures++, INITIAL_BACKOFF_MS, MAX_BACKOFF_MS), signal)
        })
    } finally {
      environment.transport.withdraw('deliver', channel)
      await blocks.close()
    }
    first.resolve(!signal.aborted)
    if (failures > 0 && !signal.aborted) node.restart()
  }
  const running = run().catch(first.reject)
  return {
    isDone: first.promise,
    get activity() {
      return activity
    },
    stop() {
      stopping.abort()
      return running
    },
  }
})
