import { isDeepStrictEqual } from 'node:util'
import { systemClock } from '../../adapters/environment/clock.ts'
import type { ChannelConfig } from '../../channel/config/channel-config.ts'
import { admitConfigUpdate } from '../../channel/update/admit-update.ts'
import { configUpdateEnvelope, signConfigUpdate } from '../../channel/update/sign-update.ts'
import { checkOrderers } from '../../compose/plugins/network-plugins.ts'
import { type OrderingSetup, ordererNames } from '../../compose/plugins/ordering-setup.ts'
import { nodesOnChannel } from '../../config/channel-nodes.ts'
import { resolveOrdering } from '../../config/resolve-config.ts'
import { describeMissing, missingInAny, previewUpdate, type UpdatePreview } from '../../inspect/update-preview.ts'
import { EnvelopeView } from '../../model/envelope-view.ts'
import { HeddleError, messageOf } from '../../model/errors.ts'
import { SignatureHeader } from '../../model/messages/common.ts'
import type { ConfigSignature } from '../../model/messages/configtx.ts'
import { consensusDefinition } from '../../network/channel-definition.ts'
import { waitForHeight } from '../../network/channel-peers.ts'
import {
  MIGRATION_BROADCAST_TIMEOUT_MS,
  MIGRATION_MAX_LAG_BLOCKS,
  MIGRATION_RETRY_INTERVAL_MS,
  MIGRATION_STALL_TIMEOUT_MS,
} from '../../network/limits.ts'
import { ChannelOrderers, type ChannelOrderersDeps } from '../../network/migration/channel-orderers.ts'
import { consortiumGoal, consortiumTarget } from '../../network/migration/consortium-target.ts'
import type { NetworkComponents } from '../../network/open-network.ts'
import { checkTakeover } from '../../node/orderer/takeover.ts'
import type { Clock } from '../../ports/clock.ts'
import { NetworkError } from '../../ports/network-errors.ts'
import { type MigrationGoal, type PlannedStep, planSteps } from './plan-steps.ts'
import type { MigrateOptions, MigrationEnd, MigrationPlan, MigrationResult, MigrationUpdate } from './types.ts'

export type MigrationDeps = ChannelOrderersDeps & Pick<NetworkComponents, 'scope' | 'environment' | 'channels' | 'launcher'>

const NONCE_BYTES = 24
const FAULT_MODELS = ['none', 'crash', 'byzantine']

/** One run of `channel.migrate`. It keeps no record of its progress: each run plans from the ledger. */
export class Migration {
  private readonly clock: Clock
  private readonly orderers: ChannelOrderers
  private readonly timeoutMs: number

  constructor(
    private readonly deps: MigrationDeps,
    private readonly channel: string,
    private readonly options: MigrateOptions,
  ) {
    // Waiting for other nodes on a manual clock would never end.
    this.clock = deps.environment.clock.manual === true ? systemClock : deps.environment.clock
    this.orderers = new ChannelOrderers(deps, channel, this.clock)
    this.timeoutMs = options.timeout ?? MIGRATION_STALL_TIMEOUT_MS
  }

  async run(): Promise<MigrationResult> {
    const { deps, options, channel } = this
    const { config: current, isJustHandedOver } = await this.orderers.latest()
    const { consensusType, maintenance } = current.ordering
    const from = deps.setups.get(consensusType)
    if (from === undefined)
      throw this.refused(
        `it is ordered by ${consensusType}, whose plugin the data folder does not record; name it in 'previousOrdering'`,
      )
    if (options.abort === true && isJustHandedOver && maintenance)
      throw this.refused(`${consensusType} has already taken over; run the migration again to finish it, then migrate back`)
    const to = options.abort === true ? from : await this.target()
    if (to !== from && !deps.config.consortium) await this.checkNotRevoked(to)
    const goal = await this.goal(current, from, to)
    const steps = planSteps(current, goal, deps.organizations.provider)
    const plan = await this.describe(from, to, steps)
    if (options.dryRun === true) return { plan, retired: [] }
    if (plan.isWeaker && options.allowWeakerFaultModel !== true) {
      const message = `moving channel ${channel} from ${from.name} to ${to.name} weakens its fault model from '${from.faultModel}' to '${to.faultModel}', and must be confirmed`
      throw new NetworkError('NETWORK_MIGRATION_NOT_CONFIRMED', message, { channel, from: from.faultModel, to: to.faultModel })
    }
    if (plan.missing.length > 0) throw this.refused(`signatures are missing: ${describeMissing(plan.missing)}`)
    for (const step of steps) await this.checkAccepted(step)

    const ready = to === from ? current : await this.prepare(current, goal, to)
    const writePauseMs = await this.execute(ready, goal)
    const { height, epoch } = await this.orderers.latest()
    const retired = await this.retire()
    await waitForHeight(deps.nodes.channelPeers(channel), height)
    return {
      plan,
      ...(to === from ? {} : { handoverBlock: epoch }),
      ...(writePauseMs === undefined ? {} : { writePauseMs }),
      retired,
    }
  }

