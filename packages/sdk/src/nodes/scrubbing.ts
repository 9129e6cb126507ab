// How a node finds and repairs damage to the files of a channel. A network in memory has none of this, and does not load it.

import { ledgerFolder } from '@heddle/api/internal/files/data-folder'
import { coreToken, type Token } from '@heddle/api/internal/ports/tokens'
import { backoffDelay, type Disk, messageOf, realClock, sleep } from '@heddle/api/utilities'
import { Tokens } from '@heddle/core'
import { Context } from '@heddle/core/internal/compose/context'
import { ScrubRecordToken } from '@heddle/core/internal/compose/node'
import { type Provider, type ResolvedByName, useNamed } from '@heddle/core/internal/compose/provider'
import { fetchBlocks } from '@heddle/core/internal/flow/order/catch-up'
import { ChainSupportToken, OrderingOptionsToken } from '@heddle/core/internal/flow/order/chain-support'
import { OrderingHostToken } from '@heddle/core/internal/flow/order/ordering-host'
import type { BlockRepairDeps, RepairSource } from '@heddle/core/internal/flow/scrub/block-repair'
import type { ClosedRepairDeps } from '@heddle/core/internal/flow/scrub/closed-repair'
import { damagedStore, isBlockDamage } from '@heddle/core/internal/flow/scrub/errors'
import type { ScratchState } from '@heddle/core/internal/flow/scrub/reference-state'
import { ScrubRecord } from '@heddle/core/internal/flow/scrub/scrub-record'
import type { Scrubber, ScrubberDeps } from '@heddle/core/internal/flow/scrub/scrubber'
import { DiskWatchToken } from '@heddle/core/internal/node/disk-watch'
import { notRunning } from '@heddle/core/internal/node/errors'
import { readRecovery, writeRecovery } from '@heddle/core/internal/node/orderer/recovery-file'
import { BlockSourcesToken } from '@heddle/core/internal/node/peer/dissemination-host'
import { LedgerOriginToken } from '@heddle/core/internal/node/peer/open-ledger'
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
export interface ClosedRepair {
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
}
const PEER = { ...NODE, origin: LedgerOriginToken, sources: BlockSourcesToken }
const ORDERER = { ...NODE, genesis: Context.Genesis, options: OrderingOptionsToken }
const OPEN = { blocks: Tokens.BlockStore, record: ScrubRecordToken }

type Repair = Omit<BlockRepairDeps, 'blocks'>

function repairOf(node: ResolvedByName<typeof NODE>, names: () => readonly string[]): Omit<Repair, 'genesis'> {
  const { channel, provider, environment } = node
  const { transport, logger, clock } = environment
  const source = (name: string): RepairSource => ({
    name,
    blocks: (from, to, signal, onProgress) => fetchBlocks(transport, name, { channel, from, to, onProgress }, signal),
  })
  const sources = () => [...new Set(names())].filter((name) => name !== transport.self).map(source)
  return { channel, provider, sources, clock: realClock(clock), logger: logger.child({ subsystem: 'scrub', channel }) }
}

function peerRepair(peer: ResolvedByName<typeof PEER>): Repair & NonNullable<ClosedRepairDeps['peer']> {
  const { channel, origin, provider, environment, deps } = peer
  const repair = repairOf(peer, () => deps.directory.peers(channel).map(({ name }) => name))
  const orderers = (): RepairSource[] =>
    peer.sources.orderers().map((orderer) => ({
      name: orderer.name,
      blocks: (from, _to, signal, onProgress) => orderer.deliver(from, signal, undefined, undefined, onProgress),
    }))
  const base = () => retainedSnapshot(environment.disk, channel)
  return {
    ...repair,
    sources: () => [...orderers(), ...repair.sources()],
    genesis: origin.genesis,
    base,
    baseConfig: async () => (await (await base())?.check(provider))?.config,
    scratch: scratchState(environment.disk, `${ledgerFolder(channel)}/scrub`),
  }
}

