import { ConfigSignature, ConfigUpdate } from '@heddle/api/model'
import type { NetworkConfig, Signer } from '@heddle/sdk'
import { loadConfigFile, systemRandom } from '@heddle/sdk'
import type { SignedUpdate } from '@heddle/sdk/host'
import {
  checkConfigEdit,
  computeConfigUpdate,
  describeMissing,
  findUpdate,
  forced,
  isForced,
  maintenanceRemedy,
  previewConfigUpdate,
  readChannelConfig,
  signUpdate,
  submitUpdate,
  updateEnvelope,
} from '@heddle/sdk/host'
import { configDocument } from '@heddle/sdk/inspect'
import type { SignatureSummary } from '../channel/administrators.ts'
import { administrators, mspIdOf, ordererIdentities, signedText } from '../channel/administrators.ts'
import { configDiff, exactYaml } from '../channel/config-diff.ts'
import { confirm } from '../channel/confirm.ts'
import type { Edits, Inspected } from '../channel/edited-config.ts'
import { countEdits, editedConfig, isInspected, readDocument, signaturesIn } from '../channel/edited-config.ts'
import type { KnownChannel } from '../channel/known-channel.ts'
import { lastKnownChannel, liveChannel } from '../channel/known-channel.ts'
import { joinNewMembers, newMembers } from '../channel/new-members.ts'
import { nextSteps } from '../channel/next-steps.ts'
import { reviewUpdate, writesOf } from '../channel/review.ts'
import { warningsOf } from '../channel/warnings.ts'
import { CommandError } from '../errors.ts'
import { withNodeLists } from '../network/chain.ts'
import { withCommandErrors } from '../network/client.ts'
import { grpcConnection, toCommandError } from '../network/grpc-connection.ts'
import { printJoined } from '../network/join-running.ts'
import type { ChainOptions } from '../network/open-chain.ts'
import { isInMaintenance } from '../network/peer-status.ts'
import type { Output } from '../output.ts'
import { printable } from '../output.ts'
import { progressLine } from '../progress.ts'
import { writeOutput } from '../write-output.ts'

export interface UpdateOptions extends ChainOptions, Edits {
  readonly signedBy?: string
  readonly output?: string
  readonly dryRun?: true
  readonly force?: true
  readonly yes?: true
  readonly json?: true
}

/**
 * Computes and signs a config update, and then either writes it for the next organization or submits it and waits for its block. The
 * changes are always derived from the bytes that are signed, and shown against what this organization itself knows of the ledger.
 */
export function update(given: UpdateOptions, output: Output): Promise<void> {
  return withCommandErrors(async () => {
    const document = given.file === undefined ? undefined : await readDocument(given.file)
    const file = isInspected(document) ? document : undefined
    const channel = given.channel ?? file?.channel
    const options = { ...given, document, ...(channel !== undefined && { channel: String(channel) }) }
    const onlySigns = file !== undefined && (options.output !== undefined || options.dryRun === true)
    using known = await (onlySigns ? lastKnownChannel({ ...options, channel: String(channel) }, output) : liveChannel(options))
    const network = known.chain?.network ?? (await loadConfigFile(options.config))
    if (known.chain === undefined && !(await hasBase(known, file!)))
      return signWithoutBase(network, known, file!, options, output)
    await editAndSign(network, known, options, output)
  })
}

async function hasBase({ newest, configAt }: KnownChannel, { block, sequence }: Inspected): Promise<boolean> {
  return newest?.config.sequence === sequence || (await configAt(block))?.sequence === sequence
}

