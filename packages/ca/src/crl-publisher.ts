import { type Logger, Mutex } from '@heddle/api/utilities'
import type { Authorities, Authority } from './authorities.ts'
import type { Settings } from './options.ts'
import type { Registry } from './registry/registry.ts'

const REMOVE_FROM_LIST = 8

interface Range {
  readonly revokedAfter?: number | undefined
  readonly revokedBefore?: number | undefined
  readonly expireAfter?: number | undefined
  readonly expireBefore?: number | undefined
}

/** Creates a CRL (PEM). Its number is persisted before it is returned, so that no two CRLs share a number. */
export async function revocationList(
  { registry, settings }: { readonly registry: Registry; readonly settings: Settings },
  authority: Authority,
  range: Range,
): Promise<string> {
  const { revokedAfter = 0, revokedBefore = Number.POSITIVE_INFINITY } = range
  const { expireAfter = 0, expireBefore = Number.POSITIVE_INFINITY } = range
  const entries = [...registry.certificates].filter(
    ({ aki, revokedAt, notAfter }) =>
      aki === authority.aki &&
      revokedAt !== undefined &&
      revokedAt > revokedAfter &&
      revokedAt < revokedBefore &&
      notAfter > expireAfter &&
      notAfter < expireBefore,
  )
  const number = registry.nextList(authority.aki)
  const list = authority.keys.signRevocationList(
    number,
    settings.lifetimes.list,
    // The reason removeFromCRL is valid only in delta CRLs.
    entries.map(({ serial, revokedAt, reason }) => ({
      serialNumber: serialBytes(serial),
      at: revokedAt!,
      reason: reason === REMOVE_FROM_LIST ? 0 : reason,
    })),
  )
  await registry.change({ t: 'list', aki: authority.aki, number })
  return list
}

/** Pads a serial number to the content of a non-negative DER INTEGER. */
function serialBytes(serial: string): string {
  const even = serial.length % 2 === 0 ? serial : `0${serial}`
  return Number.parseInt(even.slice(0, 2), 16) >= 0x80 ? `00${even}` : even
}

/**
 * Publishes the service's CRL to the organization's MSP, so that new channels reject revoked members. Existing channels
 * need a config update.
 */
export class CrlPublisher {
  private readonly deps: {
    readonly authorities: Authorities
    readonly registry: Registry
    readonly settings: Settings
    readonly logger: Logger
  }
  private readonly publish: ((list: string) => Promise<void>) | undefined
  /** The number of revocations in the registry at the last publication. */
  private publishedCount = 0
  private readonly mutex = new Mutex()

  constructor(deps: CrlPublisher['deps'], publish: ((list: string) => Promise<void>) | undefined) {
    this.deps = deps
    this.publish = publish
  }

  /** Resolves when all current revocations are published or the attempt has failed. The next call retries. */
  async settled(): Promise<void> {
    const { publish } = this
    if (publish !== undefined && this.publishedCount < this.deps.registry.revocations)
      void this.mutex.run(() => this.publishPending(publish))
    await this.mutex.idle()
  }

  private async publishPending(publish: (list: string) => Promise<void>): Promise<void> {
    const { authorities, registry, logger } = this.deps
    const { revocations } = registry
    // An earlier call may already have published these.
    if (this.publishedCount >= revocations) return
    try {
      await publish(await revocationList(this.deps, authorities.members, {}))
      this.publishedCount = revocations
    } catch (error) {
      logger.error({ err: error }, 'failed to publish the CRL; new channels will lack the latest revocations')
    }
  }
}