  /** Returns the setup to migrate to. Orderers have one setup per consensus type, so all channels of a type share it. */
  private async target(): Promise<OrderingSetup> {
    const { setups, organizations, config } = this.deps
    if (config.consortium) return consortiumTarget(setups, this.options)
    const { ordering, orderers } = this.options
    if (ordering === undefined && orderers === undefined) return setups.preferred
    if (ordering === undefined || orderers === undefined)
      throw new NetworkError('NETWORK_BAD_ARGUMENT', "migrate needs both 'ordering' and 'orderers', or neither")
    const target = await setups.resolve(resolveOrdering({ ordering, orderers }, organizations.configs))
    const names = ordererNames(target)
    const known = setups.get(target.consensusType)
    if (known !== undefined && (await this.ledgers()).some((each) => each.ordering.consensusType === known.consensusType)) {
      if (ordererNames(known).join() !== names.join())
        throw this.refused(
          `${known.name} already runs on ${ordererNames(known).join(', ')}; change its orderers with config updates`,
        )
      if (isDeepStrictEqual(known.reference.options ?? {}, target.reference.options ?? {})) return known
      throw this.refused(`${known.name} already runs with other options, which a migration does not change; pass the same ones`)
    }
    if (this.deps.only !== undefined || (config.nodes.length > 0 && target.nodes.length < names.length))
      throw this.refused('its nodes have addresses, so the target must be in the configuration with which they start')
    for (const organization of target.orderers) await organizations.store.addOrderers(organization)
    await organizations.store.save()
    return target
  }

  /** An orderer that was retired and revoked keeps its name and certificate in the data folder, even if the channel has no CRL yet. */
  private async checkNotRevoked({ orderers }: OrderingSetup): Promise<void> {
    for (const { name, nodes } of orderers) {
      const identities = this.deps.organizations.get(name)
      if (!identities.hasCaKey) continue
      await identities.importFromService()
      const revoked = nodes.filter((node) => identities.authority.revokedAt(identities.member(node).certificate) !== undefined)
      if (revoked.length === 0) continue
      throw this.refused(
        `the CA of ${name} has revoked ${revoked.join(', ')}; list orderers with new names, as in orderers: { organization: ${name}, nodes: [NAME, ...] }`,
      )
    }
  }

  /** @param abandoned the target of a migration that is aborted, if it is not among the network's setups yet */
  private async goal(current: ChannelConfig, from: OrderingSetup, to: OrderingSetup, abandoned = to): Promise<MigrationGoal> {
    const { setups, organizations, config } = this.deps
    if (config.consortium) return to === from ? { consensus: undefined, leaving: [] } : consortiumGoal(setups, to, current)
    const chosen = nodesOnChannel({ ...config, orderers: to.orderers }, this.channel)
    const staying = chosen.orderers.map(({ group }) => group)
    const known = new Set([...setups.orderers, ...abandoned.orderers].map(({ group }) => group))
    const leaving = [...known].filter((group) => !staying.includes(group))
    if (to === from) return { consensus: undefined, leaving }
    const plugin = await setups.load(to)
    checkOrderers(chosen, plugin, `channel ${this.channel}`)
    const target = { ...chosen, ordering: { use: plugin.plugin, options: to.reference.options! } }
    const tlsRoots = await organizations.ordererTlsRoots(to.orderers)
    return { consensus: consensusDefinition(target, plugin, organizations.byName, tlsRoots), leaving }
  }

  private async describe(from: OrderingSetup, to: OrderingSetup, steps: readonly PlannedStep[]): Promise<MigrationPlan> {
    const updates: MigrationUpdate[] = []
    const previews: UpdatePreview[] = []
    for (const planned of steps) {
      const signatures = await this.sign(planned)
      updates.push({ step: planned.step, update: planned.update, signatures })
      previews.push(await previewUpdate(planned.before, planned.update, signatures, this.deps.organizations.provider))
      if (planned.step !== 'hand-over') continue
      const abortGoal = await this.goal(planned.before, from, from, to)
      for (const abort of planSteps(planned.before, abortGoal, this.deps.organizations.provider))
        updates.push({ step: 'abort', update: abort.update, signatures: await this.sign(abort) })
    }
    const isWeaker = FAULT_MODELS.indexOf(to.faultModel) < FAULT_MODELS.indexOf(from.faultModel)
    return {
      channel: this.channel,
      from: this.endOf(from),
      to: this.endOf(to),
      isWeaker,
      steps: steps.map(({ step }) => step),
      updates,
      missing: missingInAny(previews),
    }
  }

