import { hashedNamespace, implicitCollection, LIFECYCLE_NAMESPACE } from '@heddle/api/internal/model/namespace'
import type { Logger } from '@heddle/api/utilities'
import { approvedPackage } from '../../endorse/approved-package.ts'
import type { EndorserChannel } from '../../endorse/endorser-channel.ts'
import type { UpdateBatch } from '../../validate/update-batch.ts'
import { packageReferences } from '../packages/package-references.ts'
import type { InstalledChaincode } from './installed-chaincode.ts'

/** A channel of the peer. */
export interface UpdatedChannel {
  readonly channel: string
  /** Undefined unless the peer is far behind. */
  readonly catchUpTarget: number | undefined
  forEndorser(): EndorserChannel
}

/**
 * Loads installed packages before their first invocation: when the peer starts, and when its organization approves a
 * definition. Loading runs in the background, and a failure is only logged; the first invocation tries again and
 * reports the error. A package is unloaded when an upgrade has replaced it on all channels.
 */
export class ChaincodePreloader {
  private readonly mspId: string
  private readonly logger: Logger
  private readonly packages = new Map<string, InstalledChaincode>()
  /** The channels on which the peer is catching up. */
  private readonly behind = new Set<string>()
  private readonly channels: ReadonlyMap<string, EndorserChannel>
  /** The packages that a committed definition has used since they were last unloaded. */
  private readonly used = new Set<string>()
  private isStopped = false

  constructor(mspId: string, channels: ReadonlyMap<string, EndorserChannel>, logger: Logger) {
    this.channels = channels
    this.mspId = mspId
    this.logger = logger
  }

  add(packageId: string, chaincode: InstalledChaincode): void {
    this.packages.set(packageId, chaincode)
  }

  /**
   * Loads the packages named by the organization's approvals in a block, which holds only the hashes of their values.
   * During catch-up this would load every past version, so the current ones are loaded afterwards instead.
   */
  async onStateUpdate(channel: UpdatedChannel, updates: UpdateBatch): Promise<void> {
    if (this.packages.size === 0) return
    if (channel.catchUpTarget !== undefined) {
      this.behind.add(channel.channel)
      return
    }
    if (this.behind.delete(channel.channel)) return this.loadApproved([channel.forEndorser()])
    // The commit does not wait for this, because it reads other channels.
    if (updates.touches(LIFECYCLE_NAMESPACE)) void this.unloadReplaced()
    const namespace = hashedNamespace(LIFECYCLE_NAMESPACE, implicitCollection(this.mspId))
    for (const key of updates.keys(namespace)) {
      const hash = updates.get(namespace, key)?.value
      const approved = hash && approvedPackage(hash, this.packages.keys())
      if (approved !== undefined) this.load(approved.packageId)
    }
  }

  /** Loads the packages that the committed definitions of these channels use. */
  async loadApproved(channels: readonly EndorserChannel[]): Promise<void> {
    if (this.packages.size === 0) return
    try {
      for (const packageId of (await packageReferences(channels, this.mspId)).keys()) {
        this.used.add(packageId)
        this.load(packageId)
      }
    } catch (err) {
      if (!this.isStopped) this.logger.warn({ err }, 'failed to preload chaincode')
    }
  }

  /** Stops preloading. Loads that the peer's stop interrupts are not logged as failures. */
  stop(): void {
    this.isStopped = true
  }

  private async unloadReplaced(): Promise<void> {
    try {
      const references = await packageReferences([...this.channels.values()], this.mspId)
      const replaced = [...this.used].filter((packageId) => !references.has(packageId))
      for (const packageId of references.keys()) this.used.add(packageId)
      for (const packageId of replaced) this.used.delete(packageId)
      await Promise.all(replaced.map((packageId) => this.packages.get(packageId)?.unload()))
    } catch (err) {
      if (!this.isStopped) this.logger.warn({ err }, 'failed to unload replaced chaincode')
    }
  }

  private load(packageId: string): void {
    if (this.isStopped) return
    this.packages
      .get(packageId)
      ?.prepare()
      .catch((err: unknown) => {
        if (!this.isStopped) this.logger.warn({ err, packageId }, 'failed to load approved chaincode')
      })
  }
}
