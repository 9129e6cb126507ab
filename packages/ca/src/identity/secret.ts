import { randomBytes, scrypt, timingSafeEqual } from 'node:crypto'
import { FairPool, FairQueue, type Tenant } from '@heddle/api/utilities'
import type { HashedSecret } from '../registry/records.ts'

/**
 * One hash takes 32 MB and about 80 ms of one core, twice RFC 7914's recommendation for interactive use. An attacker
 * with a copy of the registry pays this for each guess at each secret.
 */
const COST = { n: 32_768, r: 8, p: 1 }
const HASH_BYTES = 32
const SALT_BYTES = 16
/** Caps the stored cost, so that an imported registry cannot make a check arbitrarily expensive. */
const MAX_MEMORY_BYTES = 128 * 1024 * 1024

/** The maximum numbers of running and waiting hash operations. Further requests are rejected. */
export interface HashingLimits {
  readonly concurrent: number
  readonly waiting: number
}

/** Thrown when too many operations are waiting. */
export class QueueFullError extends Error {}

/** Only registrars set secrets. They have a share of their own, so that guessing cannot keep them from it. */
const REGISTRARS: Tenant = { mspId: 'registrars', id: '' }

/**
 * Hashes secrets with limited concurrency, for callers in turn. Each hash uses memory and a thread of the pool that also serves disk and
 * DNS.
 */
export class SecretHasher {
  private readonly limits: HashingLimits
  private running = 0
  private readonly places: FairPool
  private readonly queue = new FairQueue<() => void>()

  constructor(limits: HashingLimits) {
    this.limits = limits
    this.places = new FairPool(limits.concurrent + limits.waiting)
  }

  async hash(secret: string): Promise<HashedSecret> {
    const salt = randomBytes(SALT_BYTES)
    const hash = await this.derive(secret, salt, COST, REGISTRARS)
    return { ...COST, salt: salt.toString('base64'), hash: hash.toString('base64') }
  }

  /**
   * Checks a secret. It takes equally long if there is no stored hash.
   *
   * @throws QueueFullError
   */
  async matches(secret: string, stored: HashedSecret | undefined, caller: Tenant): Promise<boolean> {
    const { salt, hash, ...cost } = stored ?? DUMMY_HASH
    const derived = await this.derive(secret, Buffer.from(salt, 'base64'), cost, caller)
    const wanted = Buffer.from(hash, 'base64')
    return derived.length === wanted.length && timingSafeEqual(derived, wanted) && stored !== undefined
  }

  private async derive(secret: string, salt: Uint8Array, { n, r, p }: typeof COST, caller: Tenant): Promise<Buffer> {
    const place = this.places.take(caller)
    if (place === undefined) throw new QueueFullError('too many secrets are being checked')
    await this.acquire(caller)
    try {
      return await new Promise<Buffer>((resolve, reject) =>
        scrypt(secret.normalize('NFC'), salt, HASH_BYTES, { N: n, r, p, maxmem: MAX_MEMORY_BYTES }, (error, key) =>
          error === null ? resolve(key) : reject(error),
        ),
      )
    } finally {
      place.release()
      this.release()
    }
  }

  private async acquire(caller: Tenant): Promise<void> {
    if (this.running < this.limits.concurrent) {
      this.running++
      return
    }
    // A finishing operation passes its slot to the next waiter.
    await new Promise<void>((resolve) => this.queue.push(caller, resolve))
  }

  private release(): void {
    const next = this.queue.shift(() => true)
    if (next === undefined) this.running--
    else next()
  }
}

const DUMMY_HASH: HashedSecret = {
  ...COST,
  salt: Buffer.alloc(SALT_BYTES).toString('base64'),
  hash: Buffer.alloc(HASH_BYTES).toString('base64'),
}
