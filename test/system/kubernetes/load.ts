import { join } from 'node:path'
import { expect } from 'vitest'
import type { Child } from '../../../packages/testkit/src/child.ts'
import { eventually } from '../support/eventually.ts'
import type { Organization } from './organization.ts'

/** A client that submits all the time. */
export class Load {
  readonly committed: string[] = []
  readonly failures: string[] = []
  private child: Child | undefined

  /** Starts the client, or moves it to another address. */
  async connect(organization: Organization, address: string): Promise<void> {
    await this.stop()
    this.child = organization.node([join(import.meta.dirname, 'load-process.ts'), address, organization.name])
    this.child.onLine((line) => {
      const { key, error } = JSON.parse(line)
      ;(error === undefined ? this.committed : this.failures).push(error ?? key)
    })
    await this.progress()
  }

  /** Waits for further commits. */
  async progress(): Promise<void> {
    const target = this.committed.length + 3
    await eventually(
      'transactions commit',
      async () => this.committed.length >= target || Promise.reject(this.failures.at(-1) ?? this.child!.stderr),
    )
  }

  /** Checks that no transaction fails during some work, and returns how many have committed. */
  async unaffectedBy(work: () => Promise<unknown>): Promise<string> {
    const [commits, failures] = [this.committed.length, this.failures.length]
    await work()
    await this.progress()
    expect(this.failures.slice(failures)).toEqual([])
    return `${this.committed.length - commits} committed, 0 failed`
  }

  /** Checks that a peer has every transaction that was reported as committed. */
  async expectAt(organization: Organization, peer: string): Promise<void> {
    const keys = [...this.committed]
    await expect
      .poll(() => organization.heddle(`query store count ${keys.join(' ')} --peer ${peer} --json`))
      .toContain(`"${keys.length}"`)
  }

  async stop(): Promise<void> {
    await this.child?.kill()
  }
}
