import { HeddleError } from '@heddle/api'
import type { Signer } from '@heddle/api/identity'
import { NetworkError } from '@heddle/api/internal/ports/network-errors'
import type { Clock } from '@heddle/api/utilities'
import { messageOf, realClock, sleep } from '@heddle/api/utilities'
import type { ChannelConfig } from '@heddle/core/internal/channel/config/channel-config'
import { admitConfigUpdate } from '@heddle/core/internal/channel/update/admit-update'
import { withTimeout } from '@heddle/core/internal/concurrency/with-timeout'
import type { BroadcastEndpoint } from '@heddle/core/internal/gateway/broadcast/broadcast-endpoint'
import { isOutdated } from '@heddle/core/internal/gateway/broadcast/broadcast-endpoint'
import { broadcastInTurn } from '@heddle/core/internal/gateway/broadcast/broadcast-in-turn'
import type { SignedUpdate } from '../../../admin/config-update.ts'
import { signUpdate, updateEnvelope } from '../../../admin/config-update.ts'
import { LOST_RESPONSE_TIMEOUT_MS } from '../../../admin/limits.ts'
import { poll } from '../../../admin/poll.ts'
import type { UpdatePreview } from '../../../inspect/update-preview.ts'
import { describeMissing, missingInAny, previewUpdate } from '../../../inspect/update-preview.ts'
import {
  MIGRATION_BROADCAST_TIMEOUT_MS,
  MIGRATION_MAX_LAG_BLOCKS,
  MIGRATION_RETRY_INTERVAL_MS,
  MIGRATION_STALL_TIMEOUT_MS,
} from '../limits.ts'
import { checkTakeover } from '../takeover-check.ts'
import type { MigrationConnection, MigrationTarget } from './connection.ts'
import { migrationRefused } from './connection.ts'
import type { PlannedStep } from './plan-steps.ts'
import { planSteps } from './plan-steps.ts'
import type { MigrateOptions, MigrationPlan, MigrationResult, MigrationUpdate } from './types.ts'

const FAULT_MODELS = ['none', 'crash', 'byzantine']

/** One run of a migration. It keeps no record of its progress: each run plans from the ledger. */
export class Migration {
  private readonly clock: Clock
  private readonly timeoutMs: number

  /** @param signers returns the administrators here who sign an update of a config */
  constructor(
    private readonly connection: MigrationConnection,
    private readonly signers: (config: ChannelConfig) => readonly Signer[],
    private readonly options: MigrateOptions,
  ) {
    this.clock = realClock(connection.clock)
    this.timeoutMs = options.timeout ?? MIGRATION_STALL_TIMEOUT_MS
  }

  /** Returns the result, and the height of the chain at the end if that is known. */
  async run(
    targetFrom: (current: ChannelConfig, isJustHandedOver: boolean) => Promise<MigrationTarget>,
  ): Promise<MigrationResult & { height?: number }> {
    const { connection, options } = this
    const { channel } = connection
    const { config: current, isJustHandedOver } = await connection.latest()
    const { consensusType, maintenance } = current.ordering
    if (options.abort === true && isJustHandedOver && maintenance) throw this.takenOver(consensusType)
    const target = await targetFrom(current, isJustHandedOver)
    const { from, to, goal } = target
    const steps = planSteps(current, goal, connection.provider)
    // The preflight comes too late for this, because the new orderers may need a config update before they can respond.
    for (const { step, after } of steps) if (step === 'hand-over') await target.check(after)
    const plan = await this.describe(target, steps)
    if (options.dryRun === true) return { plan, retired: [] }
    if (plan.isWeaker && options.allowWeakerFaultModel !== true) {
      const message = `moving channel ${channel} from ${from.plugin} to ${to.plugin} weakens its fault model from '${from.faultModel}' to '${to.faultModel}', and must be confirmed`
      throw new NetworkError('NETWORK_MIGRATION_NOT_CONFIRMED', message, { channel, from: from.faultModel, to: to.faultModel })
    }
    if (plan.missing.length > 0) throw this.refused(`signatures are missing: ${describeMissing(plan.missing)}`)
    for (const step of steps) await this.checkAccepted(step)

    const isHandover = goal.consensus !== undefined
    const writePauseMs = await this.execute(isHandover ? await this.prepare(current, target) : current, target, steps.length)
    // The channel has migrated, so nothing that follows may fail the call.
    const end = await poll(connection, LOST_RESPONSE_TIMEOUT_MS, () => connection.latest())
    return {
      plan,
      ...(end && { height: end.height }),
      ...(end && isHandover && { handoverBlock: end.epoch }),
      ...(writePauseMs !== undefined && { writePauseMs }),
      retired: (await poll(connection, LOST_RESPONSE_TIMEOUT_MS, () => target.retire())) ?? [],
    }
  }

