import type { IdentityOrigin } from '@heddle/api/identity'
import { IdentityError } from '@heddle/api/identity'
import { sha256Hex } from '@heddle/api/model'
import { KeyedMutex } from '@heddle/api/utilities'
import { MAX_WAITING_IDENTITIES } from './limits.ts'

const keyOf = (serialized: Uint8Array, origin: IdentityOrigin): string => `${origin} ${sha256Hex(serialized)}`

/**
 * Runs the slow checks of new identities, one at a time for each MSP and origin. Forged certificates thus delay only the new callers of
 * the MSP that they name, never the validation of a block, and they leave most of Node's thread pool to disk I/O.
 */
export class CheckQueue {
  private readonly mutex = new KeyedMutex()
  private readonly unfinished = new Map<string, Promise<void>>()
  /** The number of unfinished checks in each lane. */
  private readonly lengths = new Map<string, number>()

  /** Returns the unfinished check of an identity. Callers that share it continue in the order in which they came. */
  find(serialized: Uint8Array, origin: IdentityOrigin): Promise<void> | undefined {
    return this.unfinished.size === 0 ? undefined : this.unfinished.get(keyOf(serialized, origin))
  }

  /** Rejects with IdentityError IDENTITY_OVERLOADED if the lane of requests is full. */
  add(serialized: Uint8Array, origin: IdentityOrigin, mspId: string, check: () => Promise<void>): Promise<void> {
    const [key, lane] = [keyOf(serialized, origin), `${origin} ${mspId}`]
    const length = this.lengths.get(lane) ?? 0
    if (origin === 'request' && length >= MAX_WAITING_IDENTITIES) {
      const message = `too many new identities of MSP ${mspId} await their check`
      return Promise.reject(new IdentityError('IDENTITY_OVERLOADED', message, { mspId }))
    }
    const done = this.mutex.run(lane, check).finally(() => {
      this.unfinished.delete(key)
      this.lengths.set(lane, this.lengths.get(lane)! - 1)
    })
    this.unfinished.set(key, done)
    this.lengths.set(lane, length + 1)
    return done
  }
}
