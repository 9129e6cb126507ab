import type { IdentityProvider } from '@heddle/api'
import { type Signer } from '@heddle/api/identity'
import { type Config } from '@heddle/api/model'
import { type NetworkConfig } from '@heddle/sdk'
import { describeMissing, mspIdsIn } from '@heddle/sdk/host'
import type { MissingSignatures } from '@heddle/sdk/types'
import { CommandError } from '../errors.ts'
import { signerOf } from './client.ts'
import { type LocalOrganization, organizationsOf, unknownChoice } from './selection.ts'

/**
 * Returns the administrators of the named organizations or, by default, of all channel members whose keys are in the data folder.
 *
 * @param current the channel configuration, whose members may differ from those in the network file
 * @throws CommandError COMMAND_BAD_ARGUMENT, COMMAND_NO_IDENTITY
 */
export async function administrators(
  config: NetworkConfig,
  provider: IdentityProvider,
  current: Config | undefined,
  given: string | undefined,
): Promise<readonly Signer[]> {
  const collected: Signer[] = []
  let missing: unknown = new CommandError('COMMAND_NO_IDENTITY', 'no organization in network.yaml is a member of the channel')
  for (const organization of signersOf(config, current, given)) {
    try {
      collected.push(await signerOf(provider, config.folder!, organization, 'admin'))
    } catch (error) {
      // A missing key is an error only for an organization that was named explicitly.
      if (given !== undefined || !(error instanceof CommandError)) throw error
      missing = error
    }
  }
  if (collected.length === 0) throw missing
  return collected
}

function signersOf(config: NetworkConfig, current: Config | undefined, given: string | undefined): LocalOrganization[] {
  const all = organizationsOf(config).filter(({ name }, index, each) => each.findIndex((other) => other.name === name) === index)
  const members = current && mspIdsIn(current)
  if (given === undefined) return all.filter(({ mspId }) => members?.has(mspId) ?? true)
  return given.split(',').map((each) => {
    const found = all.find(({ name }) => name === each.trim())
    if (found !== undefined) return found
    throw unknownChoice(
      'signed-by',
      each,
      all.map(({ name }) => name),
    )
  })
}

/** How far the signatures on a change go. */
export interface SignatureSummary {
  readonly signedBy: readonly string[]
  /** Undefined if that is not known. */
  readonly missing: readonly MissingSignatures[] | undefined
  readonly unverified?: readonly string[]
}

/** Formats a summary for the user. */
export function signedText(subject: string, { signedBy, missing, unverified = [] }: SignatureSummary): string {
  const rest = missing?.length === 0 ? ['no further signature is needed'] : (missing ?? []).map((each) => describeMissing([each]))
  return [
    `${subject} signed by ${signedBy.join(', ')}; nothing was sent`,
    ...rest,
    ...unverified.map((each) => `unverified: ${each}`),
    '',
  ].join('\n')
}