  private async describe({ from, to, abortGoal }: MigrationTarget, steps: readonly PlannedStep[]): Promise<MigrationPlan> {
    const { channel, provider } = this.connection
    const updates: MigrationUpdate[] = []
    const previews: UpdatePreview[] = []
    for (const planned of steps) {
      const { update, signatures } = await this.sign(planned)
      updates.push({ step: planned.step, update, signatures })
      previews.push(await previewUpdate(planned.before, update, signatures, provider))
      if (planned.step !== 'hand-over') continue
      for (const abort of planSteps(planned.before, abortGoal, provider))
        updates.push({ step: 'abort', ...(await this.sign(abort)) })
    }
    const isWeaker = FAULT_MODELS.indexOf(to.faultModel) < FAULT_MODELS.indexOf(from.faultModel)
    return { channel, from, to, isWeaker, steps: steps.map(({ step }) => step), updates, missing: missingInAny(previews) }
  }

  /** Does everything that can be done while writes continue, and returns the resulting configuration. */
  private async prepare(current: ChannelConfig, target: MigrationTarget): Promise<ChannelConfig> {
    const { connection } = this
    const names = target.to.orderers
    const isNew = await target.start()
    let config = current
    try {
      const next = (): readonly PlannedStep[] => planSteps(config, target.goal, connection.provider)
      while (next()[0]?.step === 'add-organizations') config = await this.order(next()[0]!)
      await this.options.onProgress?.('catch-up')
      await this.waitForOrderers(names, config.ordering.quorum > 0)
      await this.options.onProgress?.('preflight')
      const handover = next().find(({ step }) => step === 'hand-over')
      const endpoints = new Map(names.map((name) => [name, connection.takeover(name)]))
      const limits = { clock: this.clock, timeoutMs: this.timeoutMs, preflight: true }
      if (handover !== undefined)
        await checkTakeover(handover.after, endpoints, limits).catch((cause: unknown) => {
          throw this.refused(messageOf(cause), cause)
        })
      return config
    } catch (error) {
      if (isNew && config === current && !current.ordering.maintenance) await target.retire().catch(() => {})
      throw error
    }
  }

  /** Orders the remaining steps, and returns for how many milliseconds they paused writes. */
  private async execute(start: ChannelConfig, target: MigrationTarget, planned: number): Promise<number | undefined> {
    let pausedAt: number | undefined
    let pauseMs: number | undefined
    for (let steps = this.replan(start, target, planned); steps[0] !== undefined; ) {
      const [next, ...rest] = steps
      if (next.step === 'enter-maintenance') pausedAt ??= this.clock.monotonic()
      const config = await this.order(next)
      if (pausedAt !== undefined && !config.ordering.maintenance) pauseMs ??= this.clock.monotonic() - pausedAt
      steps = config === next.after ? rest : this.replan(config, target, steps.length)
    }
    return pauseMs
  }

  /**
   * Plans from a configuration that another administrator may have caused. The run ends if that one works toward a different goal: an
   * abort that went on after the handover would remove the organizations that now order.
   *
   * @param remaining the number of steps that were left before
   */
  private replan(config: ChannelConfig, { from, to, goal }: MigrationTarget, remaining: number): readonly PlannedStep[] {
    const { channel, provider } = this.connection
    const { consensusType } = config.ordering
    if (consensusType !== from.consensusType && consensusType !== to.consensusType) throw this.takenOver(consensusType)
    const steps = planSteps(config, goal, provider)
    if (steps.length <= remaining) return steps
    const message = `another administrator has undone a step of migrating channel ${channel}; agree on the goal, and run the command again`
    throw new NetworkError('NETWORK_MIGRATION_INTERRUPTED', message, { channel, step: steps[0]!.step })
  }

  private takenOver(consensusType: string): NetworkError {
    return this.refused(`${consensusType} has already taken over; run the migration again to finish it, then migrate back`)
  }

