import { existsSync } from 'node:fs'
import { resolve } from 'node:path'
import { systemRandom } from '@heddle/api/utilities'
import { type NetworkConfig, startNetwork } from '@heddle/sdk'
import {
  type ChannelUpdates,
  migrationFileText,
  parseMigrationFile,
  type ReviewedStep,
  reviewSteps,
  signersOf,
} from '@heddle/sdk/cli'
import { describeMissing, missingInAny, readChannelConfig, signUpdate } from '@heddle/sdk/host'
import type { MigrationPlan } from '@heddle/sdk/types'
import { type MigrateOptions } from '@heddle/sdk/types'
import { confirm } from '../confirm.ts'
import { CommandError } from '../errors.ts'
import type { SignatureSummary } from '../network/administrators.ts'
import { administrators, signedText } from '../network/administrators.ts'
import { asCommandError } from '../network/client.ts'
import type { Migrate } from '../network/control-socket.ts'
import { runningMigrations } from '../network/control-socket.ts'
import { setUpEngine } from '../network/engine.ts'
import { openIdentityOf } from '../network/identity.ts'
import { lastKnownChannel } from '../network/known-channel.ts'
import { loadNetwork } from '../network/load-network.ts'
import type { Output } from '../output.ts'
import { readTextInput } from '../read-input.ts'
import { writeOutput } from '../write-output.ts'

export interface MigrateCommandOptions {
  readonly config: string
  readonly channel?: string
  readonly to?: string
  readonly dryRun?: true
  readonly abort?: true
  readonly allowWeaker?: true
  readonly signedBy?: string
  readonly file?: string
  readonly output?: string
  readonly timeout?: string
  readonly yes?: true
  readonly json?: true
}

const STEPS: Readonly<Record<Parameters<NonNullable<MigrateOptions['onProgress']>>[0], string>> = {
  'add-organizations': 'add the new orderer organizations to the channel',
  'catch-up': 'wait until the new orderers have the chain',
  preflight: 'check that the new plugin can start',
  'enter-maintenance': 'enter maintenance mode: writes pause',
  'hand-over': 'hand over at a config block',
  'leave-maintenance': 'leave maintenance mode: writes resume',
  'remove-organizations': 'remove the orderer organizations that no longer order',
}

/** Runs `heddle channel migrate`. */
export async function migrate(options: MigrateCommandOptions, output: Output): Promise<void> {
  const config = await loadNetwork(options.config)
  if (config.folder === undefined || !existsSync(config.folder))
    throw new CommandError(
      'COMMAND_BAD_ARGUMENT',
      `${options.config} has no data folder, or it does not exist yet, so there is no ledger to migrate`,
    )
  if (options.file !== undefined && options.output !== undefined) return addSignatures(config, options, output)
  if (options.to !== undefined && !config.consortium)
    throw new CommandError('COMMAND_BAD_ARGUMENT', `--to is for a consortium; set \`ordering\` in ${options.config} instead`)
  const channels = config.channels.map(({ name }) => name)
  // The members of a consortium migrate together, through their nodes' addresses.
  const running = config.consortium ? undefined : await runningMigrations(config.folder, resolve(options.config))
  if (running !== undefined) return migrateChannels(channels, running, options, output)
  setUpEngine()
  // Nodes with addresses may keep their ledgers on other machines, so they are never started here.
  await using network = await startNetwork(config, config.nodes.length > 0 ? { only: [] } : { allowMigration: true })
  await migrateChannels(network.channels, (channel, each) => network.channel(channel).migrate(each), options, output)
}