async function editAndSign(network: NetworkConfig, known: KnownChannel, options: UpdateOptions, output: Output): Promise<void> {
  const { channel, chain, provider, unverified } = known
  const { config, block } = known.newest!
  const current = chain === undefined ? readChannelConfig(channel, config, provider) : await withNodeLists(chain, known.newest!)
  // Orderers send no blocks to peers during maintenance, not even the one that starts it.
  const isPeerCutOff = chain?.peer !== undefined && (await isInMaintenance(chain.peer))
  if (isPeerCutOff)
    output.log(
      `channel ${channel} is in maintenance mode, so ${chain.node} may have an old configuration; use --organization with an orderer organization, or ${maintenanceRemedy(channel)}`,
    )
  const edited = await editedConfig(channel, config, options, known.configAt, current)
  const computed = computeConfigUpdate(channel, edited.base, edited.config)
  const update = ConfigUpdate.encode(isToBeForced(options, channel) ? forced(computed) : computed)
  using connection = chain && grpcConnection(chain)
  if (connection !== undefined && edited.base !== config) {
    const blockNumber = await findUpdate(connection, readChannelConfig(channel, edited.base, provider), update)
    if (blockNumber !== undefined) {
      if (options.json === true) return output.json({ event: 'updated', channel, blockNumber, wasApplied: true })
      return output.print(`channel ${channel} already has this update, since block ${blockNumber}\n`)
    }
  }
  // A file may be older than the configuration. This fails only if something that its update reads has changed.
  const { next: updated } = await previewConfigUpdate(current, update, [], provider)
  const changes = configDiff(config, updated)
  if (options.json !== true) output.print(`${changes.join('\n')}\n`)
  checkConfigEdit(channel, config, updated, provider, await ordererIdentities(network, current))
  const next = readChannelConfig(channel, updated, provider, current)
  const warnings = warningsOf(update, [current, next])
  if (options.json !== true) for (const warning of warnings) output.print(`${warning}\n`)
  const diff = [...changes, ...warnings]
  const signers = await administrators(network, provider, config, options.signedBy)
  const signed = await signUpdate({ update, signatures: edited.signatures }, signers, systemRandom())
  const { signedBy, missing } = await previewConfigUpdate(current, update, signed.signatures, provider)
  const summary = { channel, diff, signedBy, ...(chain === undefined ? { missing: undefined, unverified } : { missing }) }
  if (options.dryRun === true || options.output !== undefined) {
    const base = { channel, block: edited.baseBlock ?? block, sequence: Number(edited.base.sequence) }
    return report({ ...base, config: configDocument(edited.config) }, signed, summary, options, output)
  }
  if (missing.length > 0)
    throw new CommandError('COMMAND_SIGNATURES_MISSING', `nothing was sent: ${describeMissing(missing)}`, { signedBy, missing })
  await confirm(options, `change channel ${channel}, signed by ${signedBy.join(', ')}?`)
  // Only orderer organizations may submit during maintenance.
  const isOfOrderers = ({ mspId }: Signer): boolean => current.organizations.orderer.some((each) => each.mspId === mspId)
  const submitter = (isPeerCutOff || current.ordering.maintenance ? signers.find(isOfOrderers) : undefined) ?? signers[0]!
  const envelope = await updateEnvelope(signed, submitter, connection!)
  const progress = progressLine()
  progress.show('waiting for the config block')
  const isBlockWithheld = isPeerCutOff || (next.ordering.maintenance && chain!.peer !== undefined)
  const blockNumber = await submitUpdate(connection!, current, envelope, isBlockWithheld)
    .catch((error: unknown) => Promise.reject(toCommandError(error)))
    .finally(() => progress.clear())
  if (isBlockWithheld) {
    if (options.json === true) return output.json({ event: 'updated', blockNumber: null, ...summary, joined: [] })
    return output.print(
      `the update is ordered; channel ${channel} is in maintenance mode, and its peers get no blocks; ${maintenanceRemedy(channel)}\n`,
    )
  }
  // The update is committed, so nothing that follows may fail the command.
  const logFailure = (what: string) => (error: Error) => {
    output.log(`${what}: ${error.message}`)
    return []
  }
  const added = newMembers(network, config, updated)
  const joined = await joinNewMembers(chain!, options.config, added).catch(logFailure('the new peers were not joined'))
  if (options.json === true) output.json({ event: 'updated', blockNumber, ...summary, joined })
  else {
    output.print(`channel ${channel} has a new configuration since block ${blockNumber}\n`)
    printJoined(joined, output)
  }
  const steps = nextSteps(chain!, options, current, next)
  for (const step of await steps.catch(logFailure('the next steps are not known'))) output.log(step)
}

