import { Code, Failure, unauthenticated } from '../failure.ts'
import { MAX_SECRET_LENGTH } from '../limits.ts'
import type { Settings } from '../options.ts'
import type { Identity } from '../registry/records.ts'
import type { Registry } from '../registry/registry.ts'
import { QueueFullError, type SecretHasher } from './secret.ts'

/** Authenticates enrollment secrets and counts failed attempts. */
export class Login {
  private readonly registry: Registry
  private readonly hasher: SecretHasher
  private readonly settings: Settings
  /** Serializes the checks for each identity. Otherwise concurrent guesses would count as one attempt. */
  private readonly queues = new Map<string, { tail: Promise<void>; waiting: number }>()

  constructor(registry: Registry, hasher: SecretHasher, settings: Settings) {
    this.registry = registry
    this.hasher = hasher
    this.settings = settings
  }

  /** @throws Failure 401 if the secret is wrong or the identity may not enroll; 503 if too many checks are waiting */
  async check(id: string, secret: string, address: string): Promise<Identity> {
    if (this.settings.maxEnrollments === 0) throw unauthenticated(Code.ENROLL_DISABLED, 'enrollment is disabled')
    try {
      if (this.registry.identities.has(id)) return await this.serialized(id, () => this.checkNow(id, secret, address))
      // Invented names have a share of their own, since behind a proxy they come from the members' address. Under such a load the delay
      // shows whether a name exists, as the limit on attempts does anyway.
      if (secret.length <= MAX_SECRET_LENGTH) await this.hasher.matches(secret, undefined, { mspId: '(unknown)', id: address })
      throw unknownIdentity(id)
    } catch (error) {
      if (error instanceof QueueFullError)
        throw new Failure(503, Code.UNKNOWN, 'too many concurrent enrollments (limits.waiting), try again later')
      throw error
    }
  }

  /** Returns an identity's enrollment limit, capped by the service's limit. */
  limitOf({ maxEnrolments: maxEnrollments }: Identity): number {
    const { maxEnrollments: limit } = this.settings
    return limit !== -1 && (maxEnrollments > limit || maxEnrollments === -1) ? limit : maxEnrollments
  }

  /** @throws Failure 401 if the identity has reached its enrollment limit */
  checkCount(identity: Identity): void {
    const limit = this.limitOf(identity)
    if (limit === 0 || (limit !== -1 && identity.enrolments >= limit))
      throw unauthenticated(
        Code.INVALID_PASSWORD,
        `'${identity.id}' has reached its enrollment limit after ${identity.enrolments} enrollments`,
      )
  }

  private async checkNow(id: string, secret: string, address: string): Promise<Identity> {
    const { registry, settings } = this
    const known = registry.identities.get(id)
    const { passwordAttempts } = settings
    if (known !== undefined && passwordAttempts > 0 && known.incorrect >= passwordAttempts) {
      const message = `Incorrect password entered ${known.incorrect} times, max incorrect password limit of ${passwordAttempts} reached`
      throw new Failure(401, Code.PASSWORD_ATTEMPTS, message)
    }
    const caller = { mspId: address, id }
    const matches = secret.length <= MAX_SECRET_LENGTH && (await this.hasher.matches(secret, known?.secret, caller))
    // The identity may have changed during the check.
    const identity = registry.identities.get(id)
    if (identity === undefined) throw unknownIdentity(id)
    if (!matches || identity.secret !== known?.secret) {
      await registry.change({ t: 'identity', v: { ...identity, incorrect: identity.incorrect + 1 } })
      throw unauthenticated(Code.INVALID_PASSWORD, `wrong secret for '${id}'`)
    }
    if (identity.revoked) throw unauthenticated(Code.INVALID_PASSWORD, `'${id}' is revoked`)
    this.checkCount(identity)
    if (identity.incorrect === 0) return identity
    const cleared = { ...identity, incorrect: 0 }
    await registry.change({ t: 'identity', v: cleared })
    return cleared
  }

  private async serialized<T>(id: string, task: () => Promise<T>): Promise<T> {
    const queue = this.queues.get(id) ?? { tail: Promise.resolve(), waiting: 0 }
    if (queue.waiting >= this.settings.limits.waiting) throw new QueueFullError('too many enrollments of one identity')
    queue.waiting++
    this.queues.set(id, queue)
    const before = queue.tail
    const done = Promise.withResolvers<void>()
    queue.tail = done.promise
    await before
    try {
      return await task()
    } finally {
      done.resolve()
      queue.waiting--
      if (queue.waiting === 0) this.queues.delete(id)
    }
  }
}

function unknownIdentity(id: string): Failure {
  return unauthenticated(Code.INVALID_USER, `there is no identity '${id.slice(0, 100)}'`)
}
