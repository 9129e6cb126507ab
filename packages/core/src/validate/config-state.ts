import type { Height } from '@heddle/api/state-db'
import type { UpdateBatch } from './update-batch.ts'

/** The location of the channel configuration in the state, as in Fabric. The commit hash and the content hash exclude it. */
export const CONFIG_NAMESPACE = ''
export const CONFIG_KEY = 'CHANNEL_CONFIG_ENV_BYTES'

/** @param configEnvelope the serialized ConfigEnvelope of a config transaction */
export function writeChannelConfig(configEnvelope: Uint8Array, version: Height, updates: UpdateBatch): void {
  updates.set(CONFIG_NAMESPACE, CONFIG_KEY, configEnvelope, undefined, version)
}
