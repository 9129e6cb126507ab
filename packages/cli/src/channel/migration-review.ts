// What an administrator sees before signing a migration. It comes from the bytes that are signed, because anyone could have edited the rest
// of the file.

import { type ChannelConfig, ConfigUpdateError, type MigrationUpdate } from '@heddle/core'
import { previewConfigUpdate, readChannelConfig, type UpdatePreview } from '@heddle/core/host'
import { configDocument } from '@heddle/core/inspect'
import { type ConfigGroup, ConfigUpdate } from '@heddle/core/model'
import { printable } from '../output.ts'
import { configDiff, readableText } from './config-diff.ts'

/** One update of a migration, applied to the result of those before it. */
export interface ReviewedStep {
  readonly text: string
  /** Undefined if the configuration that it applies to is not known here. */
  readonly preview: UpdatePreview | undefined
}

/** @param current the channel at a node of the reviewer's own organization, if one responds */
export async function reviewSteps(
  updates: readonly MigrationUpdate[],
  current: ChannelConfig | undefined,
): Promise<ReviewedStep[]> {
  const reviewed: ReviewedStep[] = []
  // The updates that abort branch off before the handover.
  let [forward, aborting] = [current, current]
  for (const { step, update, signatures } of updates) {
    if (step === 'hand-over') aborting = forward
    const before = step === 'abort' ? aborting : forward
    const preview =
      before &&
      (await previewConfigUpdate(before, update, signatures).catch((error: unknown) =>
        error instanceof ConfigUpdateError ? undefined : Promise.reject(error),
      ))
    const heading = printable(`channel ${ConfigUpdate.decode(update).channelId}, step ${step}`)
    if (before === undefined || preview === undefined) {
      reviewed.push({ text: `${heading} was not compared with the ledger. It writes:\n${writesOf(update)}`, preview })
      continue
    }
    reviewed.push({ text: `${heading}:\n${configDiff(before.config, preview.next).join('\n')}\n`, preview })
    const after = readChannelConfig(before.channel, preview.next)
    if (step === 'abort') aborting = after
    else forward = after
  }
  return reviewed
}

/** Returns the elements that an encoded ConfigUpdate writes. @throws DecodeError */
export function writesOf(update: Uint8Array): string {
  return readableText(configDocument({ sequence: 0, channelGroup: withoutReferences(ConfigUpdate.decode(update).writeSet!) }))
}

/** A write set lists unchanged values and policies by version only. They have no mod_policy, which every written element needs. */
function withoutReferences(group: ConfigGroup): ConfigGroup {
  return {
    ...group,
    groups: new Map([...group.groups].map(([name, child]) => [name, withoutReferences(child)])),
    values: new Map([...group.values].filter(([, { modPolicy }]) => modPolicy !== '')),
    policies: new Map([...group.policies].filter(([, { modPolicy }]) => modPolicy !== '')),
  }
}
