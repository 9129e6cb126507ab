import type { MigrationPlan, MigrationUpdate } from '@heddle/core'
import { ConfigSignature } from '@heddle/core/model'
import { parse, stringify } from 'yaml'
import { CommandError } from '../errors.ts'
import { readInput } from '../read-input.ts'
import { writeOutput } from '../write-output.ts'
import { mspIdOf } from './administrators.ts'
import { YAML } from './config-diff.ts'
import { writesOf } from './review.ts'

/** The config updates that migrate one channel, as administrators pass them around for signing. */
export type ChannelUpdates = Pick<MigrationPlan, 'channel' | 'updates'>

interface StoredChannel {
  readonly channel: string
  readonly updates: readonly { readonly step: MigrationUpdate['step']; readonly update: string; readonly signatures: string[] }[]
}

const base64 = (bytes: Uint8Array): string => Buffer.from(bytes).toString('base64')

export async function writeMigrationFile(file: string, channels: readonly ChannelUpdates[]): Promise<void> {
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
  await writeOutput(file, stringify({ migration: stored }, YAML), true)
}

/** @throws CommandError COMMAND_BAD_CHANNEL_CONFIG */
export async function readMigrationFile(file: string): Promise<readonly ChannelUpdates[]> {
  const text = String(await readInput(file))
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
    return channels
  } catch (cause) {
    const message = `${file} was not written by \`heddle channel migrate --output\`, or is damaged`
    throw new CommandError('COMMAND_BAD_CHANNEL_CONFIG', message, { file }, { cause })
  }
}

/** Returns the MSP IDs that have signed any of the updates. */
export function signersOf(channels: readonly ChannelUpdates[]): readonly string[] {
  return [...new Set(channels.flatMap(({ updates }) => updates.flatMap(({ signatures }) => signatures.map(mspIdOf))))]
}
