import { ConfigUpdateError } from '@heddle/api/internal/channel/errors'
import { NetworkError } from '@heddle/api/internal/ports/network-errors'
import type { Block } from '@heddle/api/ledger'
import { channelConfigFromBlock, readConfigBlock } from '@heddle/core/internal/channel/config/load-config'
import { checkOptions } from '../admin/check-options.ts'
import { describeMissing, type MissingSignatures } from '../inspect/update-preview.ts'
import { type UpdateOptions, type UpdateResult } from '../network/handles/channel-handle.ts'
import type { Network } from '../network/network.ts'
import { hostOf } from '../network/network-host.ts'
import { draftUpdate } from './draft-update.ts'
import type { ChannelEdits } from './edited-config.ts'
import { parseUpdateFile } from './update-file.ts'

/** The options of `prepareUpdate`. */
export interface PrepareUpdateOptions extends ChannelEdits, UpdateOptions {
  /** The text that `export()` or `heddle channel update --output` has produced, or the edited output of `heddle channel inspect`. */
  readonly document?: string
}

/** A config update under review. The signatures of this process leave it only through `export` or `submit`. */
export interface PreparedUpdate {
  /**
   * What the signed bytes change in the channel's current configuration. `@` starts a place, `-` and `+` a changed line, and `!` a warning.
   * Empty if the channel already has the document's update.
   */
  readonly changes: readonly string[]
  /** The MSP IDs whose signatures verify, including those of this process. */
  readonly signedBy: readonly string[]
  /** Empty if the update can be submitted. */
  readonly missing: readonly MissingSignatures[]
  /** Returns the signed document for the next organization. A signature cannot be withdrawn. */
  export(): Promise<string>
  /**
   * Has the update ordered, and waits as `NetworkChannel.update` does. It is safe to repeat.
   *
   * @throws ConfigUpdateError CONFIG_UPDATE_NOT_AUTHORIZED if signatures are missing; OrderError
   */
  submit(): Promise<UpdateResult>
}

const LISTS = ['set', 'crl', 'authority', 'addresses', 'add', 'remove', 'recertify', 'capability'] as const

/**
 * Prepares a config update that several organizations can sign in turn, as `heddle channel update` does. It sends nothing.
 *
 * @param network needs an administrator's key, but no node of its own: `only: []` is enough
 * @throws NetworkError NETWORK_BAD_ARGUMENT, NETWORK_UNKNOWN_NAME, NETWORK_NOT_HERE; ConfigUpdateError; ConsortiumError for a bundle
 */
export async function prepareUpdate(network: Network, channel: string, options: PrepareUpdateOptions): Promise<PreparedUpdate> {
  checkOptions(options, [...LISTS, 'document', 'blockSigners', 'allowConflicts', 'signedBy', 'force'])
  for (const name of LISTS) {
    const list = options[name] ?? []
    if (!Array.isArray(list) || !list.every((each) => typeof each === 'string' || (name === 'add' && typeof each === 'object')))
      throw new NetworkError('NETWORK_BAD_ARGUMENT', `${name} must be an array of strings`)
  }
  const { config, connect, channels, organizations } = hostOf(network).components
  const { provider } = organizations
  const connection = connect(network.channel(channel).name)
  const current = await connection.config()
  const findConfigBlock = async (isWanted: (block: Block) => boolean): Promise<Block | undefined> => {
    const { genesis } = channels.records.get(channel)!
    if (genesis === undefined || isWanted(genesis)) return genesis
    for await (const block of connection.configBlocksAfter(channelConfigFromBlock(genesis, provider)))
      if (isWanted(block)) return block
    return undefined
  }
  const configAt = async (wanted: number) => {
    const block = await findConfigBlock(({ number }) => number === wanted)
    return block && readConfigBlock(block).config
  }
  const signers = async () => {
    const found = organizations.updateSigners(current, options.signedBy)
    if (found.length > 0) return found
    throw new NetworkError('NETWORK_UNKNOWN_NAME', 'no organization is available to sign the config update')
  }
  const document = options.document === undefined ? undefined : parseUpdateFile(String(options.document), 'the document')
  const draft = await draftUpdate({ network: config, provider, current, configAt, connection, signers }, { ...options, document })
  const committed = async (blockNumber: number) => ({ blockNumber, behind: await connection.waitForPeers(blockNumber) })
  if ('appliedIn' in draft)
    return {
      changes: [],
      signedBy: [],
      missing: [],
      export: async () => options.document!,
      submit: () => committed(draft.appliedIn),
    }
  const { diff: changes, signedBy, missing } = draft
  return {
    changes,
    signedBy,
    missing,
    async export() {
      const block = await findConfigBlock((each) => Number(readConfigBlock(each).config.sequence) === current.sequence)
      // The nodes may have pruned the block. A signer needs it only if the channel has changed since, and is then told to redo the edit.
      return draft.fileText(block?.number ?? 0)
    },
    async submit() {
      if (missing.length === 0) return committed(await draft.submit(false, false))
      throw new ConfigUpdateError('CONFIG_UPDATE_NOT_AUTHORIZED', `nothing was sent: ${describeMissing(missing)}`, {
        signedBy,
        missing,
      })
    },
  }
}
