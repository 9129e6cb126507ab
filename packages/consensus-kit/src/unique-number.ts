import { sha256 } from '@heddle/api/model'
import type { Environment } from '@heddle/api/utilities'

/**
 * Returns a positive safe integer that this node has not used before. It mixes in the time, because a seeded network
 * repeats its random numbers after each start.
 */
export function uniqueNumber({ random, clock }: Pick<Environment, 'random' | 'clock'>): number {
  const entropy = Buffer.concat([random.bytes(16), Buffer.from(`${clock.now()} ${clock.monotonic()}`)])
  return Buffer.from(sha256(entropy)).readUIntBE(0, 6) + 1
}