/** Plans the migration of each channel, and runs them one at a time. */
export async function migrateChannels(
  known: readonly string[],
  migrate: Migrate,
  options: MigrateCommandOptions,
  output: Output,
): Promise<void> {
  const collected = options.file === undefined ? [] : await readMigrationFile(options.file)
  const timeout = options.timeout === undefined ? undefined : Number(options.timeout) * 1000
  if (timeout !== undefined && !(timeout > 0))
    throw new CommandError('COMMAND_BAD_ARGUMENT', `--timeout ${options.timeout}: expected a positive number of seconds`)
  const optionsFor = (channel: string): MigrateOptions => ({
    ...(options.to === undefined ? {} : { ordering: options.to }),
    abort: options.abort === true,
    allowWeakerFaultModel: options.allowWeaker === true,
    signatures: collected.find((each) => each.channel === channel)?.updates ?? [],
    ...(options.signedBy === undefined ? {} : { signedBy: options.signedBy.split(',').map((name) => name.trim()) }),
    ...(timeout === undefined ? {} : { timeout }),
  })
  const plans: MigrationPlan[] = []
  const channels = options.file === undefined ? known : collected.map(({ channel }) => channel)
  for (const name of options.channel === undefined ? channels : [options.channel]) {
    const { plan } = await migrate(name, { ...optionsFor(name), dryRun: true })
    plans.push(plan)
    if (options.json === true) output.json({ event: 'planned', ...plan, updates: undefined })
    else output.print(describe(plan))
  }
  if (options.dryRun === true) return
  if (options.output !== undefined) return save(options.output, plans, { missing: missingInAny(plans) }, options, output)
  const pending = plans.filter(({ steps }) => steps.length > 0)
  const missing = missingInAny(pending)
  if (missing.length > 0)
    throw new CommandError('COMMAND_SIGNATURES_MISSING', `nothing was sent: ${describeMissing(missing)}`, { missing })
  const weaker = pending.some(({ isWeaker }) => isWeaker) && options.allowWeaker !== true
  // `migrate` refuses an unconfirmed weaker target, so asking would be pointless.
  if (pending.length > 0 && !weaker) await confirm(options, `change ${pending.map(({ channel }) => channel).join(', ')}?`)
  for (const { channel } of plans) {
    const { plan, retired, ...result } = await migrate(channel, {
      ...optionsFor(channel),
      onProgress: (step) => (options.json === true ? output.json({ event: 'step', channel, step }) : output.log(STEPS[step])),
    })
    const { plugin } = plan.to
    if (options.json === true) output.json({ event: options.abort ? 'aborted' : 'migrated', channel, plugin, retired, ...result })
    else {
      const pause = result.writePauseMs === undefined ? '' : `; writes paused for ${Math.round(result.writePauseMs)} ms`
      if (plan.steps.length > 0) output.print(`channel ${channel} is ordered by ${plugin}${pause}\n`)
      if (retired.length > 0)
        output.print(
          `no longer needed: ${retired.join(', ')}; stop them, and revoke their certificates if their organization is still on a channel\n`,
        )
    }
  }
}

function describe({ channel, from, to, steps, isWeaker }: MigrationPlan): string {
  if (steps.length === 0) return `channel ${channel} is ordered by ${to.plugin}: nothing to do\n`
  const end = ({ plugin, faultModel, orderers }: MigrationPlan['to']): string =>
    `${plugin} (fault model: ${faultModel}) on ${orderers.join(', ')}`
  const lines = [
    `channel ${channel}`,
    `  from  ${end(from)}`,
    `  to    ${end(to)}`,
    ...steps.map((step, index) => `  ${index + 1}. ${STEPS[step]}`),
    ...(isWeaker ? ['  the new plugin tolerates fewer faults; confirm with --allow-weaker'] : []),
  ]
  return `${lines.join('\n')}\n`
}

/** Shows the updates in a file and signs them. It works without a running node too, which an organization that is about to join lacks. */
async function addSignatures(config: NetworkConfig, options: MigrateCommandOptions, output: Output): Promise<void> {
  const signed: ChannelUpdates[] = []
  const steps: ReviewedStep[] = []
  const unverified = new Set<string>()
  using identity = await openIdentityOf(config)
  const { provider } = identity
  const signers = await administrators(config, provider, undefined, options.signedBy)
  for (const { channel, updates } of await readMigrationFile(options.file!)) {
    const withOwn = updates.map(async (each) => ({ ...each, ...(await signUpdate(each, signers, systemRandom())) }))
    signed.push({ channel, updates: await Promise.all(withOwn) })
    using known = await lastKnownChannel({ config: options.config, channel }, output)
    for (const each of known.unverified) unverified.add(each)
    steps.push(
      ...(await reviewSteps(
        signed.at(-1)!.updates,
        known.newest && readChannelConfig(channel, known.newest.config, provider),
        provider,
      )),
    )
  }
  if (steps.some(({ preview }) => preview === undefined))
    unverified.add('the effect of the steps that were not compared with the ledger')
  for (const { text } of steps)
    if (options.json === true) output.json({ event: 'compared', diff: text.trimEnd().split('\n') })
    else output.print(text)
  if (options.dryRun === true) return
  await confirm(
    options,
    unverified.size === 0 ? 'sign these updates?' : 'sign these updates, although not all of them are verified?',
  )
  const previews = steps.flatMap(({ preview }) => preview ?? [])
  const missing = previews.length === steps.length && unverified.size === 0 ? missingInAny(previews) : undefined
  await save(options.output!, signed, { missing, ...(unverified.size > 0 && { unverified: [...unverified] }) }, options, output)
}

function readMigrationFile(file: string): Promise<readonly ChannelUpdates[]> {
  return Promise.resolve()
    .then(() => parseMigrationFile(readTextInput(file), file))
    .catch(asCommandError)
}

async function save(
  file: string,
  channels: readonly ChannelUpdates[],
  summary: Omit<SignatureSummary, 'signedBy'>,
  { json }: MigrateCommandOptions,
  output: Output,
): Promise<void> {
  await writeOutput(file, migrationFileText(channels), /^migration:/m)
  const signedBy = signersOf(channels)
  if (json === true) output.json({ event: 'signed', file, signedBy, ...summary, missing: summary.missing ?? null })
  else output.print(signedText(`${file} is`, { signedBy, ...summary }))
}
