import type { IdentityProvider } from '@heddle/api'
import { ConfigUpdateError } from '@heddle/api/internal/channel/errors'
import { shortfall } from '@heddle/api/internal/channel/policy-failure'
import { type Config, type ConfigSignature, ConfigUpdate } from '@heddle/api/model'
import type { ChannelConfig } from '@heddle/core/internal/channel/config/channel-config'
import { configTree, nextVersion } from '@heddle/core/internal/channel/config/config-map'
import { RejectPolicy } from '@heddle/core/internal/channel/policy/policy'
import { RuleMarker } from '@heddle/core/internal/channel/policy/rule-marker'
import { verifiedIdentities } from '@heddle/core/internal/channel/policy/signed-data'
import { changesOf, policyFor, policyPathOf, signedData } from '@heddle/core/internal/channel/update/authorize-update'
import { checkPrecondition } from '@heddle/core/internal/channel/update/precondition'

/** A policy that the signatures on a config update do not satisfy yet. */
export interface MissingSignatures {
  /** Its absolute path, such as `/Channel/Application/Admins`. */
  readonly policy: string
  /** The further signatures that would satisfy it, such as `1 of (Org2MSP.admin, Org3MSP.admin)`. */
  readonly needs: string
}

/** What a config update would do, and how far its signatures go. */
export interface UpdatePreview {
  /** The configuration after the update. It is not validated. */
  readonly next: Config
  /** The MSP IDs of the members whose signatures verify. */
  readonly signedBy: readonly string[]
  /** Empty if the update is sufficiently signed. */
  readonly missing: readonly MissingSignatures[]
}

const UNKNOWN_POLICY = new RejectPolicy('a policy that the channel does not have')

/**
 * Applies an encoded ConfigUpdate whether or not it is sufficiently signed, for an administrator who is asked to sign it.
 *
 * @throws ConfigUpdateError if the update does not apply to this configuration; DecodeError
 */
export async function previewUpdate(
  current: ChannelConfig,
  configUpdate: Uint8Array,
  signatures: readonly ConfigSignature[],
  provider: IdentityProvider,
): Promise<UpdatePreview> {
  const update = ConfigUpdate.decode(configUpdate)
  const { elements, changes } = changesOf(current, update)
  checkPrecondition(update, { elements, changes })
  const channelGroup = configTree(new Map([...elements, ...changes]))
  if (channelGroup === undefined)
    throw new ConfigUpdateError('CONFIG_UPDATE_INCOMPLETE', 'a group of the result lists an element that it lacks')
  const signers = await verifiedIdentities(
    current.membership,
    provider,
    signedData({ configUpdate, signatures: [...signatures] }),
  )
  const missing = new Map<string, MissingSignatures>()
  for (const element of [...changes.keys()].flatMap((key) => elements.get(key) ?? [])) {
    const policy = policyFor(element, current) ?? UNKNOWN_POLICY
    if (policy.evaluate(signers)) continue
    const path = policyPathOf(element)
    missing.set(path, { policy: path, needs: shortfall(new RuleMarker(signers, current.membership).ofShape(policy.shape)) })
  }
  return {
    next: { sequence: nextVersion(current.config.sequence), channelGroup },
    signedBy: [...new Set(signers.map(({ mspId }) => mspId))],
    missing: [...missing.values()],
  }
}

/** Combines what several updates lack, naming each policy once. */
export function missingInAny(previews: readonly Pick<UpdatePreview, 'missing'>[]): readonly MissingSignatures[] {
  return [...new Map(previews.flatMap(({ missing }) => missing.map((each) => [each.policy, each] as const))).values()]
}

/** Returns a sentence that names the missing signatures. */
export function describeMissing(missing: readonly MissingSignatures[]): string {
  return missing.map(({ policy, needs }) => `${policy} still needs ${needs}`).join('; ')
}
