import { join } from 'node:path'
import { expect } from 'vitest'
import type { Child } from '../../../packages/testkit/src/child.ts'
import { Load } from '../support/faults/load.ts'
import type { Organization } from './organization.ts'

/** A load whose client is a process of an organization, because only that process can resolve the names of the nodes. */
export class RemoteLoad extends Load {
  private client: Child | undefined

  constructor() {
    super({ loops: 1, tolerates: 'any', pauseMs: 100 })
  }

  /** Starts the client, or moves it to another address. */
  async connect(organization: Organization, address: string): Promise<void> {
    const previous = this.client
    this.client = organization.node([join(import.meta.dirname, 'load-process.ts'), address, organization.name])
    if (previous !== undefined) await previous.stop('close-stdin')
    else
      this.add('client', async (key) => {
        this.client!.writeLine(key)
        const error = await this.client!.waitForLine(undefined, Infinity)
        if (error !== '') throw new Error(error)
      })
    await this.progress()
  }

  /** Checks that no transaction fails during some work, and returns how many have committed. */
  async unaffectedBy(work: () => Promise<unknown>): Promise<string> {
    const [commits, failures] = [this.acknowledged.size, this.failures.length]
    await work()
    await this.more(3)
    expect(this.failures.slice(failures)).toEqual([])
    return `${this.acknowledged.size - commits} committed, 0 failed`
  }

  /** Checks that a peer has every transaction that was reported as committed. */
  async expectAt(organization: Organization, peer: string): Promise<void> {
    const keys = [...this.acknowledged.keys()]
    await expect
      .poll(() => organization.heddle(`query store count ${keys.join(' ')} --peer ${peer} --json`))
      .toContain(`"${keys.length}"`)
  }

  override [Symbol.dispose](): void {
    super[Symbol.dispose]()
    this.client?.signal('SIGKILL')
  }
}
