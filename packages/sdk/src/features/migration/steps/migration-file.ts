import { ConfigUpdateError } from '@heddle/api/internal/channel/errors'
import { ConfigSignature, ConfigUpdate } from '@heddle/api/model'
import { hasPrecondition } from '@heddle/core/internal/channel/update/precondition'
import { parse, stringify } from 'yaml'
import { YAML } from '../../../governance/config-diff.ts'
import { writesOf } from '../../../governance/review.ts'
import { mspIdOf } from '../../../governance/update-file.ts'
import { writtenElements } from '../../../governance/written-elements.ts'
import { printable } from '../../../inspect/printable.ts'
import type { MigrationPlan, MigrationUpdate } from './types.ts'

/** The config updates that migrate one channel, as administrators pass them around for signing. */
export type ChannelUpdates = Pick<MigrationPlan, 'channel' | 'updates'>

interface StoredChannel {
  readonly channel: string
  readonly updates: readonly { readonly step: MigrationUpdate['step']; readonly update: string; readonly signatures: string[] }[]
}

/** The steps that a file may have, in this order. An abort leaves maintenance mode, and then removes organizations. */
const STEPS: readonly MigrationUpdate['step'][] = [
  'add-organizations',
  'enter-maintenance',
  'hand-over',
  'abort',
  'abort',
  'leave-maintenance',
  'remove-organizations',
]

/** The existing elements that a migration writes, apart from the groups of orderer organizations. */
const MIGRATED =
  /^\/Channel(\/(Capabilities|OrdererAddresses|Orderer(\/(ConsensusType|Orderers|BlockValidation|[^/]+\/Endpoints))?))?$/

const base64 = (bytes: Uint8Array): string => Buffer.from(bytes).toString('base64')

export function migrationFileText(channels: readonly ChannelUpdates[]): string {
  const stored = channels.map(
    ({ channel, updates }): StoredChannel => ({
      channel,
      updates: updates.map(({ step, update, signatures }) => ({
        step,
        update: base64(update),
        signatures: signatures.map((each) => base64(ConfigSignature.encode(each))),
      })),
    }),
  )
  return stringify({ migration: stored }, YAML)
}

/** @throws ConfigUpdateError CONFIG_UPDATE_MALFORMED */
export function parseMigrationFile(text: string, file: string): readonly ChannelUpdates[] {
  try {
    const channels = (parse(text) as { migration: StoredChannel[] }).migration.map(({ channel, updates }) => ({
      channel,
      updates: updates.map(({ step, update, signatures }) => ({
        step,
        update: Buffer.from(update, 'base64'),
        signatures: signatures.map((each) => ConfigSignature.decode(Buffer.from(each, 'base64'))),
      })),
    }))
    // Decoding everything now reports a damaged file as such.
    for (const { updates } of channels) for (const { update } of updates) writesOf(update)
    signersOf(channels)
    if (channels.length === 0 || new Set(channels.map(({ channel }) => channel)).size < channels.length)
      throw new Error('expected each channel once')
    for (const each of channels) checkIsMigration(file, each)
    return channels
  } catch (cause) {
    if (cause instanceof ConfigUpdateError) throw cause
    const message = `${file} was not written by \`heddle channel migrate --output\`, or is damaged`
    throw new ConfigUpdateError('CONFIG_UPDATE_MALFORMED', message, { file }, { cause })
  }
}

/**
 * All steps but the first are signed for versions that the channel does not have yet, which other updates may lead to as well. Each must
 * therefore have a precondition. Fabric's orderers ignore that, so a step may also write only what a migration does.
 */
function checkIsMigration(file: string, { channel, updates }: ChannelUpdates): void {
  const refuse = (reason: string): never => {
    const message = printable(`${file} is not a migration of channel ${channel}: ${reason}`)
    throw new ConfigUpdateError('CONFIG_UPDATE_MALFORMED', message, { file })
  }
  let next = 0
  for (const { step, update } of updates) {
    next = STEPS.indexOf(step, next) + 1
    if (next === 0) refuse(`step ${step} is out of place`)
    if (ConfigUpdate.decode(update).channelId !== channel) refuse(`step ${step} is for another channel`)
    for (const { path, keys, element, isInNewGroup } of writtenElements(update)) {
      const isAdmission = step === 'add-organizations' && isInNewGroup && path.startsWith('/Channel/Orderer/')
      const isOrganization = 'groups' in element && keys.length === 2 && path.startsWith('/Channel/Orderer/') && !isInNewGroup
      if (!isAdmission && !isOrganization && !MIGRATED.test(path)) refuse(`step ${step} writes ${path}`)
    }
    if (!hasPrecondition(ConfigUpdate.decode(update)))
      refuse(`step ${step} does not say what it replaces; write the file again with this release`)
  }
}

/** Returns the MSP IDs that have signed any of the updates. */
export function signersOf(channels: readonly ChannelUpdates[]): readonly string[] {
  return [...new Set(channels.flatMap(({ updates }) => updates.flatMap(({ signatures }) => signatures.map(mspIdOf))))]
}