  private endOf(setup: OrderingSetup): MigrationEnd {
    const { consensusType, name: plugin, faultModel } = setup
    return { consensusType, plugin, faultModel, orderers: this.orderers.of(setup) }
  }

  /** Does everything that can be done while writes continue, and returns the resulting configuration. */
  private async prepare(current: ChannelConfig, goal: MigrationGoal, to: OrderingSetup): Promise<ChannelConfig> {
    const { setups, channels, launcher, organizations } = this.deps
    const isNew = setups.get(to.consensusType) !== to && !this.deps.config.consortium
    const names = this.orderers.of(to)
    let config = current
    try {
      if (isNew) {
        setups.add(to)
        // Before the handover, or a restart could find a ledger whose plugin is unknown.
        await setups.save()
        for (const [channel, record] of channels.records)
          for (const name of new ChannelOrderers(this.deps, channel, this.clock).of(to)) record.orderers.add(name)
        await launcher.startOrderers()
      }
      const next = (): readonly PlannedStep[] => planSteps(config, goal, organizations.provider)
      while (next()[0]?.step === 'add-organizations') config = await this.order(next()[0]!)
      await this.options.onProgress?.('catch-up')
      await this.waitForOrderers(names, config.ordering.quorum > 0)
      await this.options.onProgress?.('preflight')
      const handover = next().find(({ step }) => step === 'hand-over')
      const endpoints = new Map(names.map((name) => [name, this.orderers.takeover(name)]))
      const limits = { clock: this.clock, timeoutMs: this.timeoutMs, preflight: true }
      if (handover !== undefined)
        await checkTakeover(handover.after, endpoints, limits).catch((cause: unknown) => {
          throw this.refused(messageOf(cause), cause)
        })
      return config
    } catch (error) {
      if (isNew && config === current && !current.ordering.maintenance) await this.retire().catch(() => {})
      throw error
    }
  }

  /** Orders the remaining steps, and returns for how many milliseconds they paused writes. */
  private async execute(start: ChannelConfig, goal: MigrationGoal): Promise<number | undefined> {
    const { provider } = this.deps.organizations
    let pausedAt: number | undefined
    let pauseMs: number | undefined
    for (let steps = planSteps(start, goal, provider); steps[0] !== undefined; ) {
      const [planned, ...rest] = steps
      if (planned.step === 'enter-maintenance') pausedAt ??= this.clock.monotonic()
      const config = await this.order(planned)
      if (pausedAt !== undefined && !config.ordering.maintenance) pauseMs ??= this.clock.monotonic() - pausedAt
      steps = config === planned.after ? rest : planSteps(config, goal, provider)
    }
    return pauseMs
  }

  /**
   * Sends a step to the current plugin's orderers in turn, until the configuration has changed. Resending is safe, because an update
   * applies only to the versions that it was computed from.
   *
   * @returns the new configuration, which may be the result of another administrator's update
   */
  private async order(planned: PlannedStep): Promise<ChannelConfig> {
    const { step, before, after } = planned
    const { deps, channel, clock } = this
    await this.options.onProgress?.(step)
    const setup = deps.setups.get(before.ordering.consensusType)
    const names = setup === undefined ? this.orderers.all : this.orderers.of(setup)
    const { envelope, submitter } = await this.envelope(planned)
    const deadline = clock.monotonic() + this.timeoutMs
    const rejections = new Map<string, unknown>()
    for (let attempt = 0; ; attempt++) {
      const name = names[attempt % names.length]!
      let failure: unknown = new Error(`the other orderers do not confirm the answer of ${name}`)
      try {
        await this.orderers.broadcast(name, envelope, submitter, MIGRATION_BROADCAST_TIMEOUT_MS)
        // On a BFT channel, the word of one orderer is not enough.
        if (before.ordering.quorum === 0) return after
      } catch (error) {
        failure = error
      }
      deps.scope.assertOpen()
      const latest = await this.orderers.latest().catch(() => undefined)
      if (latest !== undefined && latest.config.sequence > before.sequence) return latest.config
      // An orderer that is behind, or still runs an earlier configuration, may reject what the others accept.
      if (failure instanceof HeddleError && failure.duty === 'fix-input' && !isStale(failure, before))
        rejections.set(name, failure)
      if (rejections.size === names.length || clock.monotonic() > deadline) {
        const cause = [...rejections.values()][0] ?? failure
        const state = before.ordering.maintenance ? 'is' : 'may be'
        const message = `step ${step} of migrating channel ${channel} failed: ${messageOf(cause)}. The channel ${state} in maintenance mode; migrate again to resume`
        throw new NetworkError('NETWORK_MIGRATION_INTERRUPTED', message, { channel, step }, { cause })
      }
      if (attempt % names.length === names.length - 1) await this.sleep()
    }
  }

