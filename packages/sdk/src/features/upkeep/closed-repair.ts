import { coreToken } from '@heddle/api/internal/ports/tokens'
import { backoffDelay, messageOf, sleep } from '@heddle/api/utilities'
import { Tokens } from '@heddle/core'
import { isBlockDamage } from '@heddle/core/internal/commit/errors'
import type { Resolved } from '@heddle/core/internal/compose/provider'
import { stop, useFactory } from '@heddle/core/internal/compose/provider'
import type { Scope } from '@heddle/core/internal/compose/scope'
import { SnapshotError } from '../snapshots/errors.ts'
import { markRestored, NODE, peerRepairOf, repairOf } from './repair-deps.ts'
import { damagedStore } from './scrub/errors.ts'
import { ScrubRecord } from './scrub/scrub-record.ts'

const INITIAL_BACKOFF_MS = 500
const MAX_BACKOFF_MS = 30_000

/** Each store may turn out to be damaged in turn. */
const MAX_REPAIRS_AT_START = 5

/** The repair of a channel that cannot open. */
interface ClosedRepair {
  /** Resolves with whether the first attempt has succeeded. If not, the repair goes on, and restarts the node when it is done. */
  readonly isDone: Promise<boolean>
  /** What the repair is doing or waiting for. */
  readonly activity: string
  stop(): Promise<void>
}

export const ClosedRepairToken = coreToken<ClosedRepair>('ClosedRepair')

/**
 * Opens a channel, and repairs what keeps it from opening. If no node has supplied a damaged block yet, the channel stays closed until one does.
 *
 * @param addScope returns a new scope for the channel
 * @param open it stops the scope if it fails because of damage
 */
export async function openRepairing(addScope: () => Scope, open: (scope: Scope) => Promise<void>): Promise<void> {
  for (let repairs = 0; ; repairs++) {
    const scope = addScope()
    try {
      return await open(scope)
    } catch (error) {
      const [disk, store] = [scope.get(Tokens.Disk), damagedStore(error)]
      if (repairs === MAX_REPAIRS_AT_START || !scope.isOpen || disk.realPath('') === undefined) throw error
      if (store !== undefined) {
        const record = await ScrubRecord.open(disk, scope.get(Tokens.ChannelName))
        if (!record.mayRebuild) throw error
        await record.addFinding(messageOf(error), store)
        continue
      }
      if (!isBlockDamage(error) || scope.get(Tokens.BlockStoreProvider).openDamaged === undefined) throw error
      const closed = addScope()
      await closed.open([CLOSED_REPAIR])
      if (!(await closed.get(ClosedRepairToken).isDone)) return
      await closed.stop()
    }
  }
}

const DEPENDENCIES = { ...NODE, stores: Tokens.BlockStoreProvider }
const CLOSED_REPAIR = useFactory(ClosedRepairToken, DEPENDENCIES, { create: startRepair, stop })

function startRepair(node: Resolved<typeof DEPENDENCIES>): ClosedRepair {
  const { channel, stores, environment, deps } = node
  const isPeer = node.node.role === 'peer'
  const stopping = new AbortController()
  const { signal } = stopping
  const first = Promise.withResolvers<boolean>()
  let activity = `searching channel ${channel} for damaged blocks`
  async function run(): Promise<void> {
    const { BlockRepair } = await import('./scrub/block-repair.ts')
    const { serveIntact } = await import('./scrub/serve-intact.ts')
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
    if (failures > 0 && !signal.aborted) node.supervision.restart()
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