function ordererRepair(orderer: ResolvedByName<typeof ORDERER>): Repair & { readonly markRestored: () => Promise<unknown> } {
  const { options, genesis, channel, deps, environment } = orderer
  const orderers = () => [
    ...(deps.channels.get(channel)?.orderers ?? []),
    ...deps.directory.orderers(channel).map(({ name }) => name),
  ]
  const markRestored = async () =>
    writeRecovery(environment.disk, channel, {
      lost: undefined,
      ...(await readRecovery(environment.disk, channel)),
      isRestored: true,
    })
  return {
    ...repairOf(orderer, () => [...orderers(), ...(options.peers?.() ?? [])]),
    genesis,
    markRestored,
    onUnconfirmed: async (source) => orderers().includes(source) || markRestored(),
  }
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
  { node, config, environment, blocks, record, restart }: ResolvedByName<typeof NODE & typeof OPEN>,
  owner: { scrubber: Scrubber | undefined },
  failed: Promise<never>,
  deps: Repair & Pick<ScrubberDeps, 'halt' | 'ledger'>,
): Promise<{ stop(): Promise<void> }> {
  const { Scrubber } = await import('@heddle/core/internal/flow/scrub/scrubber')
  const scrubber = new Scrubber({ ...deps, blocks, record, metrics: environment.metrics, limits: config.limits })
  owner.scrubber = scrubber
  let isStopping = false
  async function restartIfCurable(error: Error): Promise<void> {
    const store = damagedStore(error)
    if (store !== undefined)
      await (record.data.damaged?.includes(store) === true ? record.update({}) : scrubber.found(error.message, error))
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
  { ...PEER, ...OPEN, peer: PeerChannelToken, ledger: Tokens.PeerLedger, trust: TrustedMspsToken, disk: DiskWatchToken },
  async (components) => {
    const { peer, ledger, record, trust, environment } = components
    if (environment.disk.realPath('') === undefined) return NO_SCRUB
    const { PeerScrub } = await import('@heddle/core/internal/flow/scrub/peer-scrub')
    const repair = peerRepair(components)
    const reconcile = () => peer.privateData.reconcile()
    const { committer } = peer
    const hasRoom = (): boolean => {
      const { freeBytes = 0, totalBytes = 0 } = components.disk.status
      return freeBytes >= Math.min(RESERVED_BYTES, totalBytes * RESERVED_SHARE)
    }
    const scrub = new PeerScrub({ ...repair, ledger, committer, record, reconcile, hasRoom, checkTrust: () => trust.checkFile() })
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
  { ...ORDERER, ...OPEN, host: OrderingHostToken, support: ChainSupportToken },
  (components) => {
    const { host, support, environment } = components
    if (environment.disk.realPath('') === undefined) return NO_SCRUB
    return startScrub(components, host, host.failed, { ...ordererRepair(components), halt: (error) => support.chain.halt(error) })
  },
)

const CLOSED = { stores: Tokens.BlockStoreProvider }

function startClosedRepair(
  { stores, environment, restart }: ResolvedByName<typeof NODE & typeof CLOSED>,
  deps: Repair & Pick<ClosedRepairDeps, 'peer'>,
  onUnknownEnd: (record: ScrubRecord) => Promise<unknown>,
): ClosedRepair {
  const { channel, clock, logger } = deps
  const stopping = new AbortController()
  const { signal } = stopping
  const first = Promise.withResolvers<boolean>()
  let activity = `searching channel ${channel} for damaged blocks`
  async function run(): Promise<void> {
    const { repairClosed } = await import('@heddle/core/internal/flow/scrub/closed-repair')
    const record = await ScrubRecord.open(environment.disk, channel)
    const blocks = await stores.openDamaged!(channel, async () => {
      await record.addFinding('the end of the chain was damaged, and is fetched again')
      await onUnknownEnd(record)
    })
    let failures = 0
    try {
      while (!signal.aborted && blocks.damage !== undefined)
        await repairClosed({ ...deps, blocks, record }, signal).catch((err: unknown) => {
          activity = `repairing channel ${channel}: ${messageOf(err)}; start a node that has the block, or restore this one`
          if (failures === 0 && !signal.aborted) logger.error({ err }, 'the channel cannot open until a block is repaired')
          first.resolve(false)
          return sleep(clock, backoffDelay(failures++, INITIAL_BACKOFF_MS, MAX_BACKOFF_MS), signal)
        })
    } finally {
      await blocks.close()
    }
    first.resolve(!signal.aborted)
    if (failures > 0 && !signal.aborted) restart()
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
}

/** The state may be ahead of a chain that has lost its end, so it is rebuilt. */
export const PEER_CLOSED_REPAIR = useStoppable(ClosedRepairToken, { ...PEER, ...CLOSED }, (components) => {
  const repair = peerRepair(components)
  return startClosedRepair(components, { ...repair, peer: repair }, (record) => record.update({ damaged: ['state', 'history'] }))
})

/** An orderer that does not know where its chain ended, or has only a peer's word for it, must find the longest one, as after a restore. */
export const ORDERER_CLOSED_REPAIR = useStoppable(ClosedRepairToken, { ...ORDERER, ...CLOSED }, (components) => {
  const repair = ordererRepair(components)
  return startClosedRepair(components, repair, repair.markRestored)
})
