import { readFile } from 'node:fs/promises'
import process from 'node:process'
import { buffer } from 'node:stream/consumers'
import { decodeText, systemRandom } from '@heddle/api/utilities'
import type { HeddleError, NetworkConfig } from '@heddle/sdk'
import { loadConfigFile } from '@heddle/sdk'
import type { Edits, Inspected } from '@heddle/sdk/cli'
import {
  countEdits,
  draftUpdate,
  isInspected,
  mspIdOf,
  parseUpdateFile,
  reviewUpdate,
  signedUpdateIn,
  updateFileText,
} from '@heddle/sdk/cli'
import { describeMissing, maintenanceRemedy, readChannelConfig, signUpdate } from '@heddle/sdk/host'
import { confirm } from '../confirm.ts'
import { CommandError } from '../errors.ts'
import type { SignatureSummary } from '../network/administrators.ts'
import { administrators, signedText } from '../network/administrators.ts'
import { withNodeLists } from '../network/chain.ts'
import { asCommandError, withCommandErrors } from '../network/client.ts'
import { grpcConnection, toCommandError } from '../network/grpc-connection.ts'
import { printJoined } from '../network/join-running.ts'
import type { KnownChannel } from '../network/known-channel.ts'
import { lastKnownChannel, liveChannel } from '../network/known-channel.ts'
import { joinNewMembers, newMembers } from '../network/new-members.ts'
import { nextSteps } from '../network/next-steps.ts'
import type { ChainOptions } from '../network/open-chain.ts'
import { isInMaintenance } from '../network/peer-status.ts'
import type { Output } from '../output.ts'
import { printable } from '../output.ts'
import { progressLine } from '../progress.ts'
import { writeOutput } from '../write-output.ts'

export interface UpdateOptions extends ChainOptions, Edits {
  readonly file?: string
  readonly add?: readonly string[]
  readonly signedBy?: string
  readonly output?: string
  readonly dryRun?: true
  readonly force?: true
  readonly yes?: true
  readonly json?: true
}

/**
 * Computes and signs a config update, and then either writes it for the next organization or submits it and waits for its block.
 */
export function update(given: UpdateOptions, output: Output): Promise<void> {
  return withCommandErrors(async () => {
    if (given.file === undefined && countEdits(given) === 0)
      throw new CommandError(
        'COMMAND_BAD_ARGUMENT',
        'specify a change: --file FILE, --set path=value, --add BUNDLE or NAME, --remove NAME, --recertify NAME, --capability NAME, --block-signers, or --crl, --authority or --addresses ORGANIZATION',
      )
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
  }).catch(asCommandError)
}

/**
 * Reads a YAML file, or standard input for `-`.
 *
 * @throws CommandError
 */
async function readDocument(file: string): Promise<unknown> {
  const text = await (file === '-' ? buffer(process.stdin) : readFile(file)).then(decodeText).catch((cause: Error) => {
    throw new CommandError('COMMAND_BAD_ARGUMENT', `--file ${file}: ${cause.message}`, { file }, { cause })
  })
  return parseUpdateFile(text, file)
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
  using connection = chain && grpcConnection(chain)
  const signers = () => administrators(network, provider, config, options.signedBy)
  const draft = await draftUpdate({ network, provider, current, configAt: known.configAt, connection, signers }, options).catch(
    (error: HeddleError) => {
      // `heddle ca revoke` may have done it.
      const isOnlyLists = options.file === undefined && countEdits(options) === options.crl?.length
      if (error.code === 'CONFIG_UPDATE_NO_CHANGE' && isOnlyLists) return { appliedIn: block }
      throw error
    },
  )
  if ('appliedIn' in draft) {
    if (options.json === true) return output.json({ event: 'updated', channel, blockNumber: draft.appliedIn, wasApplied: true })
    return output.print(`channel ${channel} already has this update, since block ${draft.appliedIn}\n`)
  }
  const { diff, next, signedBy, missing } = draft
  if (options.json !== true) output.print(`${diff.join('\n')}\n`)
  const summary = { channel, diff, signedBy, ...(chain === undefined ? { missing: undefined, unverified } : { missing }) }
  if (options.dryRun === true || options.output !== undefined) return report(draft.fileText(block), summary, options, output)
  if (missing.length > 0)
    throw new CommandError('COMMAND_SIGNATURES_MISSING', `nothing was sent: ${describeMissing(missing)}`, { signedBy, missing })
  await confirm(options, `change channel ${channel}, signed by ${signedBy.join(', ')}?`)
  const progress = progressLine()
  progress.show('waiting for the config block')
  const isBlockWithheld = isPeerCutOff || (next.ordering.maintenance && chain!.peer !== undefined)
  const blockNumber = await draft
    .submit(isPeerCutOff, isBlockWithheld)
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
  const added = newMembers(network, config, next.config)
  const joined = await joinNewMembers(chain!, options.config, added).catch(logFailure('the new peers were not joined'))
  if (options.json === true) output.json({ event: 'updated', blockNumber, ...summary, joined })
  else {
    output.print(`channel ${channel} has a new configuration since block ${blockNumber}\n`)
    printJoined(joined, output)
  }
  const steps = nextSteps(chain!, options, current, next)
  for (const step of await steps.catch(logFailure('the next steps are not known'))) output.log(step)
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
  await report(updateFileText(file, signed), summary, options, output)
}

/** Ends a dry run, or writes the file for the next organization. */
async function report(text: string, summary: SignatureSummary, options: UpdateOptions, output: Output): Promise<void> {
  const { dryRun, output: file, json } = options
  const fields = { ...summary, missing: summary.missing ?? null }
  if (dryRun === true)
    return json === true
      ? output.json({ event: 'compared', ...fields })
      : output.print(signedText('the update would be', summary))
  // A file may come from another organization, and a signature cannot be withdrawn.
  if (options.file !== undefined) await confirm(options, 'sign this update?')
  await writeOutput(file!, text, file === options.file || /^sequence: \d/m)
  if (json === true) output.json({ event: 'signed', file, ...fields })
  else output.print(signedText(`${file} is`, summary))
}
