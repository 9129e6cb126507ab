import { sleep } from '../../concurrency/sleep.ts'
import type { Environment } from '../../ports/environment.ts'
import type { Recovery } from '../../ports/recovery.ts'
import type { CatchUp } from './catch-up.ts'
import { OrderError } from './errors.ts'
import { RECOVERY_FIRST_WARNING_MS, RECOVERY_RETRY_INTERVAL_MS, RECOVERY_WARNING_INTERVAL_MS } from './limits.ts'
import type { OrderedChain } from './ordered-chain.ts'

/** The durable record of a pending recovery. */
export interface RecoveryRecord extends Pick<Recovery, 'isRestored' | 'lost'> {
  /** Removes the record durably. */
  clear(): Promise<void>
}

export interface ChannelRecoveryDeps {
  readonly channel: string
  readonly record: RecoveryRecord
  readonly environment: Environment
  readonly chain: OrderedChain
  readonly catchUp: CatchUp
  /** Returns the channel's orderers and peers under the current configuration. */
  readonly nodes: () => readonly string[]
  /** Returns the MSP ID of a node, if it is known. */
  readonly mspIdOf: (node: string) => string | undefined
}

/** The recovery of one channel on an orderer. */
export class ChannelRecovery implements Recovery {
  readonly isRestored: boolean
  waitingFor: readonly string[] = []
  isComplete = false

  constructor(private readonly deps: ChannelRecoveryDeps) {
    this.isRestored = deps.record.isRestored
  }

  /** The record may have `@MSPID` for all nodes of an organization, since a member can list any number of nodes under any names. */
  get lost(): readonly string[] | undefined {
    const { record, nodes, mspIdOf } = this.deps
    return record.lost?.flatMap((name) => (name.startsWith('@') ? nodes().filter((node) => `@${mspIdOf(node)}` === name) : name))
  }

  async pullLongest(signal: AbortSignal, isEnough?: (unconfirmed: readonly string[]) => boolean): Promise<void> {
    const { channel, environment, chain, catchUp, nodes } = this.deps
    const { epoch } = chain
    const { clock, logger, transport } = environment
    const asked = new Set([transport.self])
    const confirmed = new Set(asked)
    // A lost node is asked once: it may still have the longest chain, but it must not hold up the recovery.
    const unconfirmed = (): string[] => {
      const { lost } = this
      return nodes().filter((node) => !confirmed.has(node) && !(asked.has(node) && lost?.includes(node)))
    }
    let warnAt = clock.monotonic() + RECOVERY_FIRST_WARNING_MS
    for (this.waitingFor = unconfirmed(); !signal.aborted; await sleep(clock, RECOVERY_RETRY_INTERVAL_MS, signal)) {
      for (const node of this.waitingFor) asked.add(node)
      for (const node of await catchUp.pullFromEach(this.waitingFor, signal)) confirmed.add(node)
      // The recovery is then up to the next plugin.
      if (chain.epoch !== epoch)
        throw new OrderError('ORDER_HANDED_OVER', `channel ${channel} has changed its consensus`, { channel })
      // A fetched config block may have added nodes.
      this.waitingFor = unconfirmed()
      if (this.waitingFor.length === 0 || isEnough?.(this.waitingFor) === true) break
      if (clock.monotonic() < warnAt) continue
      warnAt = clock.monotonic() + RECOVERY_WARNING_INTERVAL_MS
      logger.warn(
        { channel, nodes: this.waitingFor },
        'recovery is waiting for nodes that may have newer blocks; start them, or give their names or @MSPID to `heddle channel recover --lost`',
      )
    }
    this.waitingFor = []
  }

  async complete(): Promise<void> {
    await this.deps.record.clear()
    this.isComplete = true
  }
}
