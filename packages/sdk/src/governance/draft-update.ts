import { systemRandom } from '@heddle/api/internal/environment/random'
import type { Signer } from '@heddle/api/internal/ports/identity'
import { NetworkError } from '@heddle/api/internal/ports/network-errors'
import { ConfigUpdate } from '@heddle/api/model'
import type { ChannelConfig } from '@heddle/core/internal/channel/config/channel-config'
import { computeConfigUpdate } from '@heddle/core/internal/channel/update/compute-update'
import { forced, isForced } from '@heddle/core/internal/channel/update/force'
import { findUpdate, signUpdate, submitUpdate, updateEnvelope } from '../admin/config-update.ts'
import type { ChannelConnection } from '../admin/connection.ts'
import { readChannelConfig } from '../admin/read-channel-config.ts'
import { checkEditedConfig } from '../channel-config/check-lock-out.ts'
import { configDocument } from '../inspect/config-document.ts'
import { previewUpdate, type UpdatePreview } from '../inspect/update-preview.ts'
import { configDiff } from './config-diff.ts'
import { type Edits, editedConfig, type KnownConfig } from './edited-config.ts'
import { ordererIdentities } from './local-orderers.ts'
import { isInspected, signedUpdateIn, updateFileText } from './update-file.ts'
import { warningsOf } from './warnings.ts'

type DraftOptions = Edits & { readonly force?: boolean }

interface DraftDeps extends KnownConfig {
  /** Undefined if no node responds. The draft can then be signed, but not submitted. */
  readonly connection: ChannelConnection | undefined
  signers(): Promise<readonly Signer[]>
}

/** An update that this process has signed. The signatures have not left it yet. */
interface Draft extends Omit<UpdatePreview, 'next'> {
  /** The changed lines, and then the warnings. */
  readonly diff: readonly string[]
  readonly next: ChannelConfig
  /** @param block the number of the current config block */
  fileText(block: number): string
  /**
   * Resolves with the number of the update's block; see `submitUpdate`.
   *
   * @param isInMaintenance whether the channel is known to be, although `current` may not show it
   */
  submit(isInMaintenance: boolean, isBlockWithheld: boolean): Promise<number>
}

/**
 * Computes, checks and signs a config update, or finds the block that has already applied it. The changes are always derived from the
 * bytes that are signed, and shown against what this organization itself knows of the ledger.
 */
export async function draftUpdate(deps: DraftDeps, options: DraftOptions): Promise<Draft | { readonly appliedIn: number }> {
  const { network, provider, current, connection } = deps
  const { channel, config } = current
  const edited = await editedConfig(deps, options)
  const computed = computeConfigUpdate(channel, edited.base, edited.config)
  const update = ConfigUpdate.encode(isToBeForced(options, channel) ? forced(computed) : computed)
  if (connection !== undefined && edited.base !== config) {
    const appliedIn = await findUpdate(connection, readChannelConfig(channel, edited.base, provider), update)
    if (appliedIn !== undefined) return { appliedIn }
  }
  // A file may be older than the configuration. This fails only if something that its update reads has changed.
  const { next: updated } = await previewUpdate(current, update, [], provider)
  checkEditedConfig(current, updated, provider, await ordererIdentities(network, current))
  const next = readChannelConfig(channel, updated, provider, current)
  const signers = await deps.signers()
  const signed = await signUpdate({ update, signatures: edited.signatures }, signers, systemRandom())
  return {
    ...(await previewUpdate(current, update, signed.signatures, provider)),
    next,
    diff: [...configDiff(config, updated), ...warningsOf(update, [current, next])],
    fileText(block) {
      const base = { channel, block: edited.baseBlock ?? block, sequence: Number(edited.base.sequence) }
      return updateFileText({ ...base, config: configDocument(edited.config) }, signed)
    },
    async submit(isInMaintenance, isBlockWithheld) {
      // Only orderer organizations may submit during maintenance.
      const isOfOrderers = ({ mspId }: Signer): boolean => current.organizations.orderer.some((each) => each.mspId === mspId)
      const submitter = (isInMaintenance || current.ordering.maintenance ? signers.find(isOfOrderers) : undefined) ?? signers[0]!
      return submitUpdate(connection!, current, await updateEnvelope(signed, submitter, connection!), isBlockWithheld)
    },
  }
}

/** The signatures in a file cover whether its update is forced, so the first signer decides. */
function isToBeForced({ force, document }: DraftOptions, channel: string): boolean {
  if (!isInspected(document) || document.update === undefined) return force === true
  const wasForced = isForced(ConfigUpdate.decode(signedUpdateIn(document, channel).update))
  if (force && !wasForced)
    throw new NetworkError('NETWORK_BAD_ARGUMENT', 'the file was signed without --force; write it again with that option')
  return wasForced
}