  /**
   * Sends a step to the current plugin's orderers in turn, until the configuration has changed. Resending is safe, because an update
   * applies only to the versions that it was computed from.
   *
   * @returns the new configuration, which may be the result of another administrator's update
   */
  private async order(planned: PlannedStep): Promise<ChannelConfig> {
    const { step, before, after } = planned
    const { connection, clock } = this
    const { channel } = connection
    await this.options.onProgress?.(step)
    const { endpoints, submitter } = connection.orderers(before)
    const envelope = await updateEnvelope(await this.sign(planned), submitter, connection)
    const send = (orderer: BroadcastEndpoint) =>
      withTimeout(clock, MIGRATION_BROADCAST_TIMEOUT_MS, (signal) => orderer.broadcast(envelope, signal), { hold: true })
    const deadline = clock.monotonic() + this.timeoutMs
    const rejections = new Map<string, unknown>()
    for (let round = 0; ; round++) {
      // A consenter that lies must not always come first.
      const first = round % endpoints.length
      // An orderer that still runs an earlier network configuration may refuse what the others accept.
      const outcome = await broadcastInTurn([...endpoints.slice(first), ...endpoints.slice(0, first)], send, () => false)
      // On a BFT channel, the word of one orderer is not enough.
      if (outcome.status === 'ordered' && before.ordering.quorum === 0) return after
      connection.assertOpen()
      const latest = await connection.latest().catch(() => undefined)
      if (latest !== undefined && latest.config.sequence > before.sequence) return latest.config
      const failures = outcome.status === 'ordered' ? [] : outcome.failures
      for (const { orderer, error } of failures)
        if (error instanceof HeddleError && error.duty === 'fix-input' && !isOutdated(error, before.sequence))
          rejections.set(orderer.node, error)
      // If no status is known, the orderers may refuse the step because it is applied.
      if ((rejections.size === endpoints.length && latest !== undefined) || clock.monotonic() > deadline) {
        const cause =
          [...rejections.values()][0] ?? failures.at(-1)?.error ?? new Error('too few orderers confirm that it is ordered')
        const state = before.ordering.maintenance ? 'is' : 'may be'
        const message = `step ${step} of migrating channel ${channel} failed: ${messageOf(cause)}. The channel ${state} in maintenance mode; migrate again to resume`
        throw new NetworkError('NETWORK_MIGRATION_INTERRUPTED', message, { channel, step }, { cause })
      }
      await this.sleep()
    }
  }

  /** Waits until the named orderers have caught up, for as long as they make progress. */
  private async waitForOrderers(names: readonly string[], isBft: boolean): Promise<void> {
    let [best, since] = [-1, this.clock.monotonic()]
    let atStart: number | undefined
    for (;;) {
      const statuses = await this.connection.statuses()
      const heightOf = (name: string): number => statuses.get(name)?.height ?? Number.NEGATIVE_INFINITY
      const heights = [...statuses.keys()].map(heightOf).sort((a, b) => b - a)
      // One orderer of a BFT channel must not hold up the migration with a false height.
      const highest = heights[isBft ? this.connection.faults : 0] ?? 0
      // The last blocks so far may be those that admit the caller.
      atStart ??= highest
      const needed = Math.max(atStart, highest - MIGRATION_MAX_LAG_BLOCKS)
      const behind = names.filter((name) => heightOf(name) < needed || statuses.get(name)!.recovering !== '')
      if (behind.length === 0) return
      const lowest = Math.min(...behind.map(heightOf))
      if (lowest > best) [best, since] = [lowest, this.clock.monotonic()]
      else if (this.clock.monotonic() - since > this.timeoutMs) {
        const state = (name: string): string => {
          if (!statuses.has(name)) return 'does not respond'
          return heightOf(name) < needed
            ? `has ${heightOf(name)} of ${highest} blocks`
            : `says: ${statuses.get(name)!.recovering}`
        }
        throw this.refused(behind.map((name) => `${name} ${state(name)}`).join(', '))
      }
      this.connection.assertOpen()
      await this.sleep()
    }
  }

  /** Applies a step as an orderer would, so that a rejection is found before writes are paused. */
  private async checkAccepted(planned: PlannedStep): Promise<void> {
    const { connection } = this
    const envelope = await updateEnvelope(await this.sign(planned), connection.orderers(planned.before).submitter, connection)
    try {
      await admitConfigUpdate(planned.before, envelope, connection.provider)
    } catch (cause) {
      throw this.refused(`step ${planned.step} would be rejected: ${messageOf(cause)}`, cause)
    }
  }

  /** Returns a step with the signatures that the caller has collected for it, and those of the administrators here. */
  private sign({ update, before }: PlannedStep): Promise<SignedUpdate> {
    const collected = this.options.signatures ?? []
    const signatures = collected.flatMap((each) => (Buffer.compare(each.update, update) === 0 ? each.signatures : []))
    const members = this.signers(before).filter(({ mspId }) => before.membership.mspIds.includes(mspId))
    return signUpdate({ update, signatures }, members, this.connection.random)
  }

  private sleep(): Promise<void> {
    return sleep(this.clock, MIGRATION_RETRY_INTERVAL_MS, this.connection.closed, true)
  }

  private refused(reason: string, cause?: unknown): NetworkError {
    return migrationRefused(this.connection.channel, this.options, reason, cause)
  }
}