/** The signatures in a file cover whether its update is forced, so the first signer decides. */
function isToBeForced({ force, document }: UpdateOptions, channel: string): boolean {
  if (!isInspected(document) || document.update === undefined) return force === true
  const wasForced = isForced(ConfigUpdate.decode(signedUpdateIn(document, channel).update))
  if (force && !wasForced)
    throw new CommandError('COMMAND_BAD_ARGUMENT', 'the file was signed without --force; write it again with that option')
  return wasForced
}

/** Signs the update in a file whose base this machine lacks. The file's `config` cannot be checked, so it is ignored. */
async function signWithoutBase(
  network: NetworkConfig,
  { channel, provider, newest, unverified }: KnownChannel,
  file: Inspected,
  options: UpdateOptions,
  output: Output,
): Promise<void> {
  if (file.update === undefined || countEdits(options) > 0) {
    const message = `${options.file} is based on configuration ${file.sequence}, which this machine lacks; start a node, or have a member with a running node sign the file first`
    throw new CommandError('COMMAND_UNREACHABLE', message, { channel })
  }
  const collected = signedUpdateIn(file, channel)
  const signed = await signUpdate(collected, await administrators(network, provider, undefined, options.signedBy), systemRandom())
  const { text } = await reviewUpdate('', signed, newest && readChannelConfig(channel, newest.config, provider), provider)
  if (options.json !== true) output.print(text)
  const signedBy = [...new Set(signed.signatures.map(mspIdOf))].map(printable)
  const summary = { channel, diff: text.trimEnd().split('\n'), signedBy, missing: undefined, unverified }
  await report(file, signed, summary, options, output)
}

/** @throws CommandError COMMAND_BAD_CHANNEL_CONFIG */
function signedUpdateIn(file: Inspected, channel: string): SignedUpdate {
  const signatures = signaturesIn(file)
  try {
    const update = Buffer.from(file.update!, 'base64')
    // Decoding everything now reports a damaged file as such.
    writesOf(update)
    if (ConfigUpdate.decode(update).channelId === channel) return { update, signatures }
  } catch (cause) {
    throw new CommandError('COMMAND_BAD_CHANNEL_CONFIG', "the file's update is damaged", {}, { cause })
  }
  throw new CommandError('COMMAND_BAD_CHANNEL_CONFIG', `the file's update is not for channel ${channel}`, { channel })
}

/** Ends a dry run, or writes the file for the next organization. */
async function report(
  change: Inspected,
  { update, signatures }: SignedUpdate,
  summary: SignatureSummary,
  options: UpdateOptions,
  output: Output,
): Promise<void> {
  const { dryRun, output: file, json } = options
  const fields = { ...summary, missing: summary.missing ?? null }
  if (dryRun === true)
    return json === true
      ? output.json({ event: 'compared', ...fields })
      : output.print(signedText('the update would be', summary))
  // A file may come from another organization, and a signature cannot be withdrawn.
  if (options.file !== undefined) await confirm(options, 'sign this update?')
  const base64 = (bytes: Uint8Array): string => Buffer.from(bytes).toString('base64')
  const signed = { ...change, signatures: signatures.map((each) => base64(ConfigSignature.encode(each))), update: base64(update) }
  await writeOutput(file!, exactYaml(signed), true)
  if (json === true) output.json({ event: 'signed', file, ...fields })
  else output.print(signedText(`${file} is`, summary))
}
