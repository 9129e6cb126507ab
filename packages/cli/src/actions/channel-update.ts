import { randomBytes } from 'node:crypto'
import {
  checkConfigEdit,
  computeConfigUpdate,
  configUpdateEnvelope,
  describeMissing,
  previewConfigUpdate,
  readChannelConfig,
} from '@heddle/core/host'
import { configDocument } from '@heddle/core/inspect'
import { ConfigEnvelope, ConfigSignature, ConfigUpdate, Envelope, HeaderType } from '@heddle/core/model'
import { ordererIdentities, signatures, signedText, withSignatures } from '../channel/administrators.ts'
import { configDiff, exactYaml } from '../channel/config-diff.ts'
import { confirm } from '../channel/confirm.ts'
import { type Edits, editedConfig, type Inspected } from '../channel/edited-config.ts'
import { joinNewMembers, newMembers } from '../channel/new-members.ts'
import { nextSteps } from '../channel/next-steps.ts'
import { CommandError } from '../errors.ts'
import { CONFIG_BLOCK_TIMEOUT_MS } from '../limits.ts'
import { type Chain, configAt, currentConfig } from '../network/chain.ts'
import { withCommandErrors } from '../network/client.ts'
import { broadcast } from '../network/grpc-connection.ts'
import { printJoined } from '../network/join-running.ts'
import { type ChainOptions, openChain } from '../network/open-chain.ts'
import type { Output } from '../output.ts'
import { progressLine } from '../progress.ts'
import { writeOutput } from '../write-output.ts'

export interface UpdateOptions extends ChainOptions, Edits {
  readonly signedBy?: string
  readonly output?: string
  readonly dryRun?: true
  readonly yes?: true
  readonly json?: true
}

/**
 * Computes and signs a config update, and then either writes it for the next organization or submits it and waits for its block. The
 * changes are always shown against the ledger of this organization's own node.
 */
export function update(options: UpdateOptions, output: Output): Promise<void> {
  return withCommandErrors(async () => {
    using chain = await openChain({ as: 'admin', ...options })
    const { network, channel } = chain
    const { config, block } = await currentConfig(chain)
    const current = readChannelConfig(channel, config)
    const edited = await editedConfig(channel, config, options, (number) => configAt(chain, number))
    const channelUpdate = ConfigUpdate.encode(computeConfigUpdate(channel, edited.base, edited.config))
    // A file may be older than the configuration. This fails only if something that its update reads has changed.
    const { next: updated } = await previewConfigUpdate(current, channelUpdate, [])
    const diff = configDiff(config, updated)
    if (options.json !== true) output.print(`${diff.join('\n')}\n`)
    checkConfigEdit(channel, config, updated, await ordererIdentities(network, current))
    const signed = await signatures(network, config, options.signedBy, channelUpdate)
    const all = withSignatures(edited.signatures, signed)
    const { signedBy, missing } = await previewConfigUpdate(current, channelUpdate, all)
    const summary = { channel, diff, signedBy, missing }
    if (options.dryRun === true) {
      if (options.json === true) return output.json({ event: 'compared', ...summary })
      return output.print(signedText('the update would be', summary))
    }
    if (options.output !== undefined) {
      const change: Inspected = {
        channel,
        block: edited.baseBlock ?? block,
        sequence: Number(edited.base.sequence),
        config: configDocument(edited.config),
        signatures: all.map((each) => Buffer.from(ConfigSignature.encode(each)).toString('base64')),
      }
      await writeOutput(options.output, exactYaml(change), true)
      if (options.json === true) return output.json({ event: 'signed', file: options.output, ...summary })
      return output.print(signedText(`${options.output} is`, summary))
    }
    if (missing.length > 0)
      throw new CommandError('COMMAND_SIGNATURES_MISSING', `nothing was sent: ${describeMissing(missing)}`, { signedBy, missing })
    await confirm(options, `change channel ${channel}, signed by ${signedBy.join(', ')}?`)
    const { height } = await chain.info()
    const seed = { timestamp: Date.now(), nonce: randomBytes(24) }
    const envelope = await configUpdateEnvelope(channelUpdate, all, signed[0]!.signer, seed)
    const progress = progressLine()
    progress.show('waiting for the config block')
    try {
      await broadcast(network, envelope, current)
      const blockNumber = await configBlock(chain, height, envelope)
      const added = newMembers(network, config, updated)
      const joined = await joinNewMembers(chain, options.config, added)
      progress.clear()
      if (options.json === true) output.json({ event: 'updated', blockNumber, ...summary, joined })
      else {
        output.print(`channel ${channel} has a new configuration since block ${blockNumber}\n`)
        printJoined(joined, output)
      }
      for (const step of await nextSteps(chain, options, current, readChannelConfig(channel, updated))) output.log(step)
    } finally {
      progress.clear()
    }
  })
}

/**
 * Returns the number of the block that contains a config update, searching from the height at which it was sent. Other
 * blocks may precede it.
 */
async function configBlock(chain: Chain, from: number, update: Uint8Array): Promise<number> {
  const { payload } = Envelope.decode(update)
  let cause: unknown
  try {
    for await (const block of chain.blocks(from, Number.MAX_SAFE_INTEGER, AbortSignal.timeout(CONFIG_BLOCK_TIMEOUT_MS))) {
      const envelope = block.envelope(0)
      if (envelope.type !== HeaderType.CONFIG) continue
      const { lastUpdate } = ConfigEnvelope.decode(envelope.data)
      if (lastUpdate !== undefined && Buffer.compare(lastUpdate.payload, payload) === 0) return block.number
    }
  } catch (error) {
    cause = error
  }
  const reason = cause === undefined ? '' : `: ${(cause as Error).message}`
  const message = `the orderers accepted the update, but ${chain.node} has not delivered its block${reason}`
  throw new CommandError('COMMAND_OUTCOME_UNKNOWN', message, {}, { cause })
}
