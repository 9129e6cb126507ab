// What an administrator sees before signing a file. It comes from the bytes that are signed, because anyone could have edited the rest
// of the file.

import type { IdentityProvider } from '@heddle/api'
import { ConfigUpdateError } from '@heddle/api/internal/channel/errors'
import type { Config } from '@heddle/api/model'
import { type ConfigGroup, ConfigUpdate } from '@heddle/api/model'
import { type ChannelConfig } from '@heddle/core/internal/channel/config/channel-config'
import type { SignedUpdate } from '../admin/config-update.ts'
import { readChannelConfig } from '../admin/read-channel-config.ts'
import type { MigrationUpdate } from '../features/migration/steps/types.ts'
import { configDocument } from '../inspect/config-document.ts'
import { printable } from '../inspect/printable.ts'
import { previewUpdate, type UpdatePreview } from '../inspect/update-preview.ts'
import { configDiff, readableText } from './config-diff.ts'
import { warningsOf } from './warnings.ts'
import { elementAt, isUnchanged, isWritten, namesIn, writtenElements } from './written-elements.ts'

/** One update. In a migration, it is applied to the result of those before it. */
export interface ReviewedStep {
  readonly text: string
  /** Undefined if the configuration that it applies to is not known here. */
  readonly preview: UpdatePreview | undefined
}

/** Describes an update by its difference from `before`, or by what it writes if it does not apply to that. */
export async function reviewUpdate(
  label: string,
  { update, signatures }: SignedUpdate,
  before: ChannelConfig | undefined,
  provider: IdentityProvider,
): Promise<ReviewedStep> {
  const preview =
    before &&
    (await previewUpdate(before, update, signatures, provider).catch((error: unknown) =>
      error instanceof ConfigUpdateError ? undefined : Promise.reject(error),
    ))
  const heading = printable(`channel ${ConfigUpdate.decode(update).channelId}${label}`)
  if (before === undefined || preview === undefined)
    return {
      text: `${heading} was not compared with the ledger, so its effect is unverified. It writes:\n${writesOf(update, before?.config)}`,
      preview,
    }
  const after = readChannelConfig(before.channel, preview.next, provider)
  const lines = [...configDiff(before.config, preview.next), ...warningsOf(update, [before, after])]
  // The signature also holds for any other content that has the same version one day, and would then restore this one.
  for (const { path, keys, element } of writtenElements(update))
    if (isUnchanged(element, elementAt(before.config, keys))) lines.push(printable(`! ${path} is written without a change`))
  return { text: `${heading}:\n${lines.join('\n')}\n`, preview }
}

/** @param current the newest configuration that the reviewer's own organization knows, if any */
export async function reviewSteps(
  updates: readonly MigrationUpdate[],
  current: ChannelConfig | undefined,
  provider: IdentityProvider,
): Promise<ReviewedStep[]> {
  const reviewed: ReviewedStep[] = []
  // The updates that abort branch off before the handover.
  let [forward, aborting] = [current, current]
  for (const { step, update, signatures } of updates) {
    if (step === 'hand-over') aborting = forward
    const before = step === 'abort' ? aborting : forward
    const review = await reviewUpdate(`, step ${step}`, { update, signatures }, before, provider)
    reviewed.push(review)
    const { preview } = review
    if (before === undefined || preview === undefined) continue
    const after = readChannelConfig(before.channel, preview.next, provider)
    if (step === 'abort') aborting = after
    else forward = after
  }
  return reviewed
}

/**
 * Describes the elements that an encoded ConfigUpdate writes. A written group loses the elements that it does not list.
 *
 * @param known an earlier or later configuration, for naming those
 * @throws DecodeError
 */
export function writesOf(update: Uint8Array, known?: Config): string {
  const channelGroup = withoutReferences(ConfigUpdate.decode(update).writeSet!)
  const removals = writtenElements(update).flatMap(({ path, keys, element }) => {
    if (!('groups' in element) || element.version === 0) return []
    const kept = namesIn(element)
    const old = known && elementAt(known, keys)
    const lost = old !== undefined && 'groups' in old ? namesIn(old).filter((name) => !kept.includes(name)) : []
    return [
      `! ${path} keeps only ${kept.join(', ') || 'nothing'}`,
      ...lost.map((name) => `! ${path} loses the ${name}, if it still has that`),
    ]
  })
  return (
    readableText(configDocument({ sequence: 0, channelGroup })) +
    [...removals, ...warningsOf(update)].map((line) => `${printable(line)}\n`).join('')
  )
}

function withoutReferences(group: ConfigGroup): ConfigGroup {
  return {
    ...group,
    groups: new Map([...group.groups].map(([name, child]) => [name, withoutReferences(child)])),
    values: new Map([...group.values].filter(([, value]) => isWritten(value))),
    policies: new Map([...group.policies].filter(([, policy]) => isWritten(policy))),
  }
}
