import { writeFile } from 'node:fs/promises'
import type { MigrationPlan, MigrationUpdate } from '@heddle/core'
import { configDocument } from '@heddle/core/inspect'
import { type ConfigGroup, ConfigSignature, ConfigUpdate } from '@heddle/core/model'
import { parse, stringify } from 'yaml'
import { CommandError } from '../errors.ts'
import { readInput } from '../read-input.ts'
import { mspIdOf } from './administrators.ts'

/** The config updates that migrate one channel, as administrators pass them around for signing. */
export type ChannelUpdates = Pick<MigrationPlan, 'channel' | 'updates'>

interface StoredChannel {
  readonly channel: string
  readonly updates: readonly { readonly step: MigrationUpdate['step']; readonly update: string; readonly signatures: string[] }[]
}

const YAML = { lineWidth: 0, blockQuote: 'literal', aliasDuplicateObjects: false } as const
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
  await writeFile(file, stringify({ migration: stored }, YAML))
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
    reviewOf(channels)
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

/** Shows what the updates write. It decodes the bytes that are signed, because anyone could have edited the rest of the file. */
export function reviewOf(channels: readonly ChannelUpdates[]): string {
  const reviews = channels.flatMap(({ updates }) =>
    updates.map(({ step, update }) => {
      const { channelId, writeSet } = ConfigUpdate.decode(update)
      return { channel: channelId, step, writes: configDocument({ sequence: 0, channelGroup: withoutReferences(writeSet!) }) }
    }),
  )
  return stringify(reviews, YAML)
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