  /** Waits until the named orderers have caught up, for as long as they make progress. */
  private async waitForOrderers(names: readonly string[], isBft: boolean): Promise<void> {
    let [best, since] = [-1, this.clock.monotonic()]
    let atStart: number | undefined
    for (;;) {
      const statuses = await this.orderers.statuses()
      const heightOf = (name: string): number => statuses.get(name)?.height ?? Number.NEGATIVE_INFINITY
      const heights = [...statuses.keys()].map(heightOf).sort((a, b) => b - a)
      // One orderer of a BFT channel must not hold up the migration with a false height.
      const highest = heights[isBft ? this.orderers.faults : 0] ?? 0
      // The last blocks so far may be those that admit the caller.
      atStart ??= highest
      const needed = Math.max(atStart, highest - MIGRATION_MAX_LAG_BLOCKS)
      const behind = names.filter((name) => heightOf(name) < needed)
      if (behind.length === 0) return
      const lowest = Math.min(...behind.map(heightOf))
      if (lowest > best) [best, since] = [lowest, this.clock.monotonic()]
      else if (this.clock.monotonic() - since > this.timeoutMs) {
        const state = (name: string): string =>
          statuses.has(name) ? `has ${heightOf(name)} of ${highest} blocks` : 'does not respond'
        throw this.refused(behind.map((name) => `${name} ${state(name)}`).join(', '))
      }
      this.deps.scope.assertOpen()
      await this.sleep()
    }
  }

  /** Stops the orderers that no channel needs. A channel that is in maintenance mode may still need its target. */
  private async retire(): Promise<readonly string[]> {
    const { setups, launcher } = this.deps
    if (setups.all.length === 1 || this.deps.config.consortium) return []
    const ledgers = await this.ledgers()
    return ledgers.some(({ ordering }) => ordering.maintenance) ? [] : launcher.retireOrderers(ledgers)
  }

  private ledgers(): Promise<readonly ChannelConfig[]> {
    const { deps, clock } = this
    const latest = async (name: string) => (await new ChannelOrderers(deps, name, clock).latest()).config
    return Promise.all([...deps.channels.records.keys()].map(latest))
  }

  /** Applies a step as an orderer would, so that a rejection is found before writes are paused. */
  private async checkAccepted(planned: PlannedStep): Promise<void> {
    const { envelope } = await this.envelope(planned)
    try {
      await admitConfigUpdate(planned.before, envelope, this.deps.organizations.provider)
    } catch (cause) {
      throw this.refused(`step ${planned.step} would be rejected: ${messageOf(cause)}`, cause)
    }
  }

  private async envelope(planned: PlannedStep) {
    const { organizations, environment } = this.deps
    const submitter = this.orderers.administrators(planned.before)[0]!
    const seed = { timestamp: environment.clock.now(), nonce: environment.random.bytes(NONCE_BYTES) }
    const bytes = await configUpdateEnvelope(planned.update, await this.sign(planned), organizations.signer(submitter), seed)
    return { submitter, envelope: new EnvelopeView(bytes) }
  }

  /** Returns the signatures that the caller has collected for a step, and those of the administrators here. */
  private async sign({ update, before }: PlannedStep): Promise<readonly ConfigSignature[]> {
    const { organizations, environment } = this.deps
    const { signedBy, signatures: collected = [] } = this.options
    const given = collected.flatMap((each) => (Buffer.compare(each.update, update) === 0 ? each.signatures : []))
    const signers = given.map(({ signatureHeader }) => SignatureHeader.decode(signatureHeader).creator)
    const own =
      signedBy?.map((name) => organizations.get(name)) ?? [...organizations.byName.values()].filter((each) => each.hasAdminKey)
    const administrators = own
      .filter(({ mspId }) => before.membership.mspIds.includes(mspId))
      .map((identities) => identities.member('admin', { role: 'admin' }))
      .filter(({ identity }) => !signers.some((signer) => Buffer.compare(signer, identity) === 0))
    const added = administrators.map((each) =>
      signConfigUpdate(update, organizations.signer(each), environment.random.bytes(NONCE_BYTES)),
    )
    return [...given, ...(await Promise.all(added))]
  }

  private sleep(): Promise<void> {
    return new Promise((resolve) => this.clock.setTimer(MIGRATION_RETRY_INTERVAL_MS, resolve, true))
  }

  private refused(reason: string, cause?: unknown): NetworkError {
    const { channel } = this
    const action = this.options.abort === true ? 'abort the migration of' : 'migrate'
    return new NetworkError('NETWORK_MIGRATION_REFUSED', `cannot ${action} channel ${channel}: ${reason}`, { channel }, { cause })
  }
}

/** Returns whether an orderer rejected an update under an earlier configuration than the update's. */
function isStale({ data }: HeddleError, before: ChannelConfig): boolean {
  return typeof data.configSequence === 'number' && data.configSequence < before.sequence
}
